using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

public sealed class AddressParserTests
{
    // The number of calls in each file that do not read a user's field of an API object.
    private static readonly Dictionary<string, int> Allowed = new()
    {
        // Constants, and addresses that this program has formatted.
        ["ApiAddress"] = 1,
        ["HostFirewall"] = 1,
        ["HostInspector"] = 1,
        ["Http2Forwarder"] = 1,
        ["IngressStatuses"] = 1,
        ["NetworkCache"] = 5,
        ["NetworkCleanup"] = 1,
        ["NftablesRules"] = 2,
        ["PodNetworks"] = 2,
        // Flags, the environment, the host's files and containerd.
        ["Addresses"] = 1,
        ["HostAgentBuilder"] = 1,
        ["AgentFlags"] = 1,
        ["CertificateAuthority"] = 1,
        ["CriSandboxes"] = 2,
        ["ClusterResolver"] = 2,
        ["EnvironmentProxy"] = 3,
        ["IngressListener"] = 1,
        ["PeerListener"] = 1,
        ["Preflight"] = 2,
        ["ResolvConf"] = 1,
        ["RuleMatch"] = 1,
        ["SetupRequest"] = 1,
        // URLs that .NET connects to, HTTP headers, and imported files.
        ["AuditOrigin"] = 1,
        ["ComposeNetwork"] = 1,
        ["ForwardedHeaders"] = 1,
        ["GeneralNames"] = 1,
        ["MarathonPorts"] = 1,
        ["RegistryAddresses"] = 1,
    };

    // .NET reads 10.96.0.020 as octal, and Kubernetes as decimal.
    [Fact]
    public void Addresses_in_API_objects_are_not_read_with_the_parser_of_dotnet() => Assert.Empty(
        from path in Repository.Files("src", ".cs", ".razor")
        where Regex.Count(Repository.Read(path), @"\bIP(Address|Network|EndPoint)\.(Parse|TryParse|IsValid)\b")
            > Allowed.GetValueOrDefault(Path.GetFileNameWithoutExtension(path))
        select $"{path}: use ApiAddresses or NetworkAddress, or list the call in this test");
}
