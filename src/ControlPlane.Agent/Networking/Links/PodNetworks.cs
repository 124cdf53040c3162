using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Links;

/// <summary>
/// Creates a network namespace for each pod, with one address and a veth pair to the host, which routes its traffic. No
/// process holds the namespace, so it outlives containers and the agent.
/// <code>
/// &lt;directory&gt;/net       the bind-mounted namespace
/// &lt;directory&gt;/address   the pod's address, written last
/// </code>
/// </summary>
/// <remarks>Calls for the same directory must not run concurrently.</remarks>
internal sealed class PodNetworks
{
    private const string NetworkFile = "net";
    private const string AddressFile = "address";

    /// <summary>The default gateway of every pod: a link-local address that never appears in a packet.</summary>
    private static readonly IPAddress Gateway = IPAddress.Parse("169.254.1.1");

    private static readonly byte[] GatewayMac = [0xee, 0xee, 0xee, 0xee, 0xee, 0xee];

    private readonly Lazy<string?> _unsupportedReason = new(ProbeSupport);
    private uint _last;

    /// <summary>The reason why this host cannot create pod networks, or null if it can.</summary>
    public string? UnsupportedReason => _unsupportedReason.Value;

    /// <summary>
    /// Returns the network in a directory, or null if there is none or the host has rebooted since its creation.
    /// </summary>
    public static PodNetwork? Find(string directory)
    {
        var file = Path.Combine(directory, NetworkFile);
        if (AddressIn(directory) is not { } known) return null;
        var network = FileSyscalls.Open(file, Native.OpenReadOnly);
        if (network < 0) return null;
        var isNetwork = NetworkSyscalls.IsNetworkNamespace(network);
        _ = Native.Close(network);
        return isNetwork ? new(known, file) : null;
    }

    /// <summary>Creates a pod network.</summary>
    /// <param name="directory">
    /// The absolute path of the pod's network directory. An existing network there is removed, but its address is
    /// reused if possible, since cached endpoints still list it after a reboot.
    /// </param>
    /// <param name="range">
    /// The node's pod CIDR. The first and last addresses are skipped, as is any that already has a host route.
    /// </param>
    /// <exception cref="IOException">The setup failed, or no address is free.</exception>
    public PodNetwork Create(string directory, IPNetwork range, int mtu = 1450)
    {
        var former = AddressIn(directory);
        Remove(directory);
        Directory.CreateDirectory(directory);
        var file = Path.Combine(directory, NetworkFile);
        File.WriteAllBytes(file, []);
        try
        {
            using var podSocket = NetworkThread.Run(() => CreateNamespace(file));
            using var hostSocket = NetlinkSocket.ForRoutes();
            var link = EnsureLink(hostSocket, directory, range, mtu);
            var address = AllocateAddress(hostSocket, link, range, former);
            Configure(hostSocket, podSocket, directory, address);
            File.WriteAllText(Path.Combine(directory, AddressFile), address.ToString());
            return new(address, file);
        }
        catch
        {
            Remove(directory);
            throw;
        }
    }

    /// <summary>Restores a running pod's veth pair and routes.</summary>
    /// <exception cref="IOException">The setup failed, or another pod has got the address.</exception>
    public static void Repair(PodNetwork network, IPNetwork range, int mtu)
    {
        var directory = Path.GetDirectoryName(network.File)!;
        using var podSocket = network.Inside(NetlinkSocket.ForRoutes);
        using var hostSocket = NetlinkSocket.ForRoutes();
        var link = EnsureLink(hostSocket, directory, range, mtu);
        hostSocket.AddRoute(network.Address, link, isExclusive: true);
        Configure(hostSocket, podSocket, directory, network.Address);
    }

    /// <summary>Removes a pod network, if it exists.</summary>
    public static void Remove(string directory)
    {
        if (!Directory.Exists(directory)) return;

        // Delete the veth pair now. The namespace itself lasts until its last process exits.
        if (NetworkSyscalls.FindLink(LinkOf(directory)) != 0)
        {
            using var hostSocket = NetlinkSocket.ForRoutes();
            hostSocket.RemoveLink(LinkOf(directory));
            hostSocket.Send();
        }

        _ = NetworkSyscalls.UnpinNetwork(Path.Combine(directory, NetworkFile));
        RecursiveDelete.Delete(directory);
    }

    /// <summary>Enables <c>route_localnet</c>, so that NAT rules can connect a pod with the host's loopback.</summary>
    /// <exception cref="IOException">The sysctl cannot be written.</exception>
    public static void AllowLoopback(string link) =>
        File.WriteAllText($"/proc/sys/net/ipv4/conf/{link}/route_localnet", "1");

    /// <summary>
    /// Turns IPv6 off at the host's end of a pod's veth pair. The rules filter only IPv4, so the pod could otherwise
    /// reach the host at its link-local address.
    /// </summary>
    public static void DisableIpv6(IPAddress pod)
    {
        try
        {
            // Another CNI configuration may route the pod through a bridge that others use.
            var link = LinkTo(pod);
            var isPodLink = link.StartsWith("cp", StringComparison.Ordinal)
                || link.StartsWith("veth", StringComparison.Ordinal);
            if (isPodLink) File.WriteAllText($"/proc/sys/net/ipv6/conf/{link}/disable_ipv6", "1");
        }
        catch (Exception absent) when (absent is IOException or UnauthorizedAccessException)
        {
            // The link is gone, or the kernel has no IPv6. AllowLoopback reports a read-only /proc/sys.
        }
    }

    /// <summary>Returns the interface through which the host reaches a pod that a CNI plugin set up.</summary>
    /// <exception cref="IOException">Only the default route matches the address.</exception>
    public static string LinkTo(IPAddress pod)
    {
        static uint Number(string hex) => Convert.ToUInt32(hex, 16);
        var address = BitConverter.ToUInt32(pod.GetAddressBytes());
        return File.ReadLines("/proc/net/route").Skip(1).Select(line => line.Split('\t'))
            .Select(fields => (Link: fields[0], Destination: Number(fields[1]), Mask: Number(fields[7])))
            .Where(route => route.Mask != 0 && (address & route.Mask) == route.Destination)
            .OrderByDescending(route => uint.PopCount(route.Mask)).Select(route => route.Link).FirstOrDefault()
            ?? throw new IOException($"this host has no route to the pod's address {pod}");
    }

    /// <summary>Returns the name of the host end of a pod's veth pair. It is unique across agents.</summary>
    public static string LinkOf(string directory) =>
        $"cp{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(directory)))[..12]}";

    private static byte[] MacOf(string directory) =>
        [0x0a, 0x58, .. SHA256.HashData(Encoding.UTF8.GetBytes(directory))[..4]];

    /// <returns>The index of the host's end.</returns>
    private static int EnsureLink(NetlinkSocket hostSocket, string directory, IPNetwork range, int mtu)
    {
        if (NetworkSyscalls.FindLink(LinkOf(directory)) == 0)
        {
            var network = FileSyscalls.Open(Path.Combine(directory, NetworkFile), Native.OpenReadOnly);
            try
            {
                hostSocket.AddVethPair(LinkOf(directory), GatewayMac, network, MacOf(directory), mtu);
                hostSocket.Send();
            }
            finally
            {
                _ = Native.Close(network);
            }
        }

        var link = NetworkSyscalls.FindLink(LinkOf(directory));
        hostSocket.SetUp(link);

        // The source address for traffic from the host to the pod. An offline host has no other.
        hostSocket.AddAddress(link, range.BaseAddress);
        hostSocket.Send();
        return link;
    }

    private static void Configure(
        NetlinkSocket hostSocket, NetlinkSocket podSocket, string directory, IPAddress address)
    {
        hostSocket.AddNeighbor(NetworkSyscalls.FindLink(LinkOf(directory)), address, MacOf(directory));
        hostSocket.Send();
        var podLink = podSocket.IndexOf("eth0");
        podSocket.SetUp(RouteMessages.LoopbackLink);
        podSocket.SetUp(podLink);
        podSocket.AddAddress(podLink, address);
        podSocket.AddNeighbor(podLink, Gateway, GatewayMac);
        podSocket.AddRoute(Gateway, podLink);
        podSocket.AddDefaultRoute(Gateway, podLink);
        podSocket.Send();
    }

    private static IPAddress? AddressIn(string directory) =>
        Path.Combine(directory, AddressFile) is var file && File.Exists(file)
            && IPAddress.TryParse(File.ReadAllText(file), out var address) ? address : null;

    /// <summary>Moves the calling thread into a new network namespace and pins it to a file.</summary>
    /// <returns>A netlink socket in that namespace.</returns>
    private static NetlinkSocket CreateNamespace(string file)
    {
        Require("create a network namespace", NetworkSyscalls.UnshareNetwork());
        Require($"bind-mount the network namespace on {file}", NetworkSyscalls.PinNetwork(file));
        return NetlinkSocket.ForRoutes();
    }

    /// <summary>
    /// Allocates the next free address by adding its host route. The kernel rejects duplicate routes, so agents on the
    /// same host never get the same address.
    /// </summary>
    /// <param name="former">The address to try first.</param>
    private IPAddress AllocateAddress(NetlinkSocket hostSocket, int link, IPNetwork range, IPAddress? former)
    {
        var first = ToNumber(range.BaseAddress);
        var count = (uint)((1L << 32 - range.PrefixLength) - 2);
        for (var tried = 0u; tried <= count; tried++)
        {
            // Allocate round-robin, since peers may still have a recently released address cached.
            var address = tried == 0 && former is not null && range.Contains(former) ? former
                : ToAddress(first + 1 + Interlocked.Increment(ref _last) % count);
            hostSocket.AddRoute(address, link, isExclusive: true);
            try
            {
                hostSocket.Send();
                return address;
            }
            catch (NetlinkException rejection) when (rejection.IsAlreadyExists)
            {
                continue;
            }
        }

        throw new IOException($"no free address in this node's spec.podCIDR {range}");
    }

    /// <summary>
    /// Tests for support by creating a temporary namespace with a veth pair. Returns the error, or null.
    /// </summary>
    private static string? ProbeSupport()
    {
        // The test would succeed in a user namespace, which has no privileges over the host's network.
        if (UserNamespace.IsRootless) return "it is not running as root";
        try
        {
            return NetworkThread.Run<string?>(() =>
            {
                Require("create a network namespace", NetworkSyscalls.UnshareNetwork());
                var network = FileSyscalls.Open("/proc/thread-self/ns/net", Native.OpenReadOnly);
                Require("open a network namespace", network);
                try
                {
                    using var socket = NetlinkSocket.ForRoutes();
                    socket.AddVethPair("trial", GatewayMac, network, [0x0a, 0x58, 0, 0, 0, 1], 1500);
                    socket.Send();
                    return null;
                }
                finally
                {
                    _ = Native.Close(network);
                }
            });
        }
        catch (NetlinkException rejection)
        {
            return rejection.Message;
        }
    }

    private static void Require(string purpose, int result)
    {
        if (result < 0) throw new NetlinkException(purpose, result);
    }

    private static uint ToNumber(IPAddress address) =>
        BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes());

    private static IPAddress ToAddress(uint number)
    {
        var bytes = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, number);
        return new(bytes);
    }
}
