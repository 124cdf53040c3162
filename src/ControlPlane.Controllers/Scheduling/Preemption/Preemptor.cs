using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Controllers.Scheduling.Status;
using ControlPlane.Scheduler.Preemption;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>
/// Preempts pods for those that do not fit. <see cref="VictimSelector"/> chooses the victims, and this class deletes
/// them.
/// </summary>
internal sealed class Preemptor(ControllerContext context, UnschedulableReporter reports)
{
    // Limits victim searches to a tenth of the wall time, unless a pass is very slow.
    private const int PauseFactor = 9;

    private const string PreemptionReason = "PreemptionByScheduler";

    // A slow pass must not make the next pod wait for seconds.
    private static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(500);

    // A pass visits every pending pod. Without a change, it can only find that a timeout has expired.
    private static readonly TimeSpan LargeBacklogInterval = TimeSpan.FromSeconds(10);

    private readonly VictimSelector _selector = new(context.Time);
    private readonly CapacityReservation _reservation = new(context.Time);
    private long _pausedAt;
    private TimeSpan _pause;

    // The versions before the last pass, if that pass was complete and changed nothing.
    private (long State, object Search)? _settledAt;

    /// <summary>If the last call came during a pause, how long that still lasted. Otherwise null.</summary>
    public TimeSpan? PostponedFor { get; private set; }

    /// <inheritdoc cref="CapacityReservation.Restore"/>
    public void RestoreReservation(ClusterState state) => _reservation.Restore(state);

    /// <summary>Chooses nodes for the pods that may preempt, and deletes their victims.</summary>
    /// <returns>Whether any nomination or reservation changed, or some pods have yet to be tried.</returns>
    public async Task<bool> PreemptAsync(ClusterState state, CancellationToken cancellationToken)
    {
        PostponedFor = null;
        await CapGracePeriodsAsync(state, cancellationToken);
        if (!state.Waiting.Any() && !state.Demanding.Any() && state.Reserving.Count == 0) return false;
        var paused = context.Time.GetElapsedTime(_pausedAt);
        var versions = (state.Version, state.SearchVersion);
        var isSettled = versions.Equals(_settledAt) && paused < LargeBacklogInterval;
        if (isSettled && state.WaitingCount > ReportLine.SmallBacklogMax) return false;
        if (paused < _pause)
        {
            PostponedFor = _pause - paused;
            return false;
        }

        var start = context.Time.GetTimestamp();
        var evictions = _selector.Choose(state);
        var tasks = _selector.ChooseForFrameworks(state);
        evictions.AddRange(_selector.ChooseRevocable(state));
        var isChanged = tasks.Count + evictions.Count > 0 || _reservation.Update(state);
        _settledAt = isChanged || _selector.HasMore ? null : versions;
        _pausedAt = context.Time.GetTimestamp();
        _pause = context.Time.GetElapsedTime(start, _pausedAt) * PauseFactor;
        if (_pause > PauseMax) _pause = PauseMax;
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
        return isChanged || _selector.HasMore;
    }

    /// <summary>Deletes the rest of the gangs that have lost a member. The next call retries rejections.</summary>
    public async Task StopGangsAsync(ClusterState state, CancellationToken cancellationToken)
    {
        List<(string Type, string Reason)> conditions =
            [("DisruptionTarget", GangStop.MemberLost), (GangStop.Condition, GangStop.MemberLost)];
        var pods = state.GangFailures.ToStop.FindAll(pod => pod.Phase != SchedulingPhase.Untracked);
        state.GangFailures.ToStop.Clear();
        foreach (var pod in pods)
        {
            var message = $"{pod.Gang!.DisruptedWith ?? pod.Gang} has lost a member, and its disruptionMode is all";
            if (!await MarkAsync(pod, conditions, message, cancellationToken)) continue;
            if (await DeleteAsync(pod, null, cancellationToken)) Record(pod, message, "GangStopped");
            else state.GangFailures.ToStop.Add(pod);
        }
    }

    /// <summary>Sets the conditions that say why a pod is about to be deleted.</summary>
    /// <returns>False if the pod is gone, which the watch will report.</returns>
    private async Task<bool> MarkAsync(ScheduledPod pod, List<(string Type, string Reason)> conditions, string message,
        CancellationToken cancellationToken)
    {
        var items = conditions.Select(condition => new JsonObject
        {
            ["type"] = condition.Type,
            ["status"] = "True",
            ["reason"] = condition.Reason,
            ["message"] = message,
            ["lastTransitionTime"] = Timestamps.Format(context.Time.GetUtcNow()),
        });
        var patch = new JsonObject { ["status"] = new JsonObject { ["conditions"] = new JsonArray([.. items]) } };
        try
        {
            await context.Client.PatchAsync(pod.Pod.Key, "status", PatchKind.StrategicMerge,
                PlanExecutor.Encode(patch), new(FieldManager: ClusterState.SchedulerName), cancellationToken);
        }
        catch (ApiException rejection)
        {
            if (rejection.IsNotFound) return false;

            // It is deleted anyway, or a pod that is too large for the condition could never be preempted.
            context.Logger.Rejected(
                ClusterState.SchedulerName, $"the condition of {pod.Pod.Key}", rejection.Status.Message);
        }

        return true;
    }

    private async Task CapGracePeriodsAsync(ClusterState state, CancellationToken cancellationToken)
    {
        foreach (var (borrower, claimant) in GraceCap.Overdue(state))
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
        var purpose = victim.Queue == claimant.Queue
            ? "a higher priority pod" : $"a {claimant.Kind} of queue \"{claimant.Queue.Name}\"";
        var message = $"default-scheduler: preempting to accommodate {purpose}";
        List<(string Type, string Reason)> conditions = [("DisruptionTarget", PreemptionReason)];
        if (state.Features.MarksReclaimed && victim.Queue != claimant.Queue)
        {
            conditions.Add((Reclaiming.ReclaimedCondition, PreemptionReason));
        }

        if (state.Features.KeepsGangsWhole && victim.Gang?.DisruptedWith is not null)
        {
            conditions.Add((GangStop.Condition, victim.IsCompanion ? GangStop.MemberLost : PreemptionReason));
        }

        if (!await MarkAsync(victim, conditions, message, cancellationToken)) return true;
        if (!await DeleteAsync(victim, GraceCap.For(victim, claimant), cancellationToken))
        {
            state.SetVictim(victim, false);
            return false;
        }

        state.History.CountPreemption(victim.Queue.Name);
        var cause = victim.Class.IsRevocable
            ? $": it runs on revocable capacity, and {purpose} takes precedence" : CauseOf(victim, claimant);
        Record(victim, $"Preempted by {claimant.Kind} {claimant.Id} on node {claimant.NodeName}{cause}");
        return true;
    }

    private static string CauseOf(ScheduledPod victim, Claimant claimant)
    {
        var loser = $"queue \"{victim.Queue.Name}\"";
        var winner = $"queue \"{claimant.Queue.Name}\"";
        return victim.Ground switch
        {
            Ground.Critical => ": that pod is critical to the cluster",
            Ground.Guarantee => $": {winner} needs its guaranteed capacity",
            Ground.Tier => $": {winner} has a higher tier than {loser}",
            Ground.Share => $": {loser} uses more than its share, and {winner} less",
            _ => "",
        };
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

    private void Record(ScheduledPod victim, string message, string reason = "Preempted") =>
        context.Events.Record(ClusterState.SchedulerName, new PlanStep.Event(
            victim.Pod.Key, victim.Pod.Uid, victim.Pod.ResourceVersion.ToString(), "Normal", reason, message));
}
