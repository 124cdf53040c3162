using System.Text;
using System.Text.Json.Serialization;
using ControlPlane.Dashboard.Actions;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Performs a user's action. Every failure is an <see cref="ApiException"/>, whose message the page displays.
/// </summary>
internal sealed class ActionRunner(
    ClusterWatch cluster, ObjectHistory history, DashboardSources sources, TimeProvider time,
    CancellationToken stopping)
{
    // A controller may write the object's status between our read and our write.
    private const int AttemptsMax = 10;

    private readonly ObjectEditor _editor = new(history, sources);

    public async Task<ActionResponse> RunAsync(
        IDashboardUser user, ResourceKey about, ActionRequest request, CancellationToken cancellationToken)
    {
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            var item = await user.Client.GetAsync(about, cancellationToken);
            var response = request.Do is "edit" or "revert"
                ? await _editor.TryRunAsync(user, item, request, cancellationToken)
                : await TryRunAsync(user, item, request, cancellationToken);
            if (response is not null) return response;
        }

        throw ApiErrors.NotNow($"Nothing was written, because {about} keeps changing. Try again.");
    }

    /// <returns>Null if the object has changed since <paramref name="item"/> was read.</returns>
    private async Task<ActionResponse?> TryRunAsync(
        IDashboardUser user, ResourceObject item, ActionRequest request, CancellationToken stop)
    {
        var visible = new VisibleCluster(user).Of(cluster.Snapshot());
        var action = ObjectActions.Of(item, visible, time.GetUtcNow(), request.Number)
            .Concat(AppActions.Of(item, request.Name ?? "", request.Value ?? ""))
            .FirstOrDefault(one => one.Name == request.Do)
            ?? throw ApiErrors.NotNow(
                $"Nothing was written: {item.Key} has changed, and the action \"{request.Do}\" is not available");
        // Checked first, so that a drain does not cordon a node that it cannot empty.
        user.Require(action.Change.Permission);
        if (action.Obstacle is { } obstacle) throw ApiErrors.NotNow($"Nothing was written, because {obstacle}");
        if (action.Number is not null && request.Number is null) throw ApiErrors.BadRequest("Replicas: enter a number");
        var fingerprint = action.FingerprintFor(item);
        if (request.Shown is { } shown && shown != fingerprint)
        {
            var text = $"Nothing was written, because {item.Name} has changed or was created again. Now:\n\n";
            var changed = new ChangedAction(action.Label, action.Command, fingerprint);
            return new(text + action.Effect, IsDone: false) { Changed = changed };
        }

        var done = new ActionResponse($"Done: {action.Label}, {request.Name ?? item.Name}", IsDone: true);
        return action.Change switch
        {
            PatchChange it => await it.TryWriteAsync(user.Client, item, isDryRun: false, stop) is null ? null : done,
            CreateChange it => await DoneAfter(user.Client.CreateAsync(it.Resource, it.Namespace,
                Encoding.UTF8.GetBytes(it.Document.ToJsonString()), ActionChange.Write, stop)),
            DeleteChange it => await IsGoneAfterAsync(user, it, stop) ? done
                : new($"Deleting {item.Name}; it is still terminating", IsDone: true),
            // Continues if the page is closed.
            AppChange it => await DoneAfter(it.RunAsync(user.Apps, stopping)),
            DrainChange it => await DrainAsync(user, it.Node, request, stop),
        };

        async Task<ActionResponse> DoneAfter(Task write)
        {
            await write;
            return done;
        }
    }

    private static async Task<bool> IsGoneAfterAsync(IDashboardUser user, DeleteChange change, CancellationToken stop)
    {
        await user.Client.DeleteAsync(change.Key, new(DeletePropagation.Background, Uid: change.Uid), stop);
        return (await user.Client.FindAsync(change.Key, stop))?.Uid != change.Uid;
    }

    private static async Task<ActionResponse> DrainAsync(
        IDashboardUser user, string node, ActionRequest request, CancellationToken cancellationToken)
    {
        if (request.IsTrial) return new(await user.Drain.PlanAsync(node, cancellationToken), IsDone: false);
        var step = await user.Drain.StepAsync(node, cancellationToken);
        return new(step.Text, step.IsDone);
    }
}

/// <param name="Do">The name of an <see cref="ObjectAction"/>, <c>edit</c> or <c>revert</c>.</param>
/// <param name="Number">The number that the user entered, if the action takes one.</param>
/// <param name="IsTrial">Whether this is a dry run.</param>
/// <param name="Before">For an edit, the original YAML.</param>
/// <param name="After">For an edit, the modified YAML.</param>
/// <param name="Revision">For a revert, the revision of the change to undo.</param>
/// <param name="Name">With <paramref name="Value"/>, the variable to set.</param>
/// <param name="Shown">The <see cref="ObjectAction.FingerprintFor"/> of what the dialog showed.</param>
internal sealed record ActionRequest(
    string Do, int? Number = null, bool IsTrial = false, string? Before = null, string? After = null,
    long Revision = 0, string? Name = null, string? Value = null, string? Shown = null);

/// <param name="Text">The message for the user.</param>
/// <param name="IsDone">False if the action is incomplete and the request must be repeated.</param>
internal sealed record ActionResponse(string Text, bool IsDone)
{
    /// <summary>If not null, nothing was written, and the user must confirm this instead.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ChangedAction? Changed { get; init; }
}

internal sealed record ChangedAction(string Label, string Command, string Shown);
