using ControlPlane.Mesos.Protocol;
using ControlPlane.Mesos.Sessions;
using ControlPlane.Simulation.Checking;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// A Mesos framework that launches tasks while faults last, and tears down once each has delivered a terminal update.
/// A lost update therefore keeps the cluster from converging. It launches a task again only if the master reports it
/// as never started.
/// </summary>
internal sealed class MesosTenant(
    Func<SimulatedServer> currentLeader, SimulatedTime time, SeededRandom random, Action<string> log)
{
    private readonly List<string> _unlaunched = [];
    private readonly List<string> _unfinished = [];
    private int _number;
    private Id? _id;

    public async Task WorkAsync(TimeSpan end)
    {
        while (true)
        {
            var leader = currentLeader();
            try
            {
                if (await FollowAsync(leader, () => time.Elapsed < end)) return;
            }
            catch (Exception error) when (error is ApiException or OperationCanceledException)
            {
                log($"framework: {error.Message}");
                // The response to its teardown was lost.
                if (error is ApiException { IsNotFound: true } && time.Elapsed >= end && _unfinished.Count == 0) return;
            }

            await time.PauseAsync(TimeSpan.FromMilliseconds(random.Between(100, 2_000)), CancellationToken.None);
        }
    }

    /// <returns>Whether the framework was torn down.</returns>
    private async Task<bool> FollowAsync(SimulatedServer leader, Func<bool> hasWork)
    {
        if (leader.Mesos is not { Ended: var stop } master) return false;
        var user = new MesosPrincipal("system:serviceaccount:batch:mesos", leader.Line, (_, _, _) => true);
        var session = await master.SubscribeAsync(
            user, new() { Subscribe = new() { FrameworkInfo = new() { Id = _id, FailoverTimeout = 600 } } }, stop);
        try
        {
            await foreach (var next in session.Events.ReadAsync(stop))
            {
                foreach (var call in React(next, hasWork()))
                {
                    await master.CallAsync(user, new(call) { FrameworkId = _id }, session.StreamId, stop);
                    if (call.Type == CallType.Teardown) return true;
                }
            }

            return false;
        }
        finally
        {
            master.Disconnect(session);
        }
    }

    private IEnumerable<Call> React(Event next, bool hasWork)
    {
        if (next.Subscribed is { } subscribed)
        {
            _id = subscribed.FrameworkId;
            var tasks = _unfinished.Select(id => new TaskReference { TaskId = new() { Value = id } });
            yield return new() { Type = CallType.Reconcile, Reconcile = new() { Tasks = { tasks } } };
        }

        foreach (var offer in next.Offers?.Offers ?? [])
        {
            // Some offers are left to expire.
            if (random.NextBool(0.9)) yield return Respond(offer, hasWork && _unfinished.Count < 3);
        }

        if (next.Update?.Status is { HasUuid: true } update)
        {
            log($"framework: {update.TaskId.Value} is {update.State}");
            if (update.State != TaskState.TaskRunning) _unfinished.Remove(update.TaskId.Value);
            var acknowledge = new Acknowledge { TaskId = update.TaskId, Uuid = update.Uuid };
            yield return new() { Type = CallType.Acknowledge, Acknowledge = acknowledge };
        }
        else if (next.Update?.Status is { State: TaskState.TaskLost or TaskState.TaskError, ExecutorId: null } lost)
        {
            Guarantee.That(lost.State == TaskState.TaskLost, lost, static lost => $"a valid task is rejected: {lost}");
            if (_unfinished.Remove(lost.TaskId.Value)) _unlaunched.Add(lost.TaskId.Value);
        }

        if (!hasWork && _unfinished.Count == 0) yield return new() { Type = CallType.Teardown };
    }

    // A task takes all offered CPU, so that any error in the scheduler's accounting overcommits the node.
    private Call Respond(ResourceOffer offer, bool launches)
    {
        var accept = new Accept { OfferIds = { offer.Id }, Filters = new() { RefuseSeconds = random.Pick([0, 20]) } };
        if (!launches || random.NextBool(0.3)) return new() { Type = CallType.Accept, Accept = accept };
        var id = _unlaunched.FirstOrDefault() ?? $"task{++_number}";
        _unlaunched.Remove(id);
        _unfinished.Add(id);
        var task = new TaskInfo
        {
            TaskId = new() { Value = id },
            AgentId = offer.AgentId,
            Resources = { offer.Resources.Where(resource => resource.Name == "cpus") },
            Command = new() { Value = "work" },
        };
        accept.Operations.Add(new Operation { Type = OperationType.Launch, Launch = new() { TaskInfos = { task } } });
        return new() { Type = CallType.Accept, Accept = accept };
    }
}
