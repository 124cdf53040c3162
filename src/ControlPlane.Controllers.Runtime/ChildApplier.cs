using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Patches;

namespace ControlPlane.Controllers.Runtime;

/// <summary>Writes the children of <see cref="Plan.Own"/> by server-side apply.</summary>
internal sealed class ChildApplier(IResourceClient client, string manager)
{
    /// <exception cref="ApiException"><c>AlreadyExists</c> if the name is taken, as for a plain create.</exception>
    public async Task<ResourceObject> CreateAsync(ResourceKey key, JsonObject child, CancellationToken canceled)
    {
        // An apply would take over another's object that is not in the cache yet.
        if (await client.FindAsync(key, canceled) is { } existing) return await LabelAsync(existing, child, canceled);
        try
        {
            return await client.PatchAsync(
                key, null, PatchKind.Apply, PlanExecutor.Encode(child.WithoutNulls()), new(manager), canceled);
        }
        catch (ApiException rejection) when (CannotApply(rejection) || rejection.IsNotFound)
        {
            return await client.CreateAsync(
                key.Resource, key.Namespace, PlanExecutor.Encode(child), new(manager), canceled);
        }
    }

    /// <summary>Applies a patch's configuration, and takes its fields from other managers.</summary>
    /// <param name="version">The <c>resourceVersion</c> that the child must still have.</param>
    public async Task<ResourceObject> UpdateAsync(PlanStep.Patch patch, string version, CancellationToken canceled)
    {
        // An apply removes only fields that it owns. Until the child is migrated, the merge patch has to remove them.
        var patched = patch is { SupersededManagers: not null, Body.Count: > 0 }
            ? await WriteAsync(PatchKind.Merge, patch.Body, version)
            : null;
        ResourceObject applied;
        try
        {
            applied = await WriteAsync(
                PatchKind.Apply, patch.Configuration!.WithoutNulls(), patched is null ? version : VersionOf(patched));
        }
        catch (ApiException rejection) when (CannotApply(rejection))
        {
            return patched ?? await WriteAsync(PatchKind.Merge, patch.Body, version);
        }

        if (patch.SupersededManagers is not { } superseded) return applied;
        var entries = applied.ToDocument().Items("metadata", "managedFields").ToList();
        var removed = entries.RemoveAll(entry => entry.Text("operation") == "Update"
            && entry.Text("subresource").Length == 0 && superseded.Contains(entry.Text("manager")));
        if (removed == 0) return applied;
        var metadata = new JsonObject { ["managedFields"] = new JsonArray([.. entries.Select(e => e.DeepClone())]) };
        return await WriteAsync(PatchKind.Merge, new() { ["metadata"] = metadata }, VersionOf(applied));

        Task<ResourceObject> WriteAsync(PatchKind kind, JsonObject body, string precondition)
        {
            var sent = (JsonObject)body.DeepClone();
            sent.Metadata()["resourceVersion"] = precondition;
            var query = new WriteQuery(manager) { Force = kind == PatchKind.Apply };
            return client.PatchAsync(patch.Key, null, kind, PlanExecutor.Encode(sent), query, canceled);
        }
    }

    // A child that lacks the labels of the cache's selector is not in the cache, and enters it by this write.
    private Task<ResourceObject> LabelAsync(ResourceObject existing, JsonObject child, CancellationToken canceled)
    {
        var stored = existing.ToDocument().Object("metadata", "labels");
        var labels = child.Object("metadata", "labels")?.WithoutNulls() ?? [];
        var owner = child.Items("metadata", "ownerReferences").Single().Text("uid");
        if (Lineage.Read(existing.Content.Span).ControllerUid != owner
            || labels.All(label => JsonNode.DeepEquals(label.Value, stored?[label.Key])))
        {
            throw ApiErrors.AlreadyExists(existing.Resource, existing.Name);
        }

        var metadata = new JsonObject { ["resourceVersion"] = VersionOf(existing), ["labels"] = labels };
        var patch = PlanExecutor.Encode(new() { ["metadata"] = metadata });
        return client.PatchAsync(existing.Key, null, PatchKind.Merge, patch, new(manager), canceled);
    }

    // A server without server-side apply responds with 415. Duplicate list keys, which a create accepts, get 400 here
    // and 500 from Kubernetes. If the child is really invalid, the plain write reports that.
    private static bool CannotApply(ApiException rejection) => rejection.Status.Code is 400 or 415 or 500;

    private static string VersionOf(ResourceObject item) => item.ResourceVersion.ToString(CultureInfo.InvariantCulture);
}
