using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Store.States;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Images;

/// <summary>Serves authorized requests for <c>/v2/REPOSITORY/manifests/REFERENCE</c>.</summary>
internal sealed partial class ManifestEndpoint(BlobStore blobs, BlobReplicator replicator, TagStore tags, BlobSync sync)
{
    // Bounds the size of an ImageTag to about 75 KB.
    private const int BlobsMax = 1000;

    public async Task GetAsync(HttpContext http, StoreView view, ImageRepository repository, string reference)
    {
        var image = tags.In(view, repository).FirstOrDefault(one => one.Spec.Tag == reference
                || one.Spec.Digest == reference)
            ?? await FindIndexOfAsync(view, repository, reference, http.RequestAborted)
            ?? throw Unknown(repository, reference);
        var blob = repository.BlobOf(image.Spec.Tag == reference ? image.Spec.Digest : reference);
        var content = await ReadAsync(blob, http.RequestAborted);
        http.Response.ContentType = ManifestOutline.Parse(content).MediaType;
        http.Response.ContentLength = content.Length;
        http.Response.Headers[BlobEndpoint.DigestHeader] = blob.Digest;
        if (http.Request.Method == "GET") await http.Response.Body.WriteAsync(content, http.RequestAborted);
    }

    /// <param name="authorizeMove">See <see cref="TagStore.PutAsync"/>.</param>
    public async Task PutAsync(HttpContext http, ImageRepository repository, string reference, Action authorizeMove)
    {
        var tag = reference.Contains(':') ? null : reference;
        if (tag is not null && !TagSyntax().IsMatch(tag))
        {
            throw ManifestOutline.Invalid($"the tag \"{Excerpt.Of(tag, 80)}\" must be 1 to 128 of A-Z a-z 0-9 . _ -");
        }

        var content = new byte[Math.Min(http.Request.ContentLength ?? int.MaxValue, ManifestOutline.SizeMaxBytes) + 1];
        content = content[..await http.Request.Body.ReadAtLeastAsync(
            content, content.Length, throwOnEndOfStream: false, http.RequestAborted)];
        if (content.Length > ManifestOutline.SizeMaxBytes) throw TooLarge();

        var manifest = tag is null ? repository.BlobOf(reference) : BlobId.Of(repository.NamespaceUid, content);
        var sizes = await ResolveChildrenAsync(repository, content, http.RequestAborted);

        // Moving a tag needs no space, so a release that only changes config works on a full disk.
        var isStored = manifest == BlobId.Of(repository.NamespaceUid, content) && blobs.TryTouch(manifest);
        if (!isStored)
        {
            using var writer = blobs.Create(repository.NamespaceUid);
            await writer.AppendAsync(new MemoryStream(content), content.Length, http.RequestAborted);
            writer.Commit(manifest);
        }

        // Include the layers: a client skips those that this server has, even if their replication once failed.
        sizes[manifest] = content.Length;
        await replicator.ReplicateAsync(sizes.Keys, http.RequestAborted);
        var spec = new ImageTagSpec
        {
            Repository = repository.Name,
            Tag = tag,
            Digest = manifest.Digest,
            Blobs = [.. sizes.Keys.Select(blob => blob.Digest)],
            SizeBytes = sizes.Values.Sum(),
        };
        await tags.PutAsync(repository, spec, authorizeMove, http.RequestAborted);
        BlobEndpoint.RespondCreated(http, $"{repository}/manifests", manifest);
    }

    /// <summary>Deletes a tag, or all tags of a digest.</summary>
    public async Task DeleteAsync(HttpContext http, StoreView view, ImageRepository repository, string reference)
    {
        var images = tags.In(view, repository)
            .Where(image => image.Spec.Tag == reference || image.Spec.Digest == reference).ToList();
        if (await FindIndexOfAsync(view, repository, reference, http.RequestAborted) is { } index)
        {
            throw new DistributionException(409, "DENIED",
                $"the index {repository}@{index.Spec.Digest} refers to this manifest; delete the index first");
        }

        if (images.Count == 0) throw Unknown(repository, reference);

        // Tags go first, because admission protects an image in use only as the last one, and always if it is untagged.
        foreach (var image in images.OrderBy(image => image.Spec.Tag is null))
        {
            await tags.DeleteAsync(view, image, http.RequestAborted);
        }

        http.Response.StatusCode = StatusCodes.Status202Accepted;
    }

    // Returns an image that is an index and lists the manifest, possibly through other indexes.
    private async Task<ImageTag?> FindIndexOfAsync(
        StoreView view, ImageRepository repository, string digest, CancellationToken cancellationToken)
    {
        var seen = new HashSet<string>();
        foreach (var image in tags.In(view, repository)
            .Where(one => one.Spec.Digest != digest && one.Spec.Blobs.Contains(digest)))
        {
            var pending = new Queue<string>([image.Spec.Digest]);
            while (pending.TryDequeue(out var next))
            {
                if (next == digest) return image;
                if (!seen.Add(next)) continue;
                var manifest = ManifestOutline.Parse(await ReadAsync(repository.BlobOf(next), cancellationToken));
                if (manifest.IsIndex) manifest.Children.ForEach(child => pending.Enqueue(child.Digest));
            }
        }

        return null;
    }

    private async Task<Dictionary<BlobId, long>> ResolveChildrenAsync(
        ImageRepository repository, byte[] content, CancellationToken cancellationToken)
    {
        var sizes = new Dictionary<BlobId, long>();
        var parsed = new HashSet<BlobId>();
        var referenceCount = 0;
        var pending = new Queue<ManifestOutline>([Parse(content)]);
        while (pending.TryDequeue(out var manifest))
        {
            foreach (var (digest, size) in manifest.Children)
            {
                var blob = repository.BlobOf(digest);
                if (!await replicator.TryFetchAsync(blob) || !blobs.TryTouch(blob))
                {
                    throw new DistributionException(
                        400, "MANIFEST_BLOB_UNKNOWN", $"{digest} is not in {repository}; push it before the manifest");
                }

                if ((sizes[blob] = blobs.SizeOf(blob) ?? 0) != size)
                {
                    throw ManifestOutline.Invalid($"the size of {digest} is {sizes[blob]}, not {size}");
                }

                if (!manifest.IsIndex || !parsed.Add(blob)) continue;
                pending.Enqueue(Parse(await ReadAsync(blob, cancellationToken)));
            }
        }

        return sizes;

        ManifestOutline Parse(byte[] json) =>
            ManifestOutline.Parse(json) is var outline && (referenceCount += outline.Children.Count) <= BlobsMax
                ? outline
                : throw ManifestOutline.Invalid($"it refers to more than {BlobsMax} blobs");
    }

    private async Task<byte[]> ReadAsync(BlobId blob, CancellationToken cancellationToken)
    {
        if (!await replicator.TryFetchAsync(blob)) throw BlobEndpoint.Unavailable(blob);
        if (blobs.SizeOf(blob) > ManifestOutline.SizeMaxBytes) throw TooLarge();
        var content = await File.ReadAllBytesAsync(blobs.PathOf(blob), cancellationToken);
        if (BlobId.Of(blob.NamespaceUid, content) == blob) return content;
        return await sync.TryRepairAsync(blob, cancellationToken)
            ? await File.ReadAllBytesAsync(blobs.PathOf(blob), cancellationToken)
            : throw BlobEndpoint.Unavailable(blob);
    }

    private static DistributionException TooLarge() => new(413, "SIZE_INVALID", "a manifest may have at most 1 MiB");

    private static DistributionException Unknown(ImageRepository repository, string reference) =>
        new(404, "MANIFEST_UNKNOWN", $"{repository} has no image {Excerpt.Of(reference, 80)}; "
            + $"`controlplane get imagetags -n {repository.Namespace}` lists the images");

    [GeneratedRegex(@"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}\z")]
    private static partial Regex TagSyntax();
}
