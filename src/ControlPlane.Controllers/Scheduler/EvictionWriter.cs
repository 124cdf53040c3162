using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler.Status;
using ControlPlane.Placement.Preemption;
using ControlPlane.Scheduling;
using ControlPlane.Scheduling.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler;

/// <summary>Deletes the pods that a pass has chosen, and says why in their conditions and in events.</summary>
internal sealed class EvictionWriter(ControllerContext context, UnschedulableReporter reports)
{
    private const int ConditionalDeletionsMax = 3;

    private enum Deletion
    {
        Accepted,

        /// <summary>The pod is gone or has finished, which the watch will report.</summary>
        Needless,

        /// <summary>The pod was replaced, or no longer has the given version.</summary>
        Conflict,

        Rejected,
    }

    /// <summary>Cuts grace periods, deletes victims and writes nominations.</summary>
    public async Task PreemptAsync(ClusterState state, Decisions decisions, CancellationToken cancellationToken)
    {
        await CapGracePeriodsAsync(decisions, cancellationToken);
        var isDone = true;
        foreach (var eviction in decisions.Preemptions)
        {
            foreach (var victim in eviction.Victims)
            {
                isDone &= await EvictAsync(state, victim, Claimant.Of(eviction.Pod), cancellationToken);
            }

            await reports.ReportAsync(eviction.Pod, eviction.Reason, eviction.Pod.NodeName, cancellationToken);
        }

        foreach (var (task, victims) in decisions.TaskPreemptions)
        {
            foreach (var victim in victims)
            {
                isDone &= await EvictAsync(state, victim, Claimant.Of(state, task), cancellationToken);
            }
        }

        // An immediate retry would be rejected again.
        if (!isDone) await Task.Delay(WriteRetry.Interval, context.Time, cancellationToken);
    }

    /// <summary>Deletes the rest of the gangs that have lost a member. The next pass retries rejections.</summary>
    public async Task StopGangsAsync(ClusterState state, List<ScheduledPod> pods, CancellationToken cancellationToken)
    {
        List<(string Type, string Reason)> conditions =
            [("DisruptionTarget", GangStop.MemberLost), (GangStop.Condition, GangStop.MemberLost)];
        foreach (var pod in pods)
        {
            var message = $"{pod.Gang!.DisruptedWith ?? pod.Gang} has lost a member, and its disruptionMode is all";
            if (await MarkAsync(pod, conditions, message, cancellationToken) is null) continue;
            var deletion = await DeleteAsync(pod, graceSeconds: null, version: null, cancellationToken);
            if (deletion == Deletion.Rejected) state.GangFailures.ToStop.Add(pod);
            else Record(pod, message, "GangStopped");
        }
    }

    /// <summary>Sets the conditions that say why a pod is about to be deleted.</summary>
    /// <returns>The latest known state of the pod, or null if it is gone, which the watch will report.</returns>
    private async Task<ResourceObject?> MarkAsync(ScheduledPod pod, List<(string Type, string Reason)> conditions,
        string message, CancellationToken cancellationToken)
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
            return await context.Client.PatchAsync(pod.Pod.Key, "status", PatchKind.StrategicMerge,
                PlanExecutor.Encode(patch), new(FieldManager: ClusterState.SchedulerName), cancellationToken);
        }
        catch (ApiException rejection)
        {
            if (rejection.IsNotFound) return null;

            // It is deleted anyway, or a pod that is too large for the condition could never be preempted.
            context.Logger.Rejected(
                ClusterState.SchedulerName, $"the condition of {pod.Pod.Key}", rejection.Status.Message);
            return pod.Pod;
        }
    }

    private async Task CapGracePeriodsAsync(Decisions decisions, CancellationToken cancellationToken)
    {
        foreach (var (pod, seconds, cause) in decisions.Overdue)
        {
            if (await DeleteAsync(pod, seconds, version: null, cancellationToken) == Deletion.Rejected) continue;
            pod.CutGraceSeconds = seconds;
            var reason = seconds == GraceCap.Seconds ? "Preempted" : "Killing";
            Record(pod, $"Grace period cut to {seconds} s: {cause}", reason);
        }
    }

    /// <returns>False if the server rejected the deletion and the victim keeps running.</returns>
    private async Task<bool> EvictAsync(
        ClusterState state, ScheduledPod victim, Claimant claimant, CancellationToken cancellationToken)
    {
        var purpose = victim.Queue == claimant.Queue
            ? "a higher priority pod" : $"a {claimant.Kind} of queue \"{claimant.Queue.Name}\"";
        var message = $"default-scheduler: preempting to accommodate {purpose}";
        List<(string Type, string Reason)> conditions = [("DisruptionTarget", PodPreemption.Reason)];
        if (victim.Queue != claimant.Queue)
        {
            conditions.Add((Reclaiming.ReclaimedCondition, PodPreemption.Reason));
        }

        var stopsGang = victim.Gang?.DisruptedWith is not null;
        if (stopsGang)
        {
            conditions.Add((GangStop.Condition, victim.IsCompanion ? GangStop.MemberLost : PodPreemption.Reason));
        }

        if (await MarkAsync(victim, conditions, message, cancellationToken) is not { } marked) return true;

        // A whole gang runs again, including a member that has just finished.
        var graceSeconds = GraceCap.For(victim, claimant);
        var deletion = stopsGang
            ? await DeleteAsync(victim, graceSeconds, version: null, cancellationToken)
            : await DeleteUnlessFinishedAsync(victim, marked, graceSeconds, cancellationToken);
        if (deletion == Deletion.Needless) return true;
        if (deletion == Deletion.Rejected)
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

    // A Job takes the success of a deleted victim for its response to SIGTERM, and would run the work again.
    private async Task<Deletion> DeleteUnlessFinishedAsync(
        ScheduledPod pod, ResourceObject? latest, long? graceSeconds, CancellationToken cancellationToken)
    {
        for (var attempt = 0; attempt < ConditionalDeletionsMax; attempt++)
        {
            if (latest is null || latest.Uid != pod.Pod.Uid || latest.As<Pod>().IsFinished) return Deletion.Needless;
            var deletion = await DeleteAsync(pod, graceSeconds, latest.ResourceVersion, cancellationToken);
            if (deletion != Deletion.Conflict) return deletion;
            try
            {
                latest = await context.Client.FindAsync(pod.Pod.Key, cancellationToken);
            }
            catch (ApiException rejection)
            {
                return LogRejection(pod, rejection);
            }
        }

        // Otherwise, a pod that keeps changing could never be preempted.
        return await DeleteAsync(pod, graceSeconds, version: null, cancellationToken);
    }

    /// <param name="graceSeconds">Null for the pod's own grace period.</param>
    /// <param name="version">The resource version that the pod must have, or null for any.</param>
    private async Task<Deletion> DeleteAsync(
        ScheduledPod pod, long? graceSeconds, long? version, CancellationToken cancellationToken)
    {
        try
        {
            var query = new DeleteQuery(GracePeriodSeconds: graceSeconds, Uid: pod.Pod.Uid, ResourceVersion: version);
            await context.Client.DeleteAsync(pod.Pod.Key, query, cancellationToken);
            return Deletion.Accepted;
        }
        catch (ApiException changed) when (changed.IsNotFound || changed.IsConflict)
        {
            return changed.IsNotFound ? Deletion.Needless : Deletion.Conflict;
        }
        catch (ApiException full) when (full.Status.Code == 413 && graceSeconds != 0)
        {
            // The pod is at the size limit, so it cannot be marked as terminating.
            return await DeleteAsync(pod, 0, version, cancellationToken);
        }
        catch (ApiException rejection)
        {
            return LogRejection(pod, rejection);
        }
    }

    private Deletion LogRejection(ScheduledPod pod, ApiException rejection)
    {
        context.Logger.Rejected(ClusterState.SchedulerName, $"the deletion of {pod.Pod.Key}", rejection.Status.Message);
        return Deletion.Rejected;
    }

    private void Record(ScheduledPod victim, string message, string reason = "Preempted") =>
        context.Events.Record(ClusterState.SchedulerName, new PlanStep.Event(
            victim.Pod.Key, victim.Pod.Uid, victim.Pod.ResourceVersion.ToString(), "Normal", reason, message));
}
