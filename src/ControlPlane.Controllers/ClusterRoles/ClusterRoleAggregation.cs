using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.ClusterRoles;

/// <summary>Sets the rules of each aggregated ClusterRole to those of the ClusterRoles that it selects.</summary>
public sealed class ClusterRoleAggregation : IReconciler<ClusterRole>
{
    public static string Name => "clusterrole-aggregation-controller";

    public static Interest Interest => Interest.For<ClusterRole>(role => role.AggregationRule is not null)
        .Watches<ClusterRole>((changed, world) => world.All<ClusterRole>()
            .Where(role => role.AggregationRule?.ClusterRoleSelectors
                .Any(selector => selector.Matches(changed.Metadata.Labels)) == true)
            .Select(role => new ObjectName(null, role.Metadata.Name)));

    public Plan Reconcile(ClusterRole resource, World world)
    {
        var plan = new Plan();
        if (resource.AggregationRule is not { } aggregation) return plan;
        var rules = aggregation.ClusterRoleSelectors
            .SelectMany(selector => world.All<ClusterRole>().Where(role => selector.Matches(role.Metadata.Labels)))
            .Where(role => role.Metadata.Name != resource.Metadata.Name)
            .SelectMany(role => role.Rules).Distinct().ToImmutableArray();
        if (rules.SequenceEqual(resource.Rules)) return plan;
        var desired = KindJson.ToDocument(new ClusterRole { Rules = rules });
        return plan.Patch(resource, new JsonObject { ["rules"] = desired["rules"]?.DeepClone() });
    }
}
