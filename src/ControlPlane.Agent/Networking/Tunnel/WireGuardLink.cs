using System.Net;
using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Tunnel;

/// <summary>
/// The encrypted form of the tunnel's link (ADR 206). Like wg-quick, it uses the kernel's WireGuard or else
/// wireguard-go, and configures either with <c>wg</c>. Failures are <see cref="IOException"/>s. Not thread-safe.
/// </summary>
/// <param name="keyPath">The private key. It exists while the cluster encrypts, and so also caches the setting.</param>
internal sealed class WireGuardLink(string keyPath)
{
    /// <summary>The overhead over IPv4: the IP, UDP and WireGuard headers, and the authentication tag.</summary>
    public const int HeaderBytes = 60;

    private const string Tool = "wg", Daemon = "wireguard-go";
    private const int KeyBytes = 32;

    private Dictionary<IPNetwork, string> _keys = [];
    private string? _privateKey;
    private string? _configured;

    public bool IsEnabled { get; private set; } = File.Exists(keyPath);

    /// <summary>Null while encryption is off, and until the link is configured.</summary>
    public string? PublicKey { get; private set; }

    /// <summary>Returns why this host cannot encrypt and what to install, or null. Changes nothing.</summary>
    public static string? FindObstacle()
    {
        try
        {
            Run(Tool, ["--version"]);
            var hasModule = NetworkThread.Run(() => NetworkSyscalls.UnshareNetwork() >= 0 && TryCreateInKernel());
            if (!hasModule) Run(Daemon, ["--version"]);
            return null;
        }
        catch (IOException failure)
        {
            return failure.Message;
        }
    }

    /// <summary>Returns a node's public key, or null. A node writes it, so it can be any string.</summary>
    public static string? KeyOf(Node node)
    {
        var text = node.Metadata.Annotations?.GetValueOrDefault(PodEncryption.KeyAnnotation);
        var key = new byte[KeyBytes];
        var isValid = text is not null && Convert.TryFromBase64String(text, key, out _) && key.Any(part => part != 0);
        return isValid && Convert.ToBase64String(key) == text ? text : null;
    }

    public void SetEnabled(bool isEnabled)
    {
        if (IsEnabled && !isEnabled)
        {
            if (File.Exists(keyPath)) File.Delete(keyPath);
            _privateKey = null;
            PublicKey = null;
        }

        IsEnabled = isEnabled;
    }

    /// <summary>Reads the nodes' keys. As with a pod CIDR, the oldest node that claims one gets it.</summary>
    public void SetKeys(IEnumerable<Node> nodes)
    {
        var claims =
            from node in nodes
            orderby node.Metadata.CreationTimestamp
            let range = ApiAddresses.Range(node.Spec.PodCIDR)
            where range is not null
            select (Range: range.GetValueOrDefault(), Key: KeyOf(node));
        _keys = claims.DistinctBy(one => one.Range).Where(one => one.Key is not null).DistinctBy(one => one.Key)
            .ToDictionary(one => one.Range, one => one.Key!);
    }

    /// <summary>Creates the link if it is missing, and sets its peers. One without a key gets no packets.</summary>
    public void Set(Dictionary<IPNetwork, IPAddress> peers)
    {
        _privateKey ??= ReadOrCreateKey();
        PublicKey ??= Run(Tool, ["pubkey"], _privateKey);
        if (!NodeTunnel.Exists)
        {
            _configured = null;

            // It detaches, and exits when its link is deleted.
            if (!TryCreateInKernel()) Run(Daemon, [NodeTunnel.Link]);
        }

        var text = new StringBuilder($"[Interface]\nPrivateKey={_privateKey}\nListenPort={NodeTunnel.Port}\n");
        foreach (var (range, address) in peers.Where(peer => _keys.ContainsKey(peer.Key)))
        {
            // With a keepalive, a host that has rebooted starts the handshakes. Its peers would wait 15 seconds.
            var peer = $"[Peer]\nPublicKey={_keys[range]}\nAllowedIPs={range}\nEndpoint={address}:{NodeTunnel.Port}\n";
            text.Append(peer).Append("PersistentKeepalive=25\n");
        }

        var configuration = text.ToString();
        if (configuration == _configured) return;
        _configured = null;
        Run(Tool, ["syncconf", NodeTunnel.Link, "/dev/stdin"], configuration);
        _configured = configuration;
    }

    private string ReadOrCreateKey()
    {
        if (File.Exists(keyPath) && File.ReadAllText(keyPath) is { Length: > 0 } stored) return stored;

        // The empty file records the setting even if wg is missing.
        AtomicFile.CreateDirectory(Path.GetDirectoryName(keyPath)!);
        if (!File.Exists(keyPath)) AtomicFile.WriteSecret(keyPath, "");
        var key = Run(Tool, ["genkey"]);
        AtomicFile.WriteSecret(keyPath, key);
        return key;
    }

    private static bool TryCreateInKernel()
    {
        try
        {
            using var socket = NetlinkSocket.ForRoutes();
            socket.AddWireGuard(NodeTunnel.Link);
            socket.Send();
            return true;
        }
        catch (NetlinkException rejection) when (rejection.IsPermanent)
        {
            return false;
        }
    }

    private static string Run(string program, string[] arguments, string input = "")
    {
        var whenMissing = program == Tool ? "`wg` is missing; install the package wireguard-tools"
            : "this kernel has no WireGuard; install its module, or the package wireguard-go";
        return NetworkTool.Run(program, arguments, whenMissing, input);
    }
}
