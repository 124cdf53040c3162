using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Patches;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Controllers.Scheduling.Status;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>
/// Preempts pods for those that do not fit. Victims are lower-priority pods of the same queue, and pods with which
/// other queues exceed their share.
/// </summary>
internal sealed class Preemptor(ControllerContext context, UnschedulableReporter reports)
{
    // Limits victim searches to a tenth of the wall time, regardless of the number of queues and pods.
    private const int PauseFactor = 9;

    private readonly VictimSelector _selector = new(context.Time);
    private readonly GangReservation _reservation = new(context.Time);
    private long _pausedAt;
    private TimeSpan _pause;

    /// <summary>Chooses nodes for the pods that may preempt, and deletes their victims.</summary>
    /// <returns>Whether any nomination or reservation changed.</returns>
    public async Task<bool> PreemptAsync(ClusterState state, CancellationToken cancellationToken)
    {
        await CapGracePeriodsAsync(state, cancellationToken);
        if (!state.Waiting.Any() && !state.Demanding.Any()) return false;
        if (context.Time.GetElapsedTime(_pausedAt) < _pause) return false;
        var start = context.Time.GetTimestamp();
        // Rescinding an offer loses no work, so offered capacity is taken before any pod is preempted.
        var (evictions, isChanged) = state.Offers.WhileLifted(() =>
        {
            var chosen = _selector.Choose(state);
            return (chosen, chosen.Count > 0
                || _reservation.Update(state, gang => _selector.TryPreemptFor(state, gang, chosen)));
        });
        foreach (var offer in state.InFlight(SchedulingPhase.Nominated)
            .SelectMany(pod => state.Offers.On(pod.NodeName!)).Where(state.Offers.IsOvercommitted))
        {
            state.Offers.End(offer, OfferEnd.Rescinded);
        }

        var tasks = _selector.ChooseForFrameworks(state);
        evictions.AddRange(_selector.ChooseRevocable(state));
        isChanged |= tasks.Count + evictions.Count > 0;
        _pausedAt = context.Time.GetTimestamp();
        _pause = context.Time.GetElapsedTime(start, _pausedAt) * PauseFactor;
        var isDone = true;
        foreach (var eviction in evictions)
        {
            foreach (var victim in eviction.Victims)
            {
                isDone &= await EvictAsync(state, victim, Claimant.Of(eviction.Pod), cancellationToken);
            }

            await reports.ReportAsync(eviction.Pod, eviction.Message, eviction.Pod.NodeName, cancellationToken);
        }

        foreach (var (task, victims) in tasks)
        {
            foreach (var victim in victims)
            {
                isDone &= await EvictAsync(state, victim, Claimant.Of(state, task), cancellationToken);
            }
        }

        // An immediate retry would be rejected again.
        if (!isDone) await Task.Delay(WriteRetry.Interval, context.Time, cancellationToken);
        return isChanged;
    }

    private async Task CapGracePeriodsAsync(ClusterState state, CancellationToken cancellationToken)
    {
        _selector.Starved.RemoveAll(pod => pod.Phase != SchedulingPhase.Waiting || pod.Queue.Node is null);
        foreach (var (borrower, claimant) in GraceCap.Overdue(state, _selector.Starved))
        {
            if (!await DeleteAsync(borrower, GraceCap.Seconds, cancellationToken)) continue;
            borrower.IsGraceCapped = true;
            Record(borrower, $"Grace period cut to {GraceCap.Seconds} s: " + (borrower.Class.IsRevocable
                ? "it runs on revocable capacity" : $"queue \"{claimant.Guarantee}\" needs its guaranteed capacity"));
        }
    }

    /// <returns>False if the server rejected the deletion and the victim keeps running.</returns>
    private async Task<bool> EvictAsync(
        ClusterState state, ScheduledPod victim, Claimant claimant, CancellationToken cancellationToken)
    {
        var (purpose, cause) = victim.Queue == claimant.Queue
            ? ("a higher priority pod", "")
            : ($"a {claimant.Kind} of queue \"{claimant.Queue.Name}\"",
                $": queue \"{victim.Queue.Name}\" uses more than its share, and queue \"{claimant.Queue.Name}\" less");
        if (victim.Class.IsRevocable) cause = $": it runs on revocable capacity, and {purpose} takes precedence";
        var condition = new JsonObject
        {
            ["type"] = "DisruptionTarget",
            ["status"] = "True",
            ["reason"] = "PreemptionByScheduler",
            ["message"] = $"default-scheduler: preempting to accommodate {purpose}",
            ["lastTransitionTime"] = Timestamps.Format(context.Time.GetUtcNow()),
        };
        var patch = new JsonObject { ["status"] = new JsonObject { ["conditions"] = new JsonArray(condition) } };
        try
        {
            await context.Client.PatchAsync(victim.Pod.Key, "status", PatchKind.StrategicMerge,
                PlanExecutor.Encode(patch), new(FieldManager: ClusterState.SchedulerName), cancellationToken);
        }
        catch (ApiException rejection)
        {
            // The pod was deleted, which the watch will report.
            if (rejection.IsNotFound) return true;
            // Otherwise delete it anyway, or a pod that is too large for the condition could never be preempted.
            context.Logger.Rejected(
                ClusterState.SchedulerName, $"the condition of {victim.Pod.Key}", rejection.Status.Message);
        }

        if (!await DeleteAsync(victim, GraceCap.For(victim, claimant), cancellationToken))
        {
            state.SetVictim(victim, false);
            return false;
        }

        Record(victim, $"Preempted by {claimant.Kind} {claimant.Id} on node {claimant.NodeName}{cause}");
        return true;
    }

    /// <param name="graceSeconds">Null for the pod's own grace period.</param>
    /// <returns>False if the server rejected the deletion.</returns>
    private async Task<bool> DeleteAsync(ScheduledPod pod, long? graceSeconds, CancellationToken cancellationToken)
    {
        try
        {
            await context.Client.DeleteAsync(
                pod.Pod.Key, new(GracePeriodSeconds: graceSeconds, Uid: pod.Pod.Uid), cancellationToken);
        }
        catch (ApiException gone) when (gone.IsNotFound || gone.IsConflict)
        {
            // The pod was deleted or replaced. The watch will report it.
        }
        catch (ApiException full) when (full.Status.Code == 413 && graceSeconds != 0)
        {
            // The pod is at the size limit, so it cannot be marked as terminating.
            return await DeleteAsync(pod, 0, cancellationToken);
        }
        catch (ApiException rejection)
        {
            context.Logger.Rejected(
                ClusterState.SchedulerName, $"the deletion of {pod.Pod.Key}", rejection.Status.Message);
            return false;
        }

        return true;
    }

    private void Record(ScheduledPod victim, string message) => context.Events.Record(ClusterState.SchedulerName,
        new PlanStep.Event(
            victim.Pod.Key, victim.Pod.Uid, victim.Pod.ResourceVersion.ToString(), "Normal", "Preempted", message));
}
