using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Networking.Dns;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Networking.Services;

/// <summary>The DNAT rules and DNS records of all Services, as far as a node's budgets allow.</summary>
internal sealed record ServiceTable(
    ImmutableArray<DnatRule> Rules, ClusterZone Zone, List<NetworkWarning<Service>> Warnings)
{
    /// <param name="onFailure">
    /// Called for a Service whose translation throws, which is then skipped. If null, the exception propagates.
    /// </param>
    /// <param name="confinedTo">The address of the built-in load balancer's node ports, or null for all.</param>
    public static ServiceTable Of(IEnumerable<Service> services, IReadOnlyList<EndpointSlice> slices, string node,
        NodeBudgets budgets, Action<Service, Exception>? onFailure = null, IPAddress? confinedTo = null)
    {
        var byService = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        var ordered = services.OrderBy(service => service.Metadata.CreationTimestamp).ToList();
        var wanted = new List<ServiceDnatRules>();
        foreach (var service in ordered)
        {
            try
            {
                wanted.Add(new(service, SlicesOf(service), node, nodeAddress: null, budgets.ExternalIps, confinedTo));
            }
            catch (Exception error) when (onFailure is not null)
            {
                onFailure(service, error);
            }
        }

        var rules = ImmutableArray.CreateBuilder<DnatRule>();
        var warnings = new List<NetworkWarning<Service>>();
        var grants = budgets.ServiceRules.Allocate(wanted.ConvertAll(one => one.Claim));
        foreach (var (one, grant) in wanted.Zip(grants))
        {
            rules.AddRange(one.Build(grant.Amount));
            if (grant.Shortage is not null) warnings.Add(new(one.Service, ServiceDnatRules.Describe(grant)));
        }

        var withoutSrv = new HashSet<Service>(ReferenceEqualityComparer.Instance);
        var claims =
            ordered.ConvertAll(one => BudgetClaim.Of(one.Metadata, ClusterZone.SrvCountOf(one, SlicesOf(one))));
        foreach (var (service, grant) in ordered.Zip(budgets.SrvRecords.Allocate(claims)))
        {
            if (grant.Shortage is null) continue;
            withoutSrv.Add(service);
            warnings.Add(new(service, $"the Service {grant.Shortage}, so it has none; remove ports"));
        }

        return new(rules.ToImmutable(), new ClusterZone(ordered, slices, withoutSrv), warnings);

        IEnumerable<EndpointSlice> SlicesOf(Service service) =>
            byService[(service.Metadata.Namespace, service.Metadata.Name)];
    }
}
