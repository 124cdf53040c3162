using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduling.Status;
using ControlPlane.Scheduler.Preemption;
using ControlPlane.Scheduling;
using ControlPlane.Scheduling.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>Deletes the pods that a pass has chosen, and says why in their conditions and in events.</summary>
internal sealed class EvictionWriter(ControllerContext context, UnschedulableReporter reports)
{
    private const string PreemptionReason = "PreemptionByScheduler";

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

            await reports.ReportAsync(state, eviction.Pod, eviction.Reason, eviction.Pod.NodeName, cancellationToken);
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

    private async Task CapGracePeriodsAsync(Decisions decisions, CancellationToken cancellationToken)
    {
        foreach (var (pod, seconds, cause) in decisions.Overdue)
        {
            if (!await DeleteAsync(pod, seconds, cancellationToken)) continue;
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
