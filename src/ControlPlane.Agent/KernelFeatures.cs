using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Runtimes.Processes;

namespace ControlPlane.Agent;

/// <summary>Tests the kernel features that an agent uses, in temporary namespaces. Needs root.</summary>
public static class KernelFeatures
{
    /// <summary>Returns each missing feature with its effect, and the remedy.</summary>
    public static IEnumerable<(string Problem, string Remedy)> FindMissing()
    {
        if (ContainerSupport.UnsupportedReason() is { } reason)
        {
            yield return (reason, "without images, pods run only as host processes");
        }

        var listed = Path.Combine(ControlGroup.HostRoot, "cgroup.controllers");
        var controllers = File.Exists(listed) ? File.ReadAllText(listed).Trim().Split(' ')
            : ControlGroup.V1Hierarchies.SelectMany(names => names.Split(','));
        foreach (var missing in ((string[])["cpu", "memory"]).Except(controllers))
        {
            yield return ($"the {missing} cgroup controller is not available, so {missing} limits are not enforced",
                $"add cgroup_enable={missing} to the kernel's command line, or delegate it to this container");
        }

        (string Module, string Effect, Action Test)[] tests =
        [
            ("veth", "pods get no addresses of their own", AddVethPair),
            ("vxlan", "pods cannot reach pods on other nodes", AddVxlan),
            ("nf_tables", "Services and NetworkPolicies are not applied by the kernel", AddNatChain),
        ];
        foreach (var (module, effect, test) in tests)
        {
            if (NetworkThread.Run(() => ErrorOf(test)) is not { } error) continue;
            yield return ($"{module} is not usable ({error}), so {effect}", $"run: modprobe {module}");
        }
    }

    private static string? ErrorOf(Action test)
    {
        if (NetworkSyscalls.UnshareNetwork() < 0) return "cannot create a network namespace";
        try
        {
            test();
            return null;
        }
        catch (NetlinkException rejection)
        {
            return rejection.Message;
        }
    }

    private static void AddVethPair()
    {
        using var network = File.OpenHandle("/proc/thread-self/ns/net");
        using var socket = NetlinkSocket.ForRoutes();
        socket.AddVethPair("trial", [2, 0, 0, 0, 0, 1], (int)network.DangerousGetHandle(), [2, 0, 0, 0, 0, 2], 1500);
        socket.Send();
    }

    private static void AddVxlan()
    {
        using var socket = NetlinkSocket.ForRoutes();
        socket.AddVxlan("trial", [2, 0, 0, 0, 0, 1], networkId: 1, port: 4789, mtu: 1450);
        socket.Send();
    }

    private static void AddNatChain()
    {
        using var socket = NetlinkSocket.ForNetfilter();
        var batch = NftablesBatch.Changing(socket, "trial");
        batch.AddTable();
        batch.AddChain("trial", "nat", NetfilterHook.OwnPacket, -100);
        batch.Commit();
    }
}
