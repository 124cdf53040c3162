using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.PriorityClasses;

namespace ControlPlane.Tests.Api.Control;

/// <summary>Tests the in-memory world for reconciler tests, and the effect of <see cref="Plan.Own"/> on it.</summary>
public sealed class GivenWorldTests
{
    private static readonly Pod Owner = new() { Metadata = new() { Name = "hello", Namespace = "ns", Uid = "u1" } };

    [Fact]
    public void An_applied_plan_produces_no_further_writes()
    {
        var world = World.Of(Owner);
        var plan = new Plan().Own(Owner, Page("one"), Other);
        world = world.After(plan);
        Assert.Equal("one", world.Get<ConfigMap>("ns", "hello")!.Data!["index.html"]);
        Assert.Equal(["hello", "other"], world.OwnedBy<ConfigMap>(Owner).Select(item => item.Metadata.Name));
        Assert.Empty(plan.Expand(world).Steps);
    }

    [Fact]
    public void A_drifted_child_is_patched_and_undeclared_children_are_deleted()
    {
        var world = World.Of(Owner).After(new Plan().Own(Owner, Page("one"), Other));
        var plan = new Plan().Own(Owner, Page("two")).Expand(world);
        Assert.Collection(
            plan.Steps,
            step => Assert.Equal(
                """{"data":{"index.html":"two"}}""", Assert.IsType<PlanStep.Patch>(step).Body.ToJsonString()),
            step => Assert.Equal("other", Assert.IsType<PlanStep.Delete>(step).Key.Name));
    }

    [Fact]
    public void A_status_update_is_visible_in_the_next_world()
    {
        var running = Owner with { Status = Owner.Status with { Phase = "Running" } };
        var world = World.Of(Owner).After(new Plan().SetStatus(Owner, running));
        Assert.Equal("Running", world.Get<Pod>("ns", "hello")!.Status.Phase);
    }

    [Fact]
    public void An_owner_that_is_being_deleted_gets_no_children()
    {
        var leaving = Owner with { Metadata = Owner.Metadata with { DeletionTimestamp = DateTimeOffset.UnixEpoch } };
        Assert.Empty(new Plan().Own(leaving, Page("one")).Expand(World.Of(leaving)).Steps);
    }

    [Fact]
    public void An_invalid_plan_fails_with_a_specific_error()
    {
        Assert.Equal(
            "configmaps/hello: two objects of kind ConfigMap are named \"hello\": give each a distinct metadata.name",
            Rejection(Page("one"), Page("two")));
        Assert.Equal(
            "configmaps/a: ConfigMap \"a\" is in namespace \"far\", but its owner is in \"ns\": they must be in"
                + " the same namespace",
            Rejection(new ConfigMap { Metadata = new() { Name = "a", Namespace = "far" } }));
        Assert.Equal(
            "priorityclasses.scheduling.k8s.io/p: PriorityClass \"p\" is cluster-scoped, so an object in \"ns\""
                + " cannot own it",
            Rejection(
                new Manifest(PriorityClass.Resource, new() { ["metadata"] = new JsonObject { ["name"] = "p" } })));
    }

    private static string Rejection(params IResource[] children) =>
        Assert.Throws<InvalidOperationException>(() => World.Of(Owner).After(new Plan().Own(Owner, children))).Message;

    private static ConfigMap Other => new() { Metadata = new() { Name = "other" } };

    private static ConfigMap Page(string text) =>
        new() { Data = new Dictionary<string, string> { ["index.html"] = text } };
}
