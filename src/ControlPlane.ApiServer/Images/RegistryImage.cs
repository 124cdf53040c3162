using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Images;

/// <summary>An image of the registry, and the blobs that a pull of it needs.</summary>
/// <param name="Name"><c>NAMESPACE/REPOSITORY:TAG</c>, or with <c>@DIGEST</c> if it has no tag.</param>
internal sealed record RegistryImage(string Name, IReadOnlyList<BlobId> Blobs)
{
    private const int NamesShownMax = 5;

    /// <param name="tags">The ImageTags in <paramref name="view"/>.</param>
    public static List<RegistryImage> AllOf(StoreView view, IEnumerable<ImageTag> tags) =>
    [
        .. from tag in tags
           group tag.Spec by tag.Metadata.Namespace! into images
           let uid = NamespaceUidOf(view, images.Key) ?? ""
           from image in images
           select new RegistryImage(
               $"{images.Key}/{image.Repository}{(image.Tag is null ? $"@{image.Digest}" : $":{image.Tag}")}",
               [.. image.Blobs.Select(digest => BlobId.TryParse(uid, digest)).OfType<BlobId>()]),
    ];

    public static string? NamespaceUidOf(StoreView view, string @namespace) =>
        view.Find(Namespace.Resource, null, @namespace) is { } record
            ? StoredObjects.ToObject(Namespace.Resource, record).Uid
            : null;

    /// <summary>Names the first few images that need one of the blobs, for a message.</summary>
    public static string NamesOf(IEnumerable<RegistryImage> images, IReadOnlySet<BlobId> blobs)
    {
        var names = images.Where(image => image.Blobs.Any(blobs.Contains)).Select(image => image.Name).ToList();
        return string.Join(", ", names.Take(NamesShownMax))
            + (names.Count > NamesShownMax ? $" and {names.Count - NamesShownMax} more" : "");
    }
}
