using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Views;
using ControlPlane.Mesos.Protocol;
using ControlPlane.Mesos.Tasks;

namespace ControlPlane.Mesos.Sessions;

/// <summary>Carries out one ACCEPT or DECLINE. Each task that does not become a pod gets an update.</summary>
internal sealed class TaskLauncher(FrameworkCache cache, EventStream events, IResourceClient client, Filters? filters)
{
    private const int DefaultRefuseSeconds = 5, TasksMax = 10_000;

    private readonly int _refuseSeconds = filters?.RefuseSeconds is >= 0 and var seconds
        ? (int)Math.Min(Math.Ceiling(seconds), OfferResponse.RefuseSecondsMax) : DefaultRefuseSeconds;

    /// <exception cref="ApiException">400 for an unsupported operation; 5xx if the outcome is unknown.</exception>
    public async Task AcceptAsync(Accept accept, CancellationToken cancellationToken)
    {
        var groups = accept.Operations.SelectMany(GroupsOf).ToList();
        var tasks = groups.SelectMany(group => group.Tasks).ToList();
        if (tasks.Count > TasksMax) throw ApiErrors.TooLarge($"a call launches at most {TasksMax} tasks");
        if (tasks.Exists(task => task.TaskId is not { Value.Length: > 0 }))
        {
            throw ApiErrors.BadRequest("every task needs a task_id");
        }

        if (groups.Count > 0)
        {
            await cache.CatchUpAsync(cancellationToken);
            // A framework never holds two offers of one node.
            if (accept.OfferIds is not [var id] || cache.FindOffer(id.Value) is not { } offer)
            {
                Lose(groups, "offer_ids must name one open offer; wait for the next one");
            }
            else if (await TryLaunchAsync(offer, groups, cancellationToken)) return;
        }

        await DeclineAsync(accept.OfferIds, cancellationToken);
    }

    /// <summary>Ignores offers that have ended or that belong to another framework.</summary>
    public async Task DeclineAsync(IEnumerable<Id> offerIds, CancellationToken cancellationToken)
    {
        var offers = offerIds.Select(id => id.Value).Distinct().Select(cache.FindOffer).OfType<Offer>();
        var errors = await Task.WhenAll(offers.Select(offer => RespondAsync(offer, [], false, cancellationToken)));
        if (Array.Find(errors, error => error is { IsConflict: false }) is { } rejection) throw rejection;
    }

    private static IEnumerable<Group> GroupsOf(Operation operation) => operation switch
    {
        { Type: OperationType.Launch, Launch: { } launch } => launch.TaskInfos.Select(task => new Group([task], null)),
        { Type: OperationType.LaunchGroup, LaunchGroup: { TaskGroup.Tasks: [_, ..] tasks } group } =>
            [new(tasks, group.Executor ?? new())],
        { Type: OperationType.Launch or OperationType.LaunchGroup } =>
            throw ApiErrors.BadRequest("an operation needs launch.task_infos or launch_group.task_group.tasks"),
        _ => throw ApiErrors.BadRequest($"the operation {operation.Type} is not supported: there are no reservations "
            + "or persistent volumes; use LAUNCH or LAUNCH_GROUP, and give the queue a guarantee"),
    };

    private async Task<bool> TryLaunchAsync(Offer offer, List<Group> groups, CancellationToken cancellationToken)
    {
        var find = cache.NewLookup();
        var ids = new HashSet<string>();
        var valid = new List<Group>();
        foreach (var group in groups)
        {
            var duplicate = group.Tasks.Select(task => task.TaskId.Value)
                .FirstOrDefault(id => !ids.Add(id) || find(id) is { Acknowledged: not UpdateStage.Terminal });
            var problem = duplicate is not null ? $"task_id \"{duplicate}\" is in use; choose another"
                : TaskValidation.ProblemOf(group.Tasks, group.Executor, offer.Spec);
            if (problem is null) valid.Add(group);
            else Reject(group, ApiErrors.BadRequest(problem));
        }

        Lose(valid.Skip(offer.Count), $"the offer had capacity for {offer.Count} pods; use the next one");
        valid = [.. valid.Take(offer.Count)];
        foreach (var group in valid)
        {
            // The pod of a finished task is kept for its logs until the ID is reused.
            if (find(group.Tasks[0].TaskId.Value) is not { Index: 0, Pod: { IsFinished: true } old }) continue;
            await client.DeleteAsync(old.ToKey(), new(Uid: old.Metadata.Uid), cancellationToken).OrNullIfNotFound();
        }

        if (await RespondAsync(offer, valid, false, cancellationToken) is not { } error) return true;
        if (!error.IsConflict && valid.Count > 1)
        {
            // The transaction is all or nothing, but in Mesos an invalid task does not affect the others.
            foreach (var group in valid.ToList())
            {
                var own = await RespondAsync(offer, [group], true, cancellationToken);
                if (own is not { IsConflict: false }) continue;
                Reject(group, own);
                valid.Remove(group);
            }

            error = await RespondAsync(offer, valid, false, cancellationToken);
            if (error is null) return true;
        }

        if (!error.IsConflict)
        {
            valid.ForEach(group => Reject(group, error));
            return false;
        }

        await cache.CatchUpAsync(cancellationToken);
        Lose(valid, error.Message);
        return false;
    }

    /// <returns>The error if the server certainly wrote nothing, or null on success.</returns>
    private async Task<ApiException?> RespondAsync(
        Offer offer, List<Group> groups, bool isDryRun, CancellationToken cancellationToken)
    {
        try
        {
            await client.RespondToOfferAsync(new(Offer.Resource, cache.Key.Namespace, offer.Metadata.Name),
                new(groups.ConvertAll(DocumentOf), _refuseSeconds), Registration.Write with { DryRun = isDryRun },
                cancellationToken);
            return null;
        }
        catch (ApiException rejection) when (rejection.Status.Code is <= 500 and not 429)
        {
            return rejection;
        }
    }

    private JsonObject DocumentOf(Group group) => KindJson.ToDocument(TaskPods.Of(cache.Key.Name, group.Tasks));

    // A repeated call must not report a task as lost that the first one launched.
    private void Lose(IEnumerable<Group> groups, string message)
    {
        var find = cache.NewLookup();
        foreach (var task in groups.SelectMany(group => group.Tasks))
        {
            if (find(task.TaskId.Value) is { Acknowledged: not UpdateStage.Terminal }) continue;
            Reply(task, TaskState.TaskLost, Reason.InvalidOffers, message);
        }
    }

    private void Reject(Group group, ApiException error)
    {
        var reason = (error.Status.Code, group.Executor) switch
        {
            (403, null) => Reason.TaskUnauthorized,
            (403, _) => Reason.TaskGroupUnauthorized,
            (_, null) => Reason.TaskInvalid,
            _ => Reason.TaskGroupInvalid,
        };
        foreach (var task in group.Tasks) Reply(task, TaskState.TaskError, reason, error.Message);
    }

    private void Reply(TaskInfo task, TaskState state, Reason reason, string message) => events.Reply(new()
    {
        TaskId = task.TaskId,
        AgentId = task.AgentId,
        State = state,
        Source = Source.Master,
        Reason = reason,
        Message = message,
    });

    /// <summary>The tasks of one pod.</summary>
    private sealed record Group(IReadOnlyList<TaskInfo> Tasks, ExecutorInfo? Executor);
}
