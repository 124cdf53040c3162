using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Networking;

/// <summary>
/// A node with the agent's rules, and the hosts on its links, each in a network namespace. The test's thread is in the
/// node's. All others route everything through the node.
/// </summary>
internal sealed class GuardedNode : IDisposable
{
    public const string Inside = "10.0.0.1", Outside = "192.0.2.1", ClusterIp = "10.96.0.7";

    private readonly Scratch _scratch = new();
    private readonly List<int> _descriptors = [];
    private int _lastPort = 10_000;

    private GuardedNode()
    {
        Rules = new NftablesRules(_scratch.DirectoryPath, TimeProvider.System, NullLogger.Instance);
    }

    public static IPNetwork PodCidr { get; } = IPNetwork.Parse("10.244.0.0/24");

    public NftablesRules Rules { get; }

    public PodNetwork Host { get; private set; } = null!;

    public PodNetwork Pod { get; private set; } = null!;

    /// <summary>A pod of another node, behind a link with the tunnel's name.</summary>
    public PodNetwork RemotePod { get; private set; } = null!;

    /// <summary>A host on the link of <see cref="Inside"/>.</summary>
    public PodNetwork Neighbor { get; private set; } = null!;

    /// <summary>A host on the link of <see cref="Outside"/>, and the node's default gateway.</summary>
    public PodNetwork Gateway { get; private set; } = null!;

    public static void Run(Action<GuardedNode> test) => NetworkThread.Run(() =>
    {
        Assert.SkipWhen(NetworkSyscalls.UnshareNetwork() < 0, "only root can make networks");
        using var node = new GuardedNode();
        node.Connect();
        node.Rules.Set("probe", PodCidr, []);
        Assert.SkipUnless(node.Rules.Warning is null, "this kernel has no nf_tables");
        test(node);
        return 0;
    });

    /// <summary>Runs <c>ip</c> in the calling thread's namespace.</summary>
    public static string Ip(params string[] commands) =>
        NetworkTool.Run("ip", ["-batch", "-"], "install iproute2", string.Join('\n', commands) + '\n');

    public static Socket Bind(PodNetwork host, ProtocolType protocol, int port = 0, string address = "0.0.0.0")
    {
        var type = protocol == ProtocolType.Tcp ? SocketType.Stream : SocketType.Dgram;
        var socket = host.Inside(() => new Socket(AddressFamily.InterNetwork, type, protocol));
        socket.ReceiveTimeout = socket.SendTimeout = (int)TestTimeout.Value.TotalMilliseconds;
        socket.Bind(new IPEndPoint(IPAddress.Parse(address), port));
        return socket;
    }

    /// <summary>Adds a host behind a link of its own.</summary>
    /// <param name="own">The node's address on that link.</param>
    public PodNetwork AddHost(string link, string own, string address)
    {
        var host = NetworkThread.Run(() =>
        {
            Assert.Equal(0, NetworkSyscalls.UnshareNetwork());
            return Pin(address);
        });
        Ip($"link add {link} up type veth peer name eth0 netns {host.File}",
            $"address add {own} peer {address} dev {link}");
        host.Inside(() => Ip("link set lo up", "link set eth0 up", $"address add {address} peer {own} dev eth0",
            $"route add default via {own}"));
        return host;
    }

    /// <summary>Returns a client port that conntrack has not seen.</summary>
    public int NextPort() => ++_lastPort;

    public void Dispose()
    {
        foreach (var descriptor in _descriptors) _ = Native.Close(descriptor);
        _scratch.Dispose();
    }

    private void Connect()
    {
        Host = Pin(Inside);
        File.WriteAllText("/proc/sys/net/ipv4/ip_forward", "1");
        Pod = AddHost("cp0", "10.244.0.0", "10.244.0.2");
        RemotePod = AddHost("controlplane0", "10.244.0.0", "10.244.1.2");
        Neighbor = AddHost("lan", Inside, "10.0.0.2");
        Gateway = AddHost("wan", Outside, "192.0.2.2");
        Ip("link set lo up", "route add default via 192.0.2.2");
    }

    // The descriptor keeps the calling thread's namespace alive.
    private PodNetwork Pin(string address)
    {
        var descriptor = FileSyscalls.Open("/proc/thread-self/ns/net", Native.OpenReadOnly);
        _descriptors.Add(descriptor);
        return new(IPAddress.Parse(address), $"/proc/{Environment.ProcessId}/fd/{descriptor}");
    }
}
