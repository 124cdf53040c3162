using System.Text.Json;
using ControlPlane.Agent.History;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Streams;

/// <summary>Serves <c>pods/log</c> for this agent's pods.</summary>
/// <param name="history">Null for simulated nodes.</param>
internal sealed class LogHandler(PodRunner runner, IContainerRuntime runtime, HistorySearch? history, TimeProvider time)
{
    // The polling interval for following a log, short enough to feel immediate.
    private static readonly TimeSpan FollowInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Streams the requested log output.</summary>
    /// <param name="send">Must consume the chunk before it completes, since the buffer is reused.</param>
    /// <returns>Null on success, or the reason why nothing was sent.</returns>
    public async Task<AgentRefusal?> ServeAsync(LogRequest request,
        Func<ReadOnlyMemory<byte>, CancellationToken, Task> send, CancellationToken cancellationToken)
    {
        if (request.History is { } json)
        {
            var search = JsonSerializer.Deserialize(json, HistoryJson.Default.HistoryRequest)!;
            return history is null ? null : await history.ServeAsync(search, send, cancellationToken);
        }

        if (runner.Find(request.PodUid) is not { State: { } state } actor)
        {
            return new(404, "NotFound",
                $"the logs of pod {request.Namespace}/{request.Pod} are no longer on node {request.NodeName}");
        }

        var index = actor.Pod.Spec.IndexOf(request.Container);
        if (index < 0 || index >= state.Containers.Length)
        {
            return new(400, "BadRequest", $"container {request.Container} is not valid for pod {request.Pod}");
        }

        var container = state.Containers[index];
        var latest = container.IsAlive ? container.StartCount - 1 : container.LastEnd?.Attempt;
        if (container.Phase == ContainerPhase.Starting) latest = container.LastEnd?.Attempt;
        if (latest is not { } attempt || request.Previous && attempt == 0)
        {
            return request.Previous
                ? new(400, "BadRequest",
                    $"previous terminated container \"{request.Container}\" in pod \"{request.Pod}\" not found")
                : new(400, "BadRequest", $"container \"{request.Container}\" in pod \"{request.Pod}\" is waiting "
                    + $"to start: {container.WaitingReason ?? "ContainerCreating"}");
        }

        if (request.Previous) attempt--;
        using var source = runtime.OpenLog(actor.Pod, request.Container, attempt);
        if (source is null)
        {
            // The container failed before it ran, so there is no log. The reason is in its status.
            return container.LastEnd is { StartedAt: null, Message: { } why } ? new(400, "BadRequest",
                $"container \"{request.Container}\" in pod \"{request.Pod}\" did not start: {why}") : null;
        }

        var since = request.SinceTime ?? (
            request.SinceSeconds is { } seconds
                ? Saturating.Add(time.GetUtcNow(), -Saturating.Seconds(seconds))
                : null);
        var query = new LineSelection(request.TailLines, since, request.LimitBytes, request.Timestamps);
        Func<CancellationToken, Task>? wait = request.Follow ? token => Task.Delay(FollowInterval, time, token) : null;
        bool HasEnded() => actor.State!.Containers[index] is var now && (!now.IsAlive || now.StartCount - 1 != attempt);
        await foreach (var chunk in LogReader.ReadAsync(source, query, time, HasEnded, wait, cancellationToken))
        {
            await send(chunk, cancellationToken);
        }

        return null;
    }
}
