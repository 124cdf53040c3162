using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;
using ControlPlane.Dashboard.Actions;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Live;

/// <summary>Saves an edit of an object's YAML, or undoes a change. Neither touches another field.</summary>
internal sealed class ObjectEditor(ObjectHistory history, DashboardSources sources)
{
    /// <returns>Null if the object has changed since <paramref name="item"/> was read. Nothing was written.</returns>
    public async Task<ActionResponse?> TryRunAsync(
        IDashboardUser user, ResourceObject item, ActionRequest request, CancellationToken stop)
    {
        var isUndo = request.Do == "revert";
        user.Require(ViewerPermission.On("patch", item.Key));
        if (isUndo) user.Require(ViewerPermission.On("list", item.Key));
        var edit = await (isUndo ? history.UndoAsync(item, request.Revision, stop) : ReadAsync(item, request, stop));
        var (merged, conflicts) = EditMerge.Of(edit.Before, edit.After, item.ToDocument());
        if (conflicts.Count > 0)
        {
            throw ApiErrors.NotNow($"Nothing was written, because {string.Join(", ", conflicts)} also changed "
                + "meanwhile. Look at the current value, then cancel and edit the object again.");
        }

        var change = new PatchChange(item.Key, PatchKind.Merge, MergePatch.Between(item.ToDocument(), merged));
        if (await change.TryWriteAsync(user.Client, item, request.IsTrial, stop) is not { } after) return null;
        if (!request.IsTrial) return new($"Done: {(isUndo ? "Undo" : "Edit")}, {item.Name}", IsDone: true);
        return new(PreviewOf(item, after), IsDone: false);
    }

    private string PreviewOf(ResourceObject before, ResourceObject after)
    {
        var lines = LineDiff.Between(sources.ToYaml(ObjectHistory.Wanted(DisplayDocument.Of(before))),
            sources.ToYaml(ObjectHistory.Wanted(DisplayDocument.Of(after, before))));
        if (lines.Length == 0) return "Nothing would change.";
        return after.Resource != Secret.Resource ? lines
            : $"{lines}\nA value under data is read as base64. Write plain text under stringData.";
    }

    private async Task<(JsonObject Before, JsonObject After)> ReadAsync(
        ResourceObject item, ActionRequest request, CancellationToken stop)
    {
        var before = sources.FromYaml(request.Before ?? "");
        var after = sources.FromYaml(request.After ?? "");
        if (before.Text("metadata", "uid") != item.Uid)
        {
            throw ApiErrors.NotNow($"Nothing was written, because {item.Key} was deleted and created again. "
                + "Cancel, and edit the new object.");
        }

        if (item.Resource != Secret.Resource) return (before, after);

        // The page hides the values, so they come from the version that it showed.
        _ = long.TryParse(before.Text("metadata", "resourceVersion"), out var revision);
        var shown = revision == item.ResourceVersion ? item : await history.ReadAsync(item.Key, revision, stop)
            ?? throw ApiErrors.NotNow($"Nothing was written, because {item.Key} has changed. Edit it again.");
        DisplayDocument.RestoreValues(before, shown);
        DisplayDocument.RestoreValues(after, shown);
        return (before, after);
    }
}
