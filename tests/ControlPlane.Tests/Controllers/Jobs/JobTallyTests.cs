using System.Collections.Immutable;
using System.Globalization;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class JobTallyTests
{
    [Fact]
    public void A_pod_that_was_let_go_before_it_ended_does_not_complete_its_index()
    {
        var job = new Job { Spec = new() { CompletionMode = "Indexed", Completions = 2 } };

        // The first pod was counted as failed while terminating and then succeeded. Its replacement is running.
        var tally = JobTally.Of(job, [Succeeded(0, isTracked: false), Succeeded(1, isTracked: true)], true);

        Assert.False(tally.Completed.Contains(0));
        Assert.True(tally.Completed.Contains(1));
        Assert.Equal(1, tally.CountedSucceeded);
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
