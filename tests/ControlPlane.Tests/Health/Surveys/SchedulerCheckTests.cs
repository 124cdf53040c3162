using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Health.Surveys;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class SchedulerCheckTests
{
    [Fact]
    public async Task The_pods_of_another_scheduler_are_one_warning_for_each_namespace()
    {
        var api = new TestApi();
        foreach (var (name, scheduler) in new[] { ("a", "default-scheduler"), ("b", "hub"), ("c", "hub") })
        {
            api.Create(Pod.Resource, TestPipeline.Parse($"metadata: {{name: {name}, namespace: ns}}, "
                + $"spec: {{schedulerName: {scheduler}, containers: [{{name: c, image: i}}]}}"));
        }

        var finding = Assert.Single(await SchedulerCheck.RunAsync(api, default));

        Assert.StartsWith("pod ns/b uses the scheduler hub, like 1 more there,", finding.Problem);
        Assert.False(finding.IsError);
    }
}
