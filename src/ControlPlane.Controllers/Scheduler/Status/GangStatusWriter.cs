using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Status;

/// <summary>Sets the scheduled condition on each group once enough of its members have been scheduled.</summary>
internal sealed class GangStatusWriter(ControllerContext context)
{
    public async Task WriteAsync(ClusterState state, CancellationToken cancellationToken)
    {
        foreach (var gang in state.Gangs.All)
        {
            if (!gang.WasScheduled || gang.IsReported || gang.Group is not { } group) continue;
            gang.IsReported = true;
            var condition = new JsonObject
            {
                ["type"] = PodGroupStatus.InitiallyScheduledOf(group.Resource),
                ["status"] = "True",
                ["reason"] = "Scheduled",
                ["message"] = $"{gang.MinCount} {gang.Members} were scheduled together",
                ["lastTransitionTime"] = Timestamps.Format(context.Time.GetUtcNow()),
            };
            var status = new JsonObject { ["conditions"] = new JsonArray(condition) };
            try
            {
                await context.Client.MergePatchAsync(group.Key, new JsonObject { ["status"] = status },
                    cancellationToken, "status", new WriteQuery(ClusterState.SchedulerName));
            }
            catch (ApiException rejection)
            {
                // Retry in the next pass, unless the group was deleted.
                gang.IsReported = rejection.IsNotFound;
                if (rejection.IsNotFound) continue;
                context.Logger.Rejected(
                    ClusterState.SchedulerName, $"the status of {group.Key}", rejection.Status.Message);
            }
        }
    }
}
