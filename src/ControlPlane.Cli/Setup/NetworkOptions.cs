using System.CommandLine;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Hosting;

namespace ControlPlane.Cli.Setup;

/// <summary>The flags of <c>setup</c> for hosts on the Internet.</summary>
internal sealed class NetworkOptions
{
    private readonly Option<string?> _address = new("--public-address")
    {
        Description = "IPv4 address at which visitors reach this host, also through NAT, or `none` (default: a public "
            + "one on its links).",
        HelpName = "ADDRESS",
    };
    private readonly Option<string?> _name = new("--public-name")
    {
        Description = "DNS name of all servers, for their certificates and new kubeconfigs, or `none`.",
        HelpName = "NAME",
    };
    private readonly Option<bool?> _api = new("--public-api")
    {
        Description = "Let this server's API also listen on the public address. `--public-api false` ends that.",
    };
    private readonly Option<string?> _encryption = new("--pod-encryption")
    {
        Description = "Encryption of pod traffic between all nodes (default: `wireguard` for a new cluster on public "
            + "addresses).",
        HelpName = "wireguard|none",
    };
    private readonly Option<string?> _floating = new("--floating-address")
    {
        Description = "Unused IPv4 address on the ingress nodes' network segment, which keepalived holds on a healthy "
            + "one, or `none`.",
        HelpName = "ADDRESS",
    };

    public NetworkOptions(Command command)
    {
        command.Add(_address);
        command.Add(_name);
        command.Add(_api);
        command.Add(_encryption);
        command.Add(_floating);
    }

    public SetupRequest Apply(SetupRequest request, ParseResult parsed)
    {
        var address = parsed.GetValue(_address);
        if (address is not (null or SetupRequest.None) && !IsUnicast(address))
        {
            throw new InputException($"--public-address {address}: specify an IPv4 address, such as 198.51.100.7. "
                + "For a DNS name, use --public-name");
        }

        var name = parsed.GetValue(_name)?.ToLowerInvariant();
        if (name is not null && !PublicAddresses.IsValidHost(name))
        {
            throw new InputException($"--public-name {name}: specify only a DNS name, such as cluster.example.com");
        }

        var encryption = parsed.GetValue(_encryption);
        if (encryption is not (null or PodEncryption.WireGuard or PodEncryption.None))
        {
            throw new InputException($"--pod-encryption {encryption}: specify wireguard or none");
        }

        var floating = parsed.GetValue(_floating);
        if (floating is not (null or SetupRequest.None) && !IsUnicast(floating))
        {
            throw new InputException($"--floating-address {floating}: specify an IPv4 address, such as 10.0.0.100");
        }

        return request with
        {
            FloatingAddress = floating,
            PublicAddress = address,
            PublicName = name,
            Encryption = encryption,
            HasPublicApi = parsed.GetValue(_api),
        };
    }

    private static bool IsUnicast(string text) => ApiAddresses.Ipv4Address(text) is { } address
        && $"{address}" == text && address.GetAddressBytes()[0] is not (0 or 127 or >= 224);
}
