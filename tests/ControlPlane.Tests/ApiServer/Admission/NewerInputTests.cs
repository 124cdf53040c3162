using ControlPlane.Api.Kinds;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.ApiServer.Admission;

/// <summary>Inputs that Kubernetes accepts only after 1.34.</summary>
public sealed class NewerInputTests
{
    private const string Autoscaler =
        "minReplicas: 0, maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: d}";

    private const string External =
        ", metrics: [{type: External, external: {metric: {name: m}, target: {type: Value, value: 1}}}]";

    private readonly TestApi _api = new();

    [Theory]
    [InlineData("Always", "containers", "Always", null)]
    [InlineData("Always", "containers", "Never", "is restarted whenever it exits")]
    [InlineData("Never", "containers", "OnFailure", "is never restarted")]
    [InlineData("Never", "initContainers", "Always", null)]
    [InlineData("Always", "initContainers", "OnFailure", null)]
    [InlineData("Always", "initContainers", "Never", "is restarted whenever it fails, and only then")]
    public async Task A_container_is_warned_of_another_restart_behavior(
        string ofPod, string list, string asked, string? behavior)
    {
        var other = list == "containers" ? "initContainers" : "containers";
        var warnings = await WarningsOfAsync("Pod", $"restartPolicy: {ofPod}, {other}: [{{name: a, image: i}}], "
            + $"{list}: [{{name: b, image: i, restartPolicy: {asked}}}]");
        var found = warnings.FindAll(warning => warning.StartsWith($"spec.{list}[0].restartPolicy"));
        if (behavior is null) Assert.Empty(found);
        else Assert.EndsWith(behavior, Assert.Single(found));
    }

    [Theory]
    [InlineData("Service", "ports: [{port: 80}]")]
    [InlineData("Ingress", "ingressClassName: x, defaultBackend: {service: {name: 2048-game, port: {number: 80}}}")]
    public async Task A_Services_name_may_start_with_a_digit(string kind, string spec) =>
        Assert.DoesNotContain(await WarningsOfAsync(kind, spec), warning => warning.Contains("2048"));

    [Fact]
    public async Task An_autoscaler_down_to_zero_needs_a_metric_without_pods_and_draws_a_warning()
    {
        const string Kind = "HorizontalPodAutoscaler";
        var rejection = await Assert.ThrowsAsync<ApiException>(() => WarningsOfAsync(Kind, Autoscaler));
        Assert.Contains("or 0 with an Object or External metric", rejection.Message);
        Assert.Contains(await WarningsOfAsync(Kind, Autoscaler + External), one => one.Contains("0 is treated as 1"));
    }

    private Task<List<string>> WarningsOfAsync(string kind, string spec)
    {
        var resource = KindTable.Served.All.Where(one => one.Kind.Kind == kind).MaxBy(one => one.Kind.Version)!;
        return _api.WarningsOfAsync(resource, TestPipeline.Parse($"metadata: {{name: 2048-game}}, spec: {{{spec}}}"));
    }
}
