using ControlPlane.Api.Kinds.Ingresses;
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
