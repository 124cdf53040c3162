using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Dashboard.Actions;
using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Performs a user's action. Every failure is an <see cref="ApiException"/>, whose message the page displays.
/// </summary>
internal sealed class ActionRunner(
    ClusterWatch cluster, ObjectHistory history, DashboardSources sources, TimeProvider time)
{
    private static readonly WriteQuery Write = new("dashboard") { IsStrict = true };

    public async Task<ActionResponse> RunAsync(
        ResourceKey about, ActionRequest request, CancellationToken cancellationToken)
    {
        var item = await sources.Client.GetAsync(about, cancellationToken);
        if (request.Do is "edit" or "revert") return await EditAsync(item, request, cancellationToken);
        var action = ObjectActions.Of(item, cluster.Snapshot(), time.GetUtcNow(), request.Number)
            .FirstOrDefault(one => one.Name == request.Do)
            ?? throw ApiErrors.NotNow($"{about} has changed, and the action \"{request.Do}\" is not available");
        if (action.Change is DrainChange drained) return await DrainAsync(drained.Node, request, cancellationToken);
        await (action.Change switch
        {
            PatchChange it =>
                sources.Client.PatchAsync(it.Key, null, it.Kind, Bytes(it.Patch), Write, cancellationToken),
            CreateChange it => sources.Client.CreateAsync(
                it.Resource, it.Namespace, Bytes(it.Document), Write, cancellationToken),
            DeleteChange it => sources.Client.DeleteAsync(
                it.Key, new(DeletePropagation.Background, Uid: it.Uid), cancellationToken),
            _ => throw new InvalidOperationException($"unsupported action {action.Change}"),
        });
        return new($"Done: {action.Label}, {about.Name}", IsDone: true);
    }

    private async Task<ActionResponse> DrainAsync(
        string node, ActionRequest request, CancellationToken cancellationToken)
    {
        if (request.IsTrial) return new(await sources.Drain.PlanAsync(node, cancellationToken), IsDone: false);
        var step = await sources.Drain.StepAsync(node, cancellationToken);
        return new(step.Text, step.IsDone);
    }

    // Patch only the fields that the user changed, to preserve concurrent writes by controllers.
    private async Task<ActionResponse> EditAsync(
        ResourceObject item, ActionRequest request, CancellationToken cancellationToken)
    {
        var patch = request.Do == "revert" ? await history.UndoAsync(item, request.Revision, cancellationToken)
            : MergePatch.Between(sources.FromYaml(request.Before ?? ""), sources.FromYaml(request.After ?? ""));
        var after = await sources.Client.PatchAsync(item.Key, null, PatchKind.Merge, Bytes(patch),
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
internal sealed record ActionRequest(
    string Do, int? Number = null, bool IsTrial = false, string? Before = null, string? After = null,
    long Revision = 0);

/// <param name="Text">The message for the user.</param>
/// <param name="IsDone">False if the action is incomplete and the request must be repeated.</param>
internal sealed record ActionResponse(string Text, bool IsDone);
