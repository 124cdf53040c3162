using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Controllers.ClusterRoles;

namespace ControlPlane.Tests.Controllers.ClusterRoles;

public sealed class ClusterRoleAggregationTests
{
    private static readonly string[] Aggregated = ["view", "edit", "admin"];

    private readonly GivenWorld _defaults = World.Of([.. DefaultRoles.Load()
        .Where(role => role.Text("kind") == "ClusterRole")
        .Select(role => (IResource)role.Deserialize(ClusterRole.TypeInfo)!)]);

    [Fact]
    public void The_default_roles_are_already_aggregated() =>
        Assert.All(Aggregated, name => Assert.Empty(Reconcile(_defaults, name).Steps));

    [Fact]
    public void A_labeled_role_is_added_to_view_edit_and_admin_and_removed_with_its_label()
    {
        var rule = new PolicyRule { Verbs = ["get"], ApiGroups = ["a.test"], Resources = ["sites"] };
        var role = new ClusterRole { Metadata = new() { Name = "sites" }, Rules = [rule, rule] };
        var labeled = JsonSerializer.Deserialize(
            """{"metadata":{"name":"sites","labels":{"rbac.authorization.k8s.io/aggregate-to-view":"true"}}}""",
            ClusterRole.TypeInfo)!;
        var world = ReconcileAll(_defaults.With(labeled with { Rules = role.Rules }));
        Assert.All(Aggregated, name => Assert.Single(world.Get<ClusterRole>(null, name)!.Rules, rule));
        world = ReconcileAll(world.With(role));
        Assert.All(Aggregated, name => Assert.DoesNotContain(rule, world.Get<ClusterRole>(null, name)!.Rules));
    }

    private static Plan Reconcile(World world, string name) =>
        new ClusterRoleAggregation().Reconcile(world.Get<ClusterRole>(null, name)!, world);

    private static GivenWorld ReconcileAll(GivenWorld world) =>
        Aggregated.Aggregate(world, (current, name) => current.After(Reconcile(current, name)));
}
