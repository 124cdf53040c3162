using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class ExposureCheckTests
{
    [Theory]
    [InlineData("unprivileged-ports")]
    [InlineData("private-pods")]
    public void A_warning_names_a_feature_until_it_is_enabled_or_disabled(string feature)
    {
        bool NamesIt(Finding finding) => finding.Remedy.EndsWith($"enable {feature}", StringComparison.Ordinal);

        Assert.False(Assert.Single(ExposureCheck.OfPodNetwork(ClusterSettings.Absent), NamesIt).IsError);
        Assert.DoesNotContain(ExposureCheck.OfPodNetwork(With(feature, "true")), NamesIt);
        Assert.DoesNotContain(ExposureCheck.OfPodNetwork(With(feature, "false")), NamesIt);
    }

    [Fact]
    public void The_node_ports_of_the_built_in_load_balancer_are_listed()
    {
        var exposed = new ServiceSpec
        {
            Type = "LoadBalancer",
            Ports = [new() { Port = 6379, NodePort = 30_079 }],
            LoadBalancerSourceRanges = ["10.0.0.0/24"],
        };
        ServiceSpec[] specs =
        [
            exposed, exposed with { Type = "NodePort" }, exposed with { LoadBalancerClass = "example.com/other" },
            exposed with { Ports = [new() { Port = 6379 }] },
        ];
        var services =
            specs.Select(spec => new Service { Metadata = new() { Name = "redis", Namespace = "shop" }, Spec = spec });

        Assert.Equal(
            "service shop/redis is also open on all addresses of the nodes, at port 30079, whatever its source ranges",
            Assert.Single(ExposureCheck.OfServices(With("load-balancer", "true"), services)).Problem);
        Assert.Empty(ExposureCheck.OfServices(ClusterSettings.Absent, services));
    }

    private static ClusterSettings With(string feature, string value) =>
        new(new Dictionary<string, string> { [feature] = value });
}
