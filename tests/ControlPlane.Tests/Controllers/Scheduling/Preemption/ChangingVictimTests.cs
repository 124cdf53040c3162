using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>A victim changes after the scheduler has chosen it.</summary>
public sealed class ChangingVictimTests : IDisposable
{
    private static readonly App Batch = new("batch", "team", Cpu: 8) { More = "'restartPolicy':'Never'" };
    private static readonly App Urgent = new("urgent", "team", Cpu: 8) { PriorityClass = "high" };
    private static readonly ResourceKey Victim = new(Pod.Resource, "team", "batch-001");

    private readonly SteppedCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("patch status of")]
    [InlineData("delete")]
    public async Task One_that_finishes_is_not_deleted(string nextVerb)
    {
        await PreemptAsync(nextVerb,
            () => _cluster.Api.Patch(Victim, Given.Parse("{'status':{'phase':'Succeeded'}}"), "status"));

        var victim = _cluster.Api.Find(Victim)?.As<Pod>();
        Assert.True(victim is { Status.Phase: PodPhase.Succeeded, Metadata.IsBeingDeleted: false });
        await _cluster.StepAsync();
        Assert.Single(_cluster.Running("urgent"));
    }

    [Fact]
    public async Task One_that_changes_before_every_deletion_is_still_deleted()
    {
        var count = 0;
        await PreemptAsync("delete",
            () => _cluster.Api.Patch(Victim, Given.Parse($"{{'metadata':{{'annotations':{{'n':'{count++}'}}}}}}")));

        Assert.Equal(Victim.Name, Assert.Single(_cluster.Terminating).Metadata.Name);
    }

    private async Task PreemptAsync(string nextVerb, Action change)
    {
        _cluster.AddNode("n1");
        _cluster.AddQueue("team");
        _cluster.Add(Batch, node: "n1");
        await _cluster.StepAsync();
        _cluster.Api.Reject = (verb, key) =>
        {
            if (verb == nextVerb && key == Victim) change();
            return null;
        };
        _cluster.Add(Urgent);
        await _cluster.StepAsync();
    }
}
