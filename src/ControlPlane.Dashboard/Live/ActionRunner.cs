using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Patches;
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
    private static readonly WriteQuery Write = new("dashboard") { IsStrict = true };

    public async Task<ActionResponse> RunAsync(
        IDashboardUser user, ResourceKey about, ActionRequest request, CancellationToken cancellationToken)
    {
        var item = await user.Client.GetAsync(about, cancellationToken);
        if (request.Do is "edit" or "revert") return await EditAsync(user, item, request, cancellationToken);
        var visible = new VisibleCluster(user).Of(cluster.Snapshot());
        var action = ObjectActions.Of(item, visible, time.GetUtcNow(), request.Number)
            .Concat(AppActions.Of(item, request.Name ?? "", request.Value ?? ""))
            .FirstOrDefault(one => one.Name == request.Do)
            ?? throw ApiErrors.NotNow($"{about} has changed, and the action \"{request.Do}\" is not available");
        // Checked first, so that a drain does not cordon a node that it cannot empty.
        user.Require(action.Change.Permission);
        if (action.Change is DrainChange drain) return await DrainAsync(user, drain.Node, request, cancellationToken);
        await (action.Change switch
        {
            PatchChange it =>
                user.Client.PatchAsync(it.Key, null, it.Kind, Bytes(it.Patch), Write, cancellationToken),
            CreateChange it => user.Client.CreateAsync(
                it.Resource, it.Namespace, Bytes(it.Document), Write, cancellationToken),
            DeleteChange it => user.Client.DeleteAsync(
                it.Key, new(DeletePropagation.Background, Uid: it.Uid), cancellationToken),
            // Continues if the page is closed.
            AppChange it => it.RunAsync(user.Apps, stopping),
            _ => throw new InvalidOperationException($"unsupported action {action.Change}"),
        });
        return new($"Done: {action.Label}, {request.Name ?? about.Name}", IsDone: true);
    }

    private static async Task<ActionResponse> DrainAsync(
        IDashboardUser user, string node, ActionRequest request, CancellationToken cancellationToken)
    {
        if (request.IsTrial) return new(await user.Drain.PlanAsync(node, cancellationToken), IsDone: false);
        var step = await user.Drain.StepAsync(node, cancellationToken);
        return new(step.Text, step.IsDone);
    }

    // Patch only the fields that the user changed, to preserve concurrent writes by controllers.
    private async Task<ActionResponse> EditAsync(
        IDashboardUser user, ResourceObject item, ActionRequest request, CancellationToken cancellationToken)
    {
        user.Require(ViewerPermission.On("patch", item.Key));
        if (request.Do == "revert") user.Require(ViewerPermission.On("list", item.Key));
        var patch = request.Do == "revert" ? await history.UndoAsync(item, request.Revision, cancellationToken)
            : MergePatch.Between(sources.FromYaml(request.Before ?? ""), sources.FromYaml(request.After ?? ""));
        var after = await user.Client.PatchAsync(item.Key, null, PatchKind.Merge, Bytes(patch),
            Write with { DryRun = request.IsTrial }, cancellationToken);
        if (!request.IsTrial) return new($"Done: Edit, {item.Name}", IsDone: true);
        var change = LineDiff.Between(
            sources.ToYaml(DisplayDocument.Of(item)), sources.ToYaml(DisplayDocument.Of(after)));
        return new(change.Length == 0 ? "Nothing would change." : change, IsDone: false);
    }

    private static ReadOnlyMemory<byte> Bytes(JsonNode document) => Encoding.UTF8.GetBytes(document.ToJsonString());
}

/// <param name="Do">The name of an <see cref="ObjectAction"/>, <c>edit</c> or <c>revert</c>.</param>
/// <param name="Number">The number that the user entered, if the action takes one.</param>
/// <param name="IsTrial">Whether this is a dry run.</param>
/// <param name="Before">For an edit, the original YAML.</param>
/// <param name="After">For an edit, the modified YAML.</param>
/// <param name="Revision">For a revert, the revision of the change to undo.</param>
/// <param name="Name">With <paramref name="Value"/>, the variable to set.</param>
internal sealed record ActionRequest(
    string Do, int? Number = null, bool IsTrial = false, string? Before = null, string? After = null,
    long Revision = 0, string? Name = null, string? Value = null);

/// <param name="Text">The message for the user.</param>
/// <param name="IsDone">False if the action is incomplete and the request must be repeated.</param>
internal sealed record ActionResponse(string Text, bool IsDone);
