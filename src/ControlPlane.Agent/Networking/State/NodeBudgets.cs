using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Networking.State;

/// <summary>
/// The budgets of one node, which survive a restart of its agent. Each has a single user. The sums bound the time that
/// an update takes, since it rewrites a whole nftables table or DNS zone.
/// </summary>
internal sealed class NodeBudgets(NetworkCache cache)
{
    /// <summary>The nftables rules of one namespace's policies.</summary>
    public const int PolicyRulesPerNamespaceMax = 5000;

    /// <summary>The external addresses that Services may claim.</summary>
    public ExternalIpRanges ExternalIps { get; private set; } = cache.ExternalIps;

    public SharedBudget ServiceRules { get; } = Restore(cache, "service", "nftables rules", 100_000, 20_000);

    public SharedBudget SrvRecords { get; } = Restore(cache, "dns", "SRV records", 500_000, 50_000);

    public SharedBudget LoadBalancerRules { get; } =
        Restore(cache, "load-balancer", "nftables rules for load balancers", 50_000, 10_000);

    /// <summary>Each of these ports can cost a file descriptor.</summary>
    public SharedBudget LoadBalancerPorts { get; } = Restore(cache, "port", "load balancer ports", 1000, 200);

    public SharedBudget PolicyRules { get; } =
        Restore(cache, "policy", "nftables rules for policies", 100_000, PolicyRulesPerNamespaceMax);

    /// <summary>Not saved, because pods are adopted one by one. See <c>HostPortRules</c>.</summary>
    public SharedBudget HostPorts { get; } = new("host ports", 25_000, 5000);

    public void Apply(ClusterSettings settings)
    {
        var external = ExternalIpRanges.Of(settings);
        if (external != ExternalIps) cache.ExternalIps = ExternalIps = external;
    }

    private static SharedBudget Restore(NetworkCache cache, string name, string unit, long sum, long perNamespace) =>
        new(unit, sum, perNamespace)
        {
            Granted = cache.GrantsOf(name),
            OnAllocated = granted => cache.SaveGrants(name, granted),
        };
}
