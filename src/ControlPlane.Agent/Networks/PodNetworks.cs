using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Networks;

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

    private static readonly byte[] GatewayLinkAddress = [0xee, 0xee, 0xee, 0xee, 0xee, 0xee];

    private readonly Lazy<string?> _missing = new(TryOut);
    private readonly Lazy<int> _packetSizeMaxBytes = new(NodeTunnel.PacketSizeMaxBytes);
    private uint _last;

    /// <summary>The reason why this host cannot create pod networks, or null if it can.</summary>
    public string? Missing => _missing.Value;

    /// <summary>
    /// Returns the network in a directory, or null if there is none or the host has rebooted since its creation.
    /// </summary>
    public static PodNetwork? Find(string folder)
    {
        var file = Path.Combine(folder, NetworkFile);
        if (AddressIn(folder) is not { } known) return null;
        var network = FileCalls.Open(file, Native.OpenReadOnly);
        if (network < 0) return null;
        var isNetwork = NetworkCalls.IsNetwork(network);
        _ = Native.Close(network);
        return isNetwork ? new(known, file) : null;
    }

    /// <summary>Creates a pod network.</summary>
    /// <param name="folder">
    /// The absolute path of the pod's network directory. An existing network there is removed, but its address is
    /// reused if possible, since cached endpoints still list it after a reboot.
    /// </param>
    /// <param name="range">
    /// The node's pod CIDR. The first and last addresses are skipped, as is any that already has a host route.
    /// </param>
    /// <exception cref="IOException">The setup failed, or no address is free.</exception>
    public PodNetwork Make(string folder, IPNetwork range)
    {
        var former = AddressIn(folder);
        Remove(folder);
        Directory.CreateDirectory(folder);
        var file = Path.Combine(folder, NetworkFile);
        File.WriteAllBytes(file, []);
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(folder));
        byte[] linkAddress = [0x0a, 0x58, .. hash[..4]];
        try
        {
            using var inside = NetworkThread.Run(() => MakeEmpty(file));
            using var machine = NetlinkSocket.ForRoutes();
            var network = FileCalls.Open(file, Native.OpenReadOnly);
            try
            {
                machine.AddPair(LinkOf(folder), GatewayLinkAddress, network, linkAddress, _packetSizeMaxBytes.Value);
                machine.Send();
            }
            finally
            {
                _ = Native.Close(network);
            }

            var link = NetworkCalls.FindLink(LinkOf(folder));
            machine.SetUp(link);

            // The source address for traffic from the host to the pod. An offline host has no other.
            machine.AddAddress(link, range.BaseAddress);
            machine.Send();
            var address = TakeAddress(machine, link, range, former);
            machine.AddNeighbour(link, address, linkAddress);
            machine.Send();
            inside.SetUp(RouteMessages.LoopbackLink);
            inside.SetUp(RouteMessages.PodLink);
            inside.AddAddress(RouteMessages.PodLink, address);
            inside.AddNeighbour(RouteMessages.PodLink, Gateway, GatewayLinkAddress);
            inside.AddRoute(Gateway, RouteMessages.PodLink);
            inside.AddDefaultRoute(Gateway, RouteMessages.PodLink);
            inside.Send();
            File.WriteAllText(Path.Combine(folder, AddressFile), address.ToString());
            return new(address, file);
        }
        catch
        {
            Remove(folder);
            throw;
        }
    }

    /// <summary>Removes a pod network, if it exists.</summary>
    public static void Remove(string folder)
    {
        if (!Directory.Exists(folder)) return;

        // Delete the veth pair now. The namespace itself lasts until its last process exits.
        if (NetworkCalls.FindLink(LinkOf(folder)) != 0)
        {
            using var machine = NetlinkSocket.ForRoutes();
            machine.RemoveLink(LinkOf(folder));
            machine.Send();
        }

        _ = NetworkCalls.DropNetwork(Path.Combine(folder, NetworkFile));
        FolderRemoval.Delete(folder);
    }

    /// <summary>Enables <c>route_localnet</c>, so that NAT rules can connect a pod with the host's loopback.</summary>
    /// <exception cref="IOException">The sysctl cannot be written.</exception>
    public static void AllowLoopback(string link) =>
        File.WriteAllText($"/proc/sys/net/ipv4/conf/{link}/route_localnet", "1");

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
    public static string LinkOf(string folder) =>
        $"cp{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(folder)))[..12]}";

    private static IPAddress? AddressIn(string folder) =>
        Path.Combine(folder, AddressFile) is var file && File.Exists(file)
            && IPAddress.TryParse(File.ReadAllText(file), out var address) ? address : null;

    /// <summary>Moves the calling thread into a new network namespace and pins it to a file.</summary>
    /// <returns>A netlink socket in that namespace.</returns>
    private static NetlinkSocket MakeEmpty(string file)
    {
        Require("create a network namespace", NetworkCalls.LeaveNetwork());
        Require($"bind-mount the network namespace on {file}", NetworkCalls.KeepNetwork(file));
        return NetlinkSocket.ForRoutes();
    }

    /// <summary>
    /// Allocates the next free address by adding its host route. The kernel rejects duplicate routes, so agents on the
    /// same host never get the same address.
    /// </summary>
    /// <param name="former">The address to try first.</param>
    private IPAddress TakeAddress(NetlinkSocket machine, int link, IPNetwork range, IPAddress? former)
    {
        var first = ToNumber(range.BaseAddress);
        var count = (uint)((1L << 32 - range.PrefixLength) - 2);
        for (var tried = 0u; tried <= count; tried++)
        {
            // Allocate round-robin, since peers may still have a recently released address cached.
            var address = tried == 0 && former is not null && range.Contains(former) ? former
                : ToAddress(first + 1 + Interlocked.Increment(ref _last) % count);
            machine.AddRoute(address, link, isOnlyNew: true);
            try
            {
                machine.Send();
                return address;
            }
            catch (NetlinkException refusal) when (refusal.IsExisting)
            {
                continue;
            }
        }

        throw new IOException($"no free address in this node's spec.podCIDR {range}");
    }

    /// <summary>
    /// Tests for support by creating a temporary namespace with a veth pair. Returns the error, or null.
    /// </summary>
    private static string? TryOut()
    {
        // The test would succeed in a user namespace, which has no privileges over the host's network.
        if (UserNamespace.IsRootless) return "it is not running as root";
        try
        {
            return NetworkThread.Run<string?>(() =>
            {
                Require("create a network namespace", NetworkCalls.LeaveNetwork());
                var network = FileCalls.Open("/proc/thread-self/ns/net", Native.OpenReadOnly);
                Require("open a network namespace", network);
                try
                {
                    using var socket = NetlinkSocket.ForRoutes();
                    socket.AddPair("trial", GatewayLinkAddress, network, [0x0a, 0x58, 0, 0, 0, 1], 1500);
                    socket.Send();
                    return null;
                }
                finally
                {
                    _ = Native.Close(network);
                }
            });
        }
        catch (NetlinkException refusal)
        {
            return refusal.Message;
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
