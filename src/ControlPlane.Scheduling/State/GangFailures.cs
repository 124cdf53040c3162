using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Scheduling.State;

/// <summary>Stops a gang with <c>disruptionMode: all</c> that has lost a member, and restarts it as a whole.</summary>
internal sealed class GangFailures(ClusterState state)
{
    // The groups that have lost a pod since the last Refresh, and whether one failed or was evicted. A pod that is only
    // deleted can be a scale-down, which is harmless while enough members remain.
    private readonly Dictionary<Gang, bool> _losses = [];

    /// <summary>The members that are marked as victims, and have yet to be deleted.</summary>
    public List<ScheduledPod> ToStop { get; } = [];

    /// <summary>Returns and clears <see cref="ToStop"/>, without the pods that are gone.</summary>
    public List<ScheduledPod> DequeueStopped()
    {
        var pods = ToStop.FindAll(pod => pod.Phase != SchedulingPhase.Untracked);
        ToStop.Clear();
        return pods;
    }

    /// <summary>Observes a change to a pod, before the state applies it.</summary>
    /// <param name="known">The pod as it was, or null.</param>
    public void Observe(ScheduledPod? known, Pod pod, bool isGone)
    {
        if (!pod.IsBound || (pod.IsAlive && !isGone) || state.Gangs.Find(pod) is not { } gang) return;
        if (HasCompleted(pod))
        {
            gang.OnPodSucceeded(pod.Metadata.Uid);
            return;
        }

        var hasFailed = known is { IsTerminating: false }
            && (pod.Status.Phase == PodPhase.Failed || pod.Status.Conditions.IsTrue("DisruptionTarget"));
        _losses[gang] = hasFailed || _losses.GetValueOrDefault(gang);
    }

    /// <summary>Finds the gangs that lost a member under the previous leader.</summary>
    public void Restore()
    {
        // Without a pending replacement, a missing member may have succeeded and been deleted since.
        foreach (var gang in state.Gangs.All.Where(gang => gang.First is not null || !gang.IsRunning))
        {
            _losses.TryAdd(gang, false);
        }

        Refresh();
    }

    /// <summary>Handles the losses. Call it before the next round, which would replace a member alone.</summary>
    public void Refresh()
    {
        foreach (var (gang, hasFailed) in _losses)
        {
            if (gang.DisruptedWith is not { } whole) continue;
            var path = gang.SelfAndAncestors.TakeWhile(part => part != whole.Parent);
            if (hasFailed || path.Any(part => part.IsPartial)) Stop(whole);
            foreach (var part in whole.SelfAndDescendants)
            {
                if (!part.IsRunning && part.Restart()) ReleaseNominationsOf(part);
            }
        }

        _losses.Clear();
    }

    // A pod that exits with 0 on SIGTERM is replaced, unless its Job's finalizer is still there to count it.
    private static bool HasCompleted(Pod pod) => pod.Status.Phase == PodPhase.Succeeded && !GangStop.Includes(pod)
        && (!pod.Metadata.IsBeingDeleted || pod.Metadata.Finalizers is [_, ..]);

    private void Stop(Gang whole)
    {
        foreach (var pod in whole.Assigned.Where(pod => !pod.IsTerminating).Order(ScheduledPod.QueueOrder))
        {
            state.SetVictim(pod, true);
            ToStop.Add(pod);
        }
    }

    private void ReleaseNominationsOf(Gang gang)
    {
        foreach (var pod in state.InFlight(SchedulingPhase.Nominated))
        {
            if (pod.Gang?.SelfAndAncestors.Contains(gang) == true) state.Release(pod);
        }
    }
}
