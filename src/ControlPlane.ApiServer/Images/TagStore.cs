using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Images;

/// <summary>Reads and writes ImageTags as the server. Callers authorize the user.</summary>
internal sealed class TagStore(PipelineContext context, IResourceClient client)
{
    /// <param name="namespace">Null for all namespaces.</param>
    public IEnumerable<ImageTag> All(StoreView view, string? @namespace) =>
        context.Values.All<ImageTag>(view, @namespace).Select(found => found.Object);

    public IEnumerable<ImageTag> In(StoreView view, ImageRepository repository) =>
        All(view, repository.Namespace).Where(image => image.Spec.Repository == repository.Name);

    public List<RegistryImage> Images(StoreView view) => RegistryImage.AllOf(view, All(view, null));

    /// <summary>Returns the blobs of all images.</summary>
    public HashSet<BlobId> ReferencedBlobs(StoreView view) => [.. Images(view).SelectMany(image => image.Blobs)];

    /// <summary>Stores an image. The tag's previous image stays, untagged, for those who pinned its digest.</summary>
    /// <param name="authorizeMove">Throws if the user may not move a tag to another image.</param>
    public async Task PutAsync(
        ImageRepository repository, ImageTagSpec spec, Action authorizeMove, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(
            ImageTag.Resource, repository.Namespace, repository.ObjectNameOf(spec.Tag ?? spec.Digest));
        while (true)
        {
            var existing = context.Find(await context.Store.ReadAsync(cancellationToken), key) is { } record
                ? StoredObjects.ToObject(key.Resource, record)
                : null;
            if (existing?.As<ImageTag>().Spec is { Tag: not null } old && old.Digest != spec.Digest)
            {
                authorizeMove();
                await PutAsync(repository, old with { Tag = null }, authorizeMove, cancellationToken);
            }

            var document = existing?.ToDocument() ?? new()
            {
                ["apiVersion"] = "controlplane.dev/v1",
                ["kind"] = nameof(ImageTag),
                ["metadata"] = new JsonObject { ["name"] = key.Name },
            };
            var image = new ImageTag { Spec = spec with { UpdateTime = context.Now } };
            document["spec"] = JsonSerializer.SerializeToNode(image, ImageTag.TypeInfo)!["spec"]!.DeepClone();
            var json = Encoding.UTF8.GetBytes(document.ToJsonString());
            try
            {
                await (existing is null
                    ? client.CreateAsync(key.Resource, key.Namespace, json, WriteQuery.Default, cancellationToken)
                    : client.UpdateAsync(key, null, json, WriteQuery.Default, cancellationToken));
                return;
            }
            catch (ApiException race) when (
                race.IsAlreadyExists || race.IsConflict || (race.IsNotFound && existing is not null))
            {
                // Another push or GC came first.
                continue;
            }
        }
    }

    /// <summary>Deletes an image unless it has been pushed again since <paramref name="view"/>.</summary>
    public async Task DeleteAsync(StoreView view, ImageTag image, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(ImageTag.Resource, image.Metadata.Namespace, image.Metadata.Name);
        var version = StoredObjects.ToObject(key.Resource, context.Require(view, key)).ResourceVersion;
        try
        {
            await client.DeleteAsync(key, new(ResourceVersion: version), cancellationToken);
        }
        catch (ApiException race) when (race.IsNotFound || race.IsConflict)
        {
            return;
        }
    }

    /// <summary>Sets or removes the annotation that lists an untagged image as in use.</summary>
    public async Task MarkAsync(StoreView view, ImageTag image, bool isUsed, CancellationToken cancellationToken)
    {
        var isMarked = image.Metadata.Annotations?.ContainsKey(ImageTag.InUseAnnotation) == true;
        if (isMarked == isUsed) return;
        var key = new ResourceKey(ImageTag.Resource, image.Metadata.Namespace, image.Metadata.Name);
        var document = StoredObjects.ToObject(key.Resource, context.Require(view, key)).ToDocument();
        var annotations = document.Metadata().ObjectOrNew("annotations");
        if (isUsed) annotations[ImageTag.InUseAnnotation] = "true";
        else annotations.Remove(ImageTag.InUseAnnotation);
        try
        {
            await client.UpdateAsync(key, null, JsonBytes.Of(document), WriteQuery.Default, cancellationToken);
        }
        catch (ApiException race) when (race.IsNotFound || race.IsConflict)
        {
            // The next round sees the new state.
            return;
        }
    }
}
