using System.Text.Json.Nodes;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>Computes each Framework's share, and the reason why it gets no offers.</summary>
internal static class FrameworkStatuses
{
    /// <summary>Returns the status of each framework, by <c>namespace/name</c>.</summary>
    public static Dictionary<string, JsonObject> Of(ClusterState state)
    {
        var diagnoses = new Dictionary<PodClass, string>();
        return state.Frameworks.All.Where(one => one.View is not null).ToDictionary(one => $"{one.Name}", StatusOf);

        JsonObject StatusOf(ScheduledFramework framework)
        {
            var queue = state.Queues.Of(framework.Name.Namespace!);
            var (phase, message) = framework switch
            {
                { Backoff: { } reason } => ("BackOff", reason),
                { Offers.Count: > 0 } => ("Active", null),
                { NominatedCount: > 0 } => ("Waiting", "It gets an offer once the preempted pods have terminated."),
                { WantedCount: 0 } => ("Idle", null),
                _ => ("Waiting", ReasonOf(framework, queue)),
            };
            var status = new JsonObject
            {
                ["queue"] = queue.Name,
                ["state"] = phase,
                ["share"] = QueueStatuses.Percent(state.Queues.Tree.DominantShareOf(framework.Used)),
                ["offers"] = framework.Offers.Count,
                ["tasks"] = framework.TaskCount,
            };
            if (message is not null) status["message"] = message;
            return status;
        }

        string ReasonOf(ScheduledFramework framework, PodQueue queue)
        {
            var size = framework.Size;
            var missing = state.Queues.AwaitedBy(queue.Name) ?? queue.Name;
            if (queue.Node is not { } node) return $"Queue \"{missing}\" does not exist. Create it.";
            if (state.Queues.Tree.FindExceededLimit(node, size.Requests) is var (limited, resource))
            {
                return $"Queue \"{limited.Name}\" has reached its limit of {state.Nodes.ResourceName(resource)}.";
            }

            return framework.RefusedCount > 0
                ? $"It has declined {framework.RefusedCount} node(s), and no other has capacity. Change "
                    + "spec.reviveToken to have them offered again."
                : diagnoses.GetValueOrDefault(size) ?? (diagnoses[size] = $"{FitDiagnosis.Of(state.Nodes, size)}");
        }
    }
}
