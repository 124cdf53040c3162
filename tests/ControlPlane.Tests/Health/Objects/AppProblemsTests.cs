using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

public sealed class AppProblemsTests
{
    private const string OfShop = "labels: {controlplane.dev/app: shop}";

    private const string OfDatabase = "labels: {controlplane.dev/app: shop, controlplane.dev/database: postgres}";

    private static readonly DateTimeOffset Now = new(2026, 1, 1, 1, 0, 0, TimeSpan.Zero);

    private readonly GivenItems _items = [];

    [Theory]
    [InlineData(200, 10, "degraded")]
    [InlineData(201, 10, "healthy")]
    [InlineData(9, 9, "healthy")]
    public void Ten_errors_that_are_five_percent_degrade_an_app_also_for_a_team(int requests, int errors, string state)
    {
        var service = _items.Add("Service", "ns/shop", "spec: {}", OfShop);
        var report = $"{Now.ToUnixTimeSeconds()}\\n{service.Uid} {requests} {errors}";
        _items.Add("Lease", $"kube-system/{BuiltInIngress.Name}-a", "spec: {}",
            $"annotations: {{{ServiceTraffic.Annotation}: \"{report}\"}}");
        Assert.Equal(state, HealthFor("ns").State);
        Assert.Empty(HealthFor("other").Problems);
    }

    [Theory]
    [InlineData("Error", "00:51", true)]
    [InlineData("OOMKilled", "00:51", true)]
    [InlineData("Error", "00:49", false)]
    [InlineData("ContainerStatusUnknown", "00:51", false)]
    public void A_crash_counts_for_ten_minutes_although_the_pod_is_ready(string reason, string time, bool counts)
    {
        var web = _items.Add("Deployment", "ns/shop-web", "status: {readyReplicas: 1, updatedReplicas: 1}", OfShop);
        var exit = $"{{exitCode: 1, reason: {reason}, finishedAt: '2026-01-01T{time}:00Z'}}";
        _items.Add("Pod", "ns/shop-web-a", "status: {phase: Running, conditions: [{type: Ready, status: 'True'}], "
            + $"containerStatuses: [{{restartCount: 1, lastState: {{terminated: {exit}}}}}]}}",
            GivenItems.OwnedBy(web));
        Assert.Equal(counts ? "controlplane app logs -n ns -a shop --since 2026-01-01T00:50:00Z" : null,
            HealthFor("ns").Problems.SingleOrDefault()?.Command);
    }

    [Theory]
    [InlineData(1, 1, "healthy")]
    [InlineData(1, 0, "down")]
    [InlineData(0, 0, "warning")]
    public void An_app_is_down_without_its_database(int wanted, int ready, string state)
    {
        var counts = $"spec: {{replicas: {wanted}}}, status: {{readyReplicas: {ready}}}";
        _items.Add("StatefulSet", "ns/shop-postgres", counts, OfDatabase);
        Assert.Equal(state, HealthFor("ns").State);
    }

    [Theory]
    [InlineData(0, "true", "down")]
    [InlineData(1, "true", "degraded")]
    [InlineData(2, "true", "healthy")]
    [InlineData(1, "false", "healthy")]
    public void A_team_that_sees_no_nodes_learns_of_a_lost_one(int ready, string containerReady, string state)
    {
        var counts = $"spec: {{replicas: 2}}, status: {{readyReplicas: {ready}, updatedReplicas: 2}}";
        var web = _items.Add("Deployment", "ns/shop-web", counts, OfShop);
        _items.Add("Pod", "ns/shop-web-a", "status: {phase: Running, conditions: [{type: Ready, status: 'False'}], "
            + $"containerStatuses: [{{ready: {containerReady}}}]}}", GivenItems.OwnedBy(web));
        Assert.Equal(state, HealthFor("ns").State);
    }

    [Fact]
    public void A_database_that_an_operation_has_stopped_is_down()
    {
        _items.Add("StatefulSet", "ns/shop-postgres", "spec: {replicas: 0}",
            $"{OfDatabase}, annotations: {{{DatabaseMembers.StoppedAnnotation}: 'true'}}");
        Assert.Equal("down", HealthFor("ns").State);
    }

    [Theory]
    [InlineData("Creating", 1, true)]
    [InlineData("Down", 1, false)]
    [InlineData("Creating", 6, false)]
    public void A_new_database_is_only_a_notice_for_five_minutes(string phase, int minutes, bool isNotice)
    {
        _items.Add("StatefulSet", "ns/shop-postgres", "spec: {replicas: 1}", OfDatabase);
        _items.Add("DatabaseServer", "ns/shop-postgres", $"status: {{phase: {phase}}}");
        var cluster = new ClusterSnapshot(_items, Now.AddMinutes(minutes - 60));
        Assert.Equal(isNotice, Assert.Single(cluster.Problems).IsNotice);
    }

    [Fact]
    public void An_app_is_unknown_without_a_quorum_or_the_right_to_list_pods()
    {
        var stale = new ClusterSnapshot(_items, Now, serverProblems: [ServerProblems.OfSelf("it has no quorum", Now)!]);
        Assert.Equal("unknown", AppHealth.Of(stale.Filter(_ => true), "ns", "shop").State);
        Assert.Equal("unknown", HealthFor("other").State);
    }

    private AppHealth HealthFor(string team) =>
        AppHealth.Of(new ClusterSnapshot(_items, Now).Filter(permission => permission.Namespace == team), "ns", "shop");
}
