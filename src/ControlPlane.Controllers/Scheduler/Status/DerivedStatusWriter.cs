using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Status;

/// <summary>Writes the statuses of one kind that are derived from the scheduler's state.</summary>
/// <param name="statusesOf">Returns the statuses by name, or by <c>namespace/name</c>.</param>
internal sealed class DerivedStatusWriter(
    ControllerContext context, Informer objects, Func<ClusterState, Dictionary<string, JsonObject>> statusesOf)
{
    /// <summary>
    /// The minimum interval between updates. Each write is a Raft entry, and the status is only for display.
    /// </summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private long? _writtenAt;
    private long _writtenVersion;

    // One background writer at a time, so that a thousand queues do not delay scheduling.
    private Task<bool> _writing = Task.FromResult(true);

    /// <summary>A field that changes all the time, and is updated only together with others. Null if none.</summary>
    public string? PassiveField { get; init; }

    /// <summary>Starts writing the changed statuses, unless the last write was too recent.</summary>
    public void Write(ClusterState state, CancellationToken cancellationToken)
    {
        if (!_writing.IsCompleted || objects.Cache.Count == 0) return;
        if (_writing.Result && _writtenVersion == state.Version) return;
        if (_writtenAt is { } at && context.Time.GetElapsedTime(at) < Interval) return;
        _writtenAt = context.Time.GetTimestamp();
        _writtenVersion = state.Version;
        _writing = WriteAsync(statusesOf(state), cancellationToken);
    }

    /// <summary>Completes when no write is in progress.</summary>
    public Task WhenIdle() => _writing;

    // Modifies the stored status.
    private bool IsCurrent(JsonNode? stored, JsonObject status)
    {
        if (PassiveField is { } name && stored?[name] is not null && status[name] is { } value)
        {
            stored[name] = value.DeepClone();
        }

        return JsonNode.DeepEquals(status, stored);
    }

    /// <returns>Whether every status was written.</returns>
    private async Task<bool> WriteAsync(Dictionary<string, JsonObject> statuses, CancellationToken cancellationToken)
    {
        var isComplete = true;
        foreach (var item in objects.Cache.All())
        {
            if (!statuses.TryGetValue($"{new ObjectName(item.Namespace, item.Name)}", out var status)) continue;
            var document = item.ToDocument();
            if (IsCurrent(document["status"], status)) continue;
            document["status"] = status;
            try
            {
                await context.Client.UpdateAsync(item.Key, "status", PlanExecutor.Encode(document),
                    new(FieldManager: ClusterState.SchedulerName), cancellationToken);
            }
            catch (ApiException rejection)
            {
                // The object was modified or deleted. The next pass writes the current status.
                isComplete = false;
                if (rejection.Status.Reason is "NotFound" or "Conflict") continue;
                context.Logger.Rejected(
                    ClusterState.SchedulerName, $"the status of {item.Key}", rejection.Status.Message);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return false;
            }
        }

        return isComplete;
    }
}
