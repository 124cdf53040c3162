using System.Text.Json;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.HorizontalPodAutoscalers;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Controllers.HorizontalPodAutoscalers;

public sealed class PodMetricsSnapshotTests
{
    [Theory]
    [InlineData(null, 150, 300)]
    [InlineData("proxy", 100, 200)]
    public void A_sidecar_counts_with_its_usage_and_its_request(string? container, long usedMilli, long requestedMilli)
    {
        var pod = TestPipeline.Parse("""
            metadata: {name: p}, spec: {containers: [{name: app, resources: {requests: {cpu: 100m}}}], initContainers:
              [{name: setup}, {name: proxy, restartPolicy: Always, resources: {requests: {cpu: 200m}}}]}
            """).Deserialize(Pod.TypeInfo)!;
        var metrics = PodMetricsSnapshot.From([TestPipeline.Parse(
            "metadata: {name: p}, containers: [{name: app, usage: {cpu: 50m}}, {name: proxy, usage: {cpu: 100m}}]")]);

        var measured = Assert.Single(metrics.Measure([pod], new("cpu", container,
            new MetricTarget("Utilization", 50)), default));
        Assert.Equal((usedMilli, requestedMilli), (measured.UsedMilli!.Value, measured.RequestedMilli));
    }
}
