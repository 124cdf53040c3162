using System.Collections.Immutable;
using System.Globalization;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class JobPodCountsTests
{
    [Fact]
    public void A_pod_released_before_it_finished_does_not_complete_its_index()
    {
        var job = new Job { Spec = new() { CompletionMode = "Indexed", Completions = 2 } };

        // The first pod was counted as failed while terminating and then succeeded. Its replacement is running.
        var counts = JobPodCounts.Of(job, [Succeeded(0, isTracked: false), Succeeded(1, isTracked: true)], true);

        Assert.False(counts.Completed.Contains(0));
        Assert.True(counts.Completed.Contains(1));
        Assert.Equal(1, counts.CountedSucceeded);
    }

    private static Pod Succeeded(int index, bool isTracked) => new()
    {
        Metadata = new()
        {
            Name = $"pi-{index}-x7k2m",
            Annotations = ImmutableDictionary<string, string>.Empty.Add(
                "batch.kubernetes.io/job-completion-index", index.ToString(CultureInfo.InvariantCulture)),
            Finalizers = isTracked ? ["batch.kubernetes.io/job-tracking"] : null,
        },
        Status = new() { Phase = "Succeeded" },
    };
}
