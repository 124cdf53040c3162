using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

public sealed class IngressProblemsTests
{
    [Theory]
    [InlineData("NoIngressClass", "", "is not served: cause")]
    [InlineData("NoIngressNodes", "", "is not served: cause")]
    [InlineData("NoIngressClass", "{ip: 10.0.0.1}", "")]
    [InlineData("WaitingForProxy", "", "")]
    public void An_Ingress_that_nothing_serves_is_a_problem(string reason, string address, string expected)
    {
        GivenItems items = [];
        var ingress = items.Add("Ingress", "ns/web", $"status: {{loadBalancer: {{ingress: [{address}]}}}}");
        items.Add("Event", "ns/e",
            $"type: Warning, reason: {reason}, message: cause, involvedObject: {{uid: {ingress.Uid}}}");
        var cluster = new ClusterSnapshot(items, new DateTimeOffset(2026, 1, 1, 0, 5, 0, TimeSpan.Zero));
        Assert.Equal(expected, string.Concat(cluster.Problems.Select(one => $"{one.What}: {one.Reason}")));
    }
}
