using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Networks;

/// <summary>Gives each pod a network of its own: one address, and a pair of links to the machine, which routes. It
/// needs no process, so it outlives containers and agents.
/// <code>
/// &lt;folder&gt;/net       the network, by a mount
/// &lt;folder&gt;/address   the pod's address; written last
/// </code></summary>
/// <remarks>Members for one folder are called one at a time.</remarks>
internal sealed class PodNetworks
{
    private const string NetworkFile = "net";
    private const string AddressFile = "address";

    /// <summary>The machine, as each pod sees it: an address that no packet carries.</summary>
    private static readonly IPAddress Gateway = IPAddress.Parse("169.254.1.1");

    private static readonly byte[] GatewayLinkAddress = [0xee, 0xee, 0xee, 0xee, 0xee, 0xee];

    private readonly Lazy<string?> _missing = new(TryOut);
    private readonly Lazy<int> _packetSizeMaxBytes = new(NodeTunnel.PacketSizeMaxBytes);
    private uint _last;

    /// <summary>Null: this machine can give pods networks. Else the reason.</summary>
    public string? Missing => _missing.Value;

    /// <summary>The network that was made in a folder. Null: none, or the machine was started anew since.</summary>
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

    /// <summary>Makes a network.</summary>
    /// <param name="folder">The pod's own, absolute. An earlier network in it is removed, and its address is kept
    /// if possible: after a reboot the cached endpoints of services still name it.</param>
    /// <param name="range">The addresses of this node. The first and the last are left out. Those that the machine
    /// knows a way to are taken, by whatever they were given.</param>
    /// <exception cref="IOException">The kernel refused, or all addresses are taken.</exception>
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

            // The sender of the machine's packets to the pod. A machine that is offline has no other address.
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

    /// <summary>Removes a network. Nothing happens when there is none.</summary>
    public static void Remove(string folder)
    {
        if (!Directory.Exists(folder)) return;

        // The link goes at once; the rest of the network only with its last process.
        if (NetworkCalls.FindLink(LinkOf(folder)) != 0)
        {
            using var machine = NetlinkSocket.ForRoutes();
            machine.RemoveLink(LinkOf(folder));
            machine.Send();
        }

        _ = NetworkCalls.DropNetwork(Path.Combine(folder, NetworkFile));
        FolderRemoval.Delete(folder);
    }

    /// <summary>Lets packets pass between a pod and this machine's loopback, where rules lead them there.</summary>
    /// <exception cref="IOException">The kernel refused.</exception>
    public static void AllowLoopback(string link) =>
        File.WriteAllText($"/proc/sys/net/ipv4/conf/{link}/route_localnet", "1");

    /// <summary>The link by which this machine reaches a pod that another program has connected.</summary>
    /// <exception cref="IOException">Only the default route leads there.</exception>
    public static string LinkTo(IPAddress pod)
    {
        static uint Number(string hex) => Convert.ToUInt32(hex, 16);
        var address = BitConverter.ToUInt32(pod.GetAddressBytes());
        return File.ReadLines("/proc/net/route").Skip(1).Select(line => line.Split('\t'))
            .Select(fields => (Link: fields[0], Destination: Number(fields[1]), Mask: Number(fields[7])))
            .Where(route => route.Mask != 0 && (address & route.Mask) == route.Destination)
            .OrderByDescending(route => uint.PopCount(route.Mask)).Select(route => route.Link).FirstOrDefault()
            ?? throw new IOException($"this machine has no route to the pod's address {pod}");
    }

    /// <summary>The machine's end of a pod's pair of links. No other agent's pod has the same.</summary>
    public static string LinkOf(string folder) =>
        $"cp{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(folder)))[..12]}";

    private static IPAddress? AddressIn(string folder) =>
        Path.Combine(folder, AddressFile) is var file && File.Exists(file)
            && IPAddress.TryParse(File.ReadAllText(file), out var address) ? address : null;

    /// <summary>Gives the calling thread an empty network, and the network a file.</summary>
    /// <returns>A socket in it.</returns>
    private static NetlinkSocket MakeEmpty(string file)
    {
        Require("make a network", NetworkCalls.LeaveNetwork());
        Require($"keep a network by {file}", NetworkCalls.KeepNetwork(file));
        return NetlinkSocket.ForRoutes();
    }

    /// <summary>Takes the next free address. The kernel refuses a second way to one address, and so no two agents of
    /// this machine take the same.</summary>
    /// <param name="former">Tried first.</param>
    private IPAddress TakeAddress(NetlinkSocket machine, int link, IPNetwork range, IPAddress? former)
    {
        var first = ToNumber(range.BaseAddress);
        var count = (uint)((1L << 32 - range.PrefixLength) - 2);
        for (var tried = 0u; tried <= count; tried++)
        {
            // One after the other: an address that was just given back is still in the memory of others.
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

        throw new IOException($"all addresses of this node are taken (its spec.podCIDR is {range})");
    }

    /// <summary>Makes a network with a pair of links. It ends with its thread.</summary>
    private static string? TryOut()
    {
        // The trial would succeed in a user namespace, which has no rights over the host's network.
        if (UserNamespace.IsRootless) return "it runs without root";
        try
        {
            return NetworkThread.Run<string?>(() =>
            {
                Require("make a network", NetworkCalls.LeaveNetwork());
                var network = FileCalls.Open("/proc/thread-self/ns/net", Native.OpenReadOnly);
                Require("open a network", network);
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
