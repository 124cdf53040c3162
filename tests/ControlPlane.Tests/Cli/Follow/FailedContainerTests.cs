using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Tests.Agent.Runtimes;

namespace ControlPlane.Tests.Cli.Follow;

public sealed class FailedContainerTests
{
    [Fact]
    public void The_failure_of_an_index_that_never_succeeded_is_chosen()
    {
        var failed = FailedContainer.Among([PodOf(0, day: 3, 0), PodOf(0, day: 2, 1), PodOf(1, day: 1, 3)]);
        Assert.Equal(("p-1-1", "main"), (failed?.Pod.Metadata.Name, failed?.Container));
        Assert.Null(FailedContainer.Among([PodOf(0, day: 1, 0)]));
    }

    private static Pod PodOf(int index, int day, int exitCode) => RuntimeNode.Parse($$"""
        metadata:
          name: p-{{index}}-{{day}}
          creationTimestamp: '2026-01-0{{day}}T00:00:00Z'
          annotations: {batch.kubernetes.io/job-completion-index: '{{index}}'}
        status:
          phase: {{(exitCode == 0 ? "Succeeded" : "Failed")}}
          containerStatuses:
          - {name: helper, state: {terminated: {exitCode: 0} } }
          - {name: main, state: {terminated: {exitCode: {{exitCode}} } } }
        """).Deserialize(Pod.TypeInfo)!;
}
