using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Replica;
using ControlPlane.Store.States;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Images;

/// <summary>Serves blobs to authorized clients and to other servers.</summary>
internal sealed class BlobEndpoint(
    BlobStore blobs, BlobReplicator replicator, TagStore tags, BlobSync sync, IReplicatedStore store)
{
    public const string DigestHeader = "Docker-Content-Digest";

    public async Task GetAsync(HttpContext http, StoreView view, ImageRepository repository, string digest)
    {
        var blob = repository.BlobOf(digest);
        var isProbe = http.Request.Method == "HEAD";

        // A client that finds a blob skips its upload, so GC must then wait for the manifest.
        if (isProbe ? !blobs.TryTouch(blob) : blobs.SizeOf(blob) is null)
        {
            // Most probes are for new blobs, and should not wait for a server that is down.
            var isReferenced = tags.All(view, repository.Namespace).Any(image => image.Spec.Blobs.Contains(digest));
            if ((isProbe && !isReferenced) || !await replicator.TryFetchAsync(blob))
            {
                throw isReferenced && !isProbe ? Unavailable(blob) : Unknown(blob);
            }
        }

        await SendAsync(http, blob);
    }

    /// <summary>Serves <see cref="BlobReplicator.PeerPath"/>.</summary>
    /// <param name="parts">The rest of the path.</param>
    public async Task ServePeerAsync(HttpContext http, string[] parts)
    {
        var record = http.Features.Get<AuditRecord>()?.SetDecision(false);
        if (!http.Caller().IsPeer)
        {
            throw new DistributionException(403, "DENIED", "this path is only for the cluster's servers");
        }

        record?.SetDecision(true);
        if (parts is [BlobReplicator.ReportName])
        {
            var report = await sync.ReportAsync(isForChange: http.Request.Method == "POST", http.RequestAborted);
            await RespondAsync(http, report.ToDocument());
            return;
        }

        var blob = parts is [var namespaceUid, var digest] ? BlobId.Parse(namespaceUid, digest)
            : throw new DistributionException(404, "UNSUPPORTED", "this server has no such path; upgrade it");
        if (http.Request.Method != "POST") await SendAsync(http, blob);
        else if (!await replicator.TryFetchAsync(blob) || !blobs.TryTouch(blob)) throw Unknown(blob);
        else http.Response.Headers[BlobReplicator.MemberHeader] = store.Leadership.Self.ToString();
    }

    public static Task RespondAsync(HttpContext http, JsonObject body)
    {
        http.Response.ContentType = "application/json";
        return http.Response.WriteAsync(body.ToJsonString(), http.RequestAborted);
    }

    public static void RespondCreated(HttpContext http, string collection, BlobId blob)
    {
        http.Response.StatusCode = StatusCodes.Status201Created;
        http.Response.Headers.Location = $"/v2/{collection}/{blob.Digest}";
        http.Response.Headers[DigestHeader] = blob.Digest;
    }

    public static DistributionException Unavailable(BlobId blob) => new(503, "UNAVAILABLE",
        $"no reachable server has {blob.Digest}; start the other servers, or push the image again");

    private static DistributionException Unknown(BlobId blob) =>
        new(404, "BLOB_UNKNOWN", $"the namespace has no blob {blob.Digest}");

    private async Task SendAsync(HttpContext http, BlobId blob)
    {
        var size = blobs.SizeOf(blob) ?? throw Unknown(blob);
        var response = http.Response;
        response.ContentType = "application/octet-stream";
        response.ContentLength = size;
        response.Headers[DigestHeader] = blob.Digest;
        if (http.Request.Method == "HEAD") return;
        if (http.Request.GetTypedHeaders().Range?.Ranges.ToList() is [{ From: { } first } range] && first < size)
        {
            var last = Math.Min(range.To ?? size, size - 1);
            response.StatusCode = StatusCodes.Status206PartialContent;
            response.ContentLength = last - first + 1;
            response.Headers.ContentRange = $"bytes {first}-{last}/{size}";
            await response.SendFileAsync(blobs.PathOf(blob), first, response.ContentLength, http.RequestAborted);
            return;
        }

        using var hash = SHA256.Create();
        await using (var content = new CryptoStream(File.OpenRead(blobs.PathOf(blob)), hash, CryptoStreamMode.Read))
        {
            await content.CopyToAsync(response.Body, http.RequestAborted);
        }

        // The client detects this too. Its retry then gets a copy from another server.
        if (Convert.ToHexStringLower(hash.Hash!) != blob.Hex) sync.DeleteCorrupt(blob);
    }
}
