using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Controllers.Scheduler.Status;

/// <summary>Reports why pods are pending, in their PodScheduled condition and in an event.</summary>
internal sealed class UnschedulableReporter(ControllerContext context)
{
    // Reasons change whenever a node fills up, so rate-limit the updates per pod.
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);
    private const int ReportsMax = 100;
    private const int ConcurrencyMax = 8;

    // A diagnosis scans all nodes. One call evaluates about this many, so that it does not delay the next round.
    private const int DiagnosedNodesMax = 100_000;
    private const int DiagnosesMax = 20_000;

    // Valid while the state has the search version _diagnosedAt.
    private readonly Dictionary<PodClass, FitDiagnosis> _explanations = [];
    private readonly ReportLine _line = new();
    private object? _diagnosedAt;

    /// <summary>Writes the reasons that have changed.</summary>
    /// <returns>Whether more remain to be written.</returns>
    public async Task<bool> WriteAsync(ClusterState state, CancellationToken cancellationToken)
    {
        var now = context.Time.GetUptime();
        if (!state.SearchVersion.Equals(_diagnosedAt) || _explanations.Count > DiagnosesMax) _explanations.Clear();
        _diagnosedAt = state.SearchVersion;
        var diagnosedCountMax = _explanations.Count + 1 + (DiagnosedNodesMax / (state.Nodes.RowCount + 1));
        var hasMore = false;
        var due = new List<(ScheduledPod Pod, PendingReason Reason)>();
        var obstacles = new ObstacleMessages(state);
        var fronts = new BacklogFronts(state);
        var pending = _line.Next(state, now, pod => IsDue(state, pod, now) || HasLostNomination(pod));
        foreach (var pod in pending.Concat(ReservationReport.HoldersToExplain(state)))
        {
            if (due.Count == ReportsMax) break;
            // Its namespace is not in the cache yet.
            if (pod.Queue.Name.Length == 0) continue;
            var hasLostNomination = HasLostNomination(pod);
            if (!hasLostNomination && !IsDue(state, pod, now)) continue;
            if (_explanations.Count >= diagnosedCountMax && !_explanations.ContainsKey(pod.Class))
            {
                hasMore = true;
                if (_line.HasMore) break;
                continue;
            }

            var isBehind = fronts.IsBehind(pod);
            var reason = PendingReason.Of(state, pod, _explanations, isBehind ? null : obstacles);
            if (isBehind) reason = reason with { Text = $"{reason.Text} {BacklogFronts.Note}" };
            var isNew = IsNew(pod, reason, isBehind) || (!isBehind && pod.ReportedCause != reason.Cause);
            pod.Reported = reason.Text;
            pod.ReportedAt = now;
            pod.ReportedVersion = state.Version;
            pod.IsReportProvisional = state.Searches.AwaitsSearch(pod);
            if (isNew || hasLostNomination) due.Add((pod, reason));
        }

        var parallel = new ParallelOptions
        {
            MaxDegreeOfParallelism = ConcurrencyMax,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForEachAsync(due, parallel, async (report, stop) =>
        {
            await ReportAsync(report.Pod, report.Reason, null, stop);
        });
        return hasMore || _line.HasMore || due.Count == ReportsMax;
    }

    private static bool IsDue(ClusterState state, ScheduledPod pod, TimeSpan now)
    {
        if (pod.Reported is null) return true;
        var isCompleted = pod.ReportedCause == WaitCause.GangIncomplete
            && (pod.NodeName is null ? pod.Unit.IsReady : pod.IsPending);
        var isStale = now - pod.ReportedAt >= Interval && pod.ReportedVersion != state.Version;
        return (isStale || isCompleted || pod.IsReportProvisional) && !state.Searches.AwaitsSearch(pod);
    }

    private static bool IsNew(ScheduledPod pod, PendingReason reason, bool isBehind)
    {
        if (pod.Reported?.Contains(BacklogFronts.Note, StringComparison.Ordinal) == true) return !isBehind;
        if (pod.ReportedAt != default) return pod.Reported != reason.Text;
        // A message written by a previous leader includes the advice, so compare by prefix.
        return pod.Reported?.StartsWith(reason.Text, StringComparison.Ordinal) != true;
    }

    private static bool HasLostNomination(ScheduledPod pod) => pod.IsPending
        && pod.NominationClearedAt != pod.Pod.ResourceVersion
        && !string.IsNullOrEmpty(pod.Pod.As<Pod>().Status.NominatedNodeName);

    /// <summary>Reports why one pod is pending.</summary>
    /// <param name="nominatedNode">The node on which it is preempting pods, or null.</param>
    public async Task ReportAsync(
        ScheduledPod pod, PendingReason reason, string? nominatedNode, CancellationToken cancellationToken)
    {
        var message = reason.ToString();
        pod.ReportedCause = reason.Cause;

        // The events of a large backlog would double its writes, and displace those of other teams.
        if (nominatedNode is not null || pod.Queue.Classes.GetValueOrDefault(pod.Class) <= ReportLine.SmallBacklogMax)
        {
            var version = pod.Pod.ResourceVersion.ToString();
            context.Events.Record(ClusterState.SchedulerName,
                new PlanStep.Event(pod.Pod.Key, pod.Pod.Uid, version, "Warning", "FailedScheduling", message));
        }

        var condition = new JsonObject
        {
            ["type"] = "PodScheduled",
            ["status"] = "False",
            ["reason"] = "Unschedulable",
            ["message"] = message,
        };
        if (pod.Pod.As<Pod>().Status.Conditions.Find("PodScheduled") is not { Status: "False" })
        {
            condition["lastTransitionTime"] = Timestamps.Format(context.Time.GetUtcNow());
        }

        var conditions = new JsonArray(condition, ConditionOf(pod, reason.Cause));
        var status = new JsonObject { ["conditions"] = conditions };
        if (nominatedNode is not null) status["nominatedNodeName"] = nominatedNode;
        else if (HasLostNomination(pod))
        {
            status["nominatedNodeName"] = null;
            pod.NominationClearedAt = pod.Pod.ResourceVersion;
        }

        var patch = new JsonObject { ["status"] = status };
        try
        {
            await context.Client.PatchAsync(
                pod.Pod.Key, "status", PatchKind.StrategicMerge, PlanExecutor.Encode(patch),
                new(FieldManager: ClusterState.SchedulerName), cancellationToken);
        }
        catch (ApiException rejection)
        {
            // The pod was probably deleted. Otherwise the write is retried when the reason changes.
            if (rejection.IsNotFound) return;
            context.Logger.Rejected(
                ClusterState.SchedulerName, $"the condition of {pod.Pod.Key}", rejection.Status.Message);
        }
    }

    private JsonObject ConditionOf(ScheduledPod pod, WaitCause cause)
    {
        var condition = new JsonObject { ["type"] = WaitCauses.Condition, ["status"] = "True" };
        condition["reason"] = cause.ToString();
        if (WaitCauses.Of(pod.Pod.As<Pod>()) is null)
        {
            condition["lastTransitionTime"] = Timestamps.Format(context.Time.GetUtcNow());
        }

        return condition;
    }
}
