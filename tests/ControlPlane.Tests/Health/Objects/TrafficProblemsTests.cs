using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.ApiServer.Live;
using ControlPlane.Cli.Objects;
using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

public sealed class TrafficProblemsTests
{
    private const string OfShop = "labels: {controlplane.dev/app: shop}";

    private static readonly DateTimeOffset Now = new(2026, 1, 1, 1, 0, 0, TimeSpan.Zero);

    private readonly GivenItems _items = [];

    private ClusterSnapshot Cluster =>
        new ClusterSnapshot(_items, Now).Filter(permission => permission.Namespace == "ns");

    [Theory]
    [InlineData(40, 40, "degraded")]
    [InlineData(50, 10, "degraded")]
    [InlineData(51, 10, "healthy")]
    [InlineData(9, 9, "healthy")]
    public void An_app_is_slow_if_ten_visitors_and_a_fifth_give_up(int requests, int abandoned, string state)
    {
        Visit(_items.Add("Service", "ns/shop", "spec: {}", OfShop), requests, errors: 0, abandoned);
        var health = AppHealth.Of(Cluster, "ns", "shop");
        Assert.Equal(state, health.State);
        Assert.All(health.Problems, problem => Assert.Equal("is slow", problem.What));
    }

    [Theory]
    [InlineData(1, "has a high error rate", "kubectl -n ns logs service/shop")]
    [InlineData(0, "is stopped, but has visitors", "kubectl -n ns scale deployment/shop-web --replicas 1")]
    public void A_site_from_a_manifest_is_judged_too(int replicas, string what, string command)
    {
        Visit(AddSite(replicas, "labels: {}"), requests: 60, errors: 60);
        var problem = Assert.Single(Cluster.Problems);
        Assert.Equal(("shop", what, command), (problem.About.Name, problem.What, problem.Command));
    }

    [Theory]
    [InlineData(0, "", null)]
    [InlineData(30, "", "controlplane app scale web=1 -a shop -n ns")]
    [InlineData(30, $"{IngressPolicy.MaintenanceAnnotation}: later", null)]
    public void A_stopped_app_is_a_problem_while_it_has_visitors_and_no_maintenance_page(
        int visitors, string annotations, string? command)
    {
        Visit(AddSite(replicas: 0, OfShop), visitors, errors: visitors);
        _items.Add("Ingress", "ns/shop", "spec: {defaultBackend: {service: {name: shop}}}",
            $"annotations: {{{annotations}}}");
        var health = AppHealth.Of(Cluster, "ns", "shop");
        Assert.Equal(("stopped", command), (health.State, health.Problems.SingleOrDefault()?.Command));
    }

    [Theory]
    [InlineData(1, 60, 0)]
    [InlineData(0, 60, 0)]
    [InlineData(1, 0, 60)]
    public void Applying_a_fix_does_not_wait_until_past_requests_are_forgotten(int replicas, int errors, int abandoned)
    {
        Visit(AddSite(replicas, "labels: {}"), requests: 60, errors, abandoned);
        var symptom = Assert.Single(Cluster.Problems).What;
        var problem = new ReportedProblem("", ReportedProblem.Error, "ns", "", symptom, "", null, "", null, null, null);
        Assert.False(ApplyWaiter.IsWaitedFor(problem));
        Assert.True(ApplyWaiter.IsWaitedFor(problem with { Symptom = "has no endpoints" }));
    }

    private ResourceObject AddSite(int replicas, string labels)
    {
        var spec = $"spec: {{replicas: {replicas}, template: {{metadata: {{labels: {{run: web}}}}}}}}";
        var status = $"status: {{readyReplicas: {replicas}, updatedReplicas: {replicas}}}";
        _items.Add("Deployment", "ns/shop-web", $"{spec}, {status}", labels);
        return _items.Add("Service", "ns/shop", "spec: {selector: {run: web}}", labels);
    }

    private void Visit(ResourceObject service, int requests, int errors, int abandoned = 0)
    {
        var row = new long[ServiceTraffic.RowLength];
        row[ServiceTraffic.RequestsIndex] = requests;
        row[ServiceTraffic.ErrorsIndex] = errors;
        row[ServiceTraffic.AbandonedIndex] = abandoned;
        var report = ServiceTraffic.Format(Now, [KeyValuePair.Create(service.Uid, row)]).Replace("\n", "\\n");
        _items.Add("Lease", $"kube-system/{BuiltInIngress.Name}-a", "spec: {}",
            $"annotations: {{{ServiceTraffic.Annotation}: \"{report}\"}}");
    }
}
