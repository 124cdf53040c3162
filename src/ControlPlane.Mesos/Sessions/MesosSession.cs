using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Mesos.Protocol;
using ControlPlane.Mesos.Tasks;

namespace ControlPlane.Mesos.Sessions;

/// <summary>One subscription. Its calls run one at a time, so a framework that floods delays only itself.</summary>
internal sealed class MesosSession(
    FrameworkCache cache, EventStream events, Registration registration, string principal)
{
    // Clients acknowledge and reconcile each task in a request of its own, all at once.
    private const int WaitingCallsMax = 2000;
    private const int BacklogMax = 10_000;

    private readonly SemaphoreSlim _turn = new(1);
    private int _waitingCount;

    public FrameworkCache Cache => cache;

    public EventStream Events => events;

    public string Principal => principal;

    public string StreamId { get; } = registration.NewToken();

    public bool WantsOffers { get; set; }

    /// <summary>Whether the framework itself has asked for its removal, which is then not an error.</summary>
    public bool IsTearingDown { get; private set; }

    /// <param name="client">The client of the call's user.</param>
    /// <exception cref="ApiException">The call is rejected, or with a 5xx its outcome is unknown.</exception>
    public async Task CallAsync(Call call, IResourceClient client, CancellationToken cancellationToken)
    {
        var hasTurn = false;
        try
        {
            if (Interlocked.Increment(ref _waitingCount) > WaitingCallsMax)
            {
                throw ApiErrors.TooManyRequests($"{WaitingCallsMax} calls are waiting; send fewer at once", 1);
            }

            hasTurn = await _turn.WaitAsync(Timeout.Infinite, cancellationToken);
            await DispatchAsync(call, client, cancellationToken);
        }
        finally
        {
            Interlocked.Decrement(ref _waitingCount);
            if (hasTurn) _turn.Release();
        }
    }

    private Task DispatchAsync(Call call, IResourceClient client, CancellationToken cancellationToken) => call switch
    {
        { Type: CallType.Accept or CallType.Kill or CallType.Reconcile } when events.Backlog > BacklogMax =>
            throw ApiErrors.TooManyRequests($"{events.Backlog} updates are unread; read the event stream", 1),
        { Type: CallType.Accept, Accept: { } accept } =>
            new TaskLauncher(cache, events, client, accept.Filters).AcceptAsync(accept, cancellationToken),
        { Type: CallType.Decline, Decline: { } decline } =>
            new TaskLauncher(cache, events, client, decline.Filters).DeclineAsync(decline.OfferIds, cancellationToken),
        { Type: CallType.Suppress or CallType.Revive } => registration.RequestOffersAsync(
            cache.Key, WantsOffers = call.Type == CallType.Revive, null, cancellationToken),
        { Type: CallType.Kill, Kill.TaskId: not null } => KillAsync(call.Kill, client, cancellationToken),
        { Type: CallType.Acknowledge, Acknowledge: { TaskId: not null, Uuid.Length: 16 } } =>
            AcknowledgeAsync(call.Acknowledge, client, cancellationToken),
        { Type: CallType.Reconcile, Reconcile.Tasks: { } tasks } when tasks.All(task => task.TaskId is not null) =>
            ReconcileAsync(tasks, cancellationToken),
        { Type: CallType.Teardown } => TearDownAsync(client, cancellationToken),
        // Mesos' default allocator ignores requests too.
        { Type: CallType.Request } => Task.CompletedTask,
        _ => throw Rejection(call.Type),
    };

    private static ApiException Rejection(CallType type) => type switch
    {
        CallType.Accept => ApiErrors.BadRequest("accept is required"),
        CallType.Decline => ApiErrors.BadRequest("decline is required"),
        CallType.Kill => ApiErrors.BadRequest("kill.task_id is required"),
        CallType.Acknowledge => ApiErrors.BadRequest("acknowledge needs task_id and the update's 16-byte uuid"),
        CallType.Reconcile => ApiErrors.BadRequest("reconcile is required, with a task_id in each of its tasks"),
        CallType.Shutdown or CallType.Message =>
            ApiErrors.BadRequest("this call is for custom executors, which are not supported; use KILL to stop a task"),
        CallType.UpdateFramework => ApiErrors.NotImplemented("UPDATE_FRAMEWORK is not supported; subscribe again"),
        _ => ApiErrors.NotImplemented($"the call {type} is not supported"),
    };

    private async Task TearDownAsync(IResourceClient client, CancellationToken cancellationToken)
    {
        IsTearingDown = true;
        await client.DeleteAsync(cache.Key, new(Uid: cache.Uid), cancellationToken);
        events.Close(null);
    }

    private async Task KillAsync(Kill kill, IResourceClient client, CancellationToken cancellationToken)
    {
        await cache.CatchUpAsync(cancellationToken);
        var task = cache.NewLookup()(kill.TaskId.Value);
        if (task is null or { HasExited: true } or { Acknowledged: UpdateStage.Terminal })
        {
            events.Reply(task?.Latest() ?? Unknown(kill.TaskId, kill.AgentId));
            return;
        }

        // A grace period of 0 would report the task as killed before the agent has stopped it.
        var grace = TaskPods.SecondsOf(kill.KillPolicy?.GracePeriod) ?? task.Pod.Spec.TerminationGracePeriodSeconds;
        await client.DeleteAsync(
            KeyOf(task), new(null, Math.Max(1, grace ?? 0), task.Pod.Metadata.Uid), cancellationToken);
    }

    private async Task ReconcileAsync(IReadOnlyList<TaskReference> tasks, CancellationToken cancellationToken)
    {
        await cache.CatchUpAsync(cancellationToken);
        var find = cache.NewLookup();
        var updates = tasks.Count > 0
            ? tasks.Select(task => find(task.TaskId.Value)?.Latest() ?? Unknown(task.TaskId, task.AgentId))
            : cache.Pods.SelectMany(MesosTask.In).Where(task => task.Acknowledged != UpdateStage.Terminal)
                .Select(task => task.Latest());
        foreach (var update in updates) events.Reply(update);
    }

    private async Task AcknowledgeAsync(Acknowledge ack, IResourceClient client, CancellationToken cancellationToken)
    {
        // The last acknowledgment of a group must see the earlier ones.
        await cache.CatchUpAsync(cancellationToken);
        if (cache.NewLookup()(ack.TaskId.Value) is not { } task || task.StageOf(ack.Uuid) is not { } stage) return;
        var others = MesosTask.In(task.Pod).Where(other => other.Index != task.Index).ToList();
        var metadata = new JsonObject
        {
            ["uid"] = task.Pod.Metadata.Uid,
            ["annotations"] = new JsonObject { [task.AcknowledgedAnnotation] = $"{stage}" },
        };
        if (stage is UpdateStage.Healthy or UpdateStage.Unhealthy)
        {
            metadata["annotations"]![task.HealthCountAnnotation] = $"{task.HealthCount + 1}";
        }
        else if (stage == UpdateStage.Terminal)
        {
            // Stop a launch that the agent would keep retrying, and the rest of a failed task's group.
            if (task.Pod.IsAlive && task.Latest().State != TaskState.TaskFinished
                && (!task.HasExited || others.Count > 0))
            {
                await client.DeleteAsync(KeyOf(task), new(Uid: task.Pod.Metadata.Uid), cancellationToken);
            }

            if (others.TrueForAll(other => other.Acknowledged == UpdateStage.Terminal))
            {
                metadata["$deleteFromPrimitiveList/finalizers"] = new JsonArray(Framework.TrackingFinalizer);
            }
        }

        var patch = JsonBytes.Of(new JsonObject { ["metadata"] = metadata });
        await client.PatchAsync(
            KeyOf(task), null, PatchKind.StrategicMerge, patch, Registration.Write, cancellationToken);
    }

    private ResourceKey KeyOf(MesosTask task) => new(Pod.Resource, cache.Key.Namespace, task.Pod.Metadata.Name);

    private static TaskUpdate Unknown(Id task, Id? agent) => new()
    {
        TaskId = task,
        AgentId = agent,
        State = TaskState.TaskLost,
        Source = Source.Master,
        Reason = Reason.Reconciliation,
        Message = "Reconciliation: Task is unknown",
    };
}
