using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.ApiServer.Images;

/// <summary>
/// Serves authorized requests for <c>/v2/REPOSITORY/blobs/uploads/</c>. An upload exists only on the server that
/// started it.
/// </summary>
internal sealed class UploadEndpoint(BlobStore blobs, BlobReplicator replicator, TimeProvider time)
{
    // Docker uploads five layers at a time.
    private const int IdlePerNamespaceMax = 100;

    private static readonly TimeSpan HandoverTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, Task> _busy = new();

    // A request removes its upload from here while it runs, which makes it the only owner.
    private readonly ConcurrentDictionary<string, (BlobWriter Writer, TimeSpan Since)> _idle = new();

    public Task StartAsync(HttpContext http, ImageRepository repository)
    {
        // Mounts are declined, as the specification allows. A namespace's repositories share their blobs anyway.
        if (_idle.Count(upload => upload.Value.Writer.NamespaceUid == repository.NamespaceUid) >= IdlePerNamespaceMax)
        {
            throw new DistributionException(429, "TOOMANYREQUESTS",
                $"the namespace has {IdlePerNamespaceMax} unfinished uploads; finish them or wait until they expire");
        }

        var writer = blobs.Create(repository.NamespaceUid, isUpload: true);
        return ServeAsync(http, repository, Guid.NewGuid().ToString(), writer);
    }

    public async Task ContinueAsync(HttpContext http, ImageRepository repository, string id)
    {
        // A client can resume an interrupted upload before this server has finished the request that was cut.
        var key = $"{repository.NamespaceUid}/{id}";
        if (_busy.TryGetValue(key, out var earlier))
        {
            await earlier.WaitAsync(HandoverTimeout, time, http.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (!_idle.TryRemove(key, out var upload))
        {
            throw new DistributionException(404, "BLOB_UPLOAD_UNKNOWN",
                "the upload has expired, is in use, or was started on another server; push again");
        }

        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _busy[key] = finished.Task;
        try
        {
            await ServeAsync(http, repository, id, upload.Writer);
        }
        finally
        {
            _busy.TryRemove(KeyValuePair.Create(key, finished.Task));
            finished.SetResult();
        }
    }

    public void Expire(TimeSpan idleMax)
    {
        var idleSince = time.GetUptime() - idleMax;
        foreach (var upload in _idle)
        {
            if (upload.Value.Since <= idleSince && _idle.TryRemove(upload)) upload.Value.Writer.Dispose();
        }
    }

    private async Task ServeAsync(HttpContext http, ImageRepository repository, string id, BlobWriter writer)
    {
        var request = http.Request;
        var response = http.Response;
        var isOpen = false;
        try
        {
            response.StatusCode = StatusCodes.Status204NoContent;
            if (request.Method == "DELETE") return;
            if (request.Headers.ContentRange is [{ } range] && !range.StartsWith($"{writer.Length}-"))
            {
                response.StatusCode = StatusCodes.Status416RangeNotSatisfiable;
            }
            else if (request.Method != "GET")
            {
                BlobId? complete = request.Method == "PUT" || request.Query.ContainsKey("digest")
                    ? repository.BlobOf(request.Query["digest"].ToString())
                    : null;
                http.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = null;
                await writer.AppendAsync(request.Body, request.ContentLength, http.RequestAborted);
                if (complete is { } blob)
                {
                    writer.Commit(blob);
                    await replicator.ReplicateAsync([blob], http.RequestAborted);
                    BlobEndpoint.RespondCreated(http, $"{repository}/blobs", blob);
                    return;
                }

                response.StatusCode = StatusCodes.Status202Accepted;
            }

            response.Headers.Location = $"/v2/{repository}/blobs/uploads/{id}";
            response.Headers.Range = $"0-{Math.Max(0, writer.Length - 1)}";
            response.Headers["Docker-Upload-UUID"] = id;
            isOpen = true;
        }
        finally
        {
            // The client of an interrupted POST does not know the upload's ID.
            if (isOpen || (writer.IsInterrupted && request.Method is "PATCH" or "PUT"))
            {
                _idle[$"{repository.NamespaceUid}/{id}"] = (writer, time.GetUptime());
            }
            else writer.Dispose();
        }
    }
}
