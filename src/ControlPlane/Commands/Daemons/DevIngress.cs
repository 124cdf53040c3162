using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Commands.Daemons;

/// <summary>The ingress flags of <c>dev</c>, which become the label and annotations of its node.</summary>
internal sealed class DevIngress
{
    public Option<string> Http { get; } = OptionOf("--ingress-listen", "HTTP", "127.0.0.1:8000");

    public Option<string> Https { get; } = OptionOf("--ingress-tls-listen", "HTTPS", "127.0.0.1:8443");

    /// <summary>Parses the flags into a merge patch for the Node.</summary>
    public JsonObject NodePatchOf(ParseResult parsed)
    {
        string AddressOf(Option<string> flag) => $"{Addresses.ParseListenAddress(parsed.GetValue(flag)!, flag.Name)}";
        return new()
        {
            ["metadata"] = new JsonObject
            {
                ["labels"] = new JsonObject { [BuiltInIngress.NodeLabel] = "true" },
                ["annotations"] = new JsonObject
                {
                    [BuiltInIngress.HttpAnnotation] = AddressOf(Http),
                    [BuiltInIngress.HttpsAnnotation] = AddressOf(Https),
                },
            },
        };
    }

    /// <summary>Patches the Node, which must be registered. Its agent may not set the label itself.</summary>
    public static Task ApplyAsync(IResourceClient client, JsonObject patch, CancellationToken cancellationToken) =>
        client.PatchAsync(new(Node.Resource, null, AgentOptions.DefaultNodeName), null, PatchKind.Merge,
            Encoding.UTF8.GetBytes(patch.ToJsonString()), WriteQuery.Default, cancellationToken);

    private static Option<string> OptionOf(string flag, string protocol, string address) => new(flag)
    {
        Description = $"{protocol} address of the ingress, open while an Ingress exists; port 0 picks a free port.",
        HelpName = "HOST:PORT",
        DefaultValueFactory = _ => address,
    };
}
