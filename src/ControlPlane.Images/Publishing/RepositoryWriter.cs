using System.Net;
using ControlPlane.Images.Registries;

namespace ControlPlane.Images.Publishing;

/// <summary>Pushes to one repository, per the OCI distribution specification. Retries transient failures.</summary>
internal sealed class RepositoryWriter(RepositorySession session, TimeProvider time)
{
    private const int AttemptsMax = 4;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    public async Task<bool> HasAsync(BlobSource blob, CancellationToken cancellationToken)
    {
        try
        {
            await RetryAsync(
                () => session.SendAsync(HttpMethod.Head, $"blobs/{blob.Digest}", _ => { }, cancellationToken),
                cancellationToken);
            return true;
        }
        catch (RegistryException absent) when (absent.Failure == RegistryFailure.Rejected)
        {
            // If this is a denial, the upload reports the reason.
            return false;
        }
    }

    /// <summary>Uploads a blob in one request, which is the only form that all registries support.</summary>
    public async Task UploadAsync(BlobSource blob, Action<long> onProgress, CancellationToken cancellationToken)
    {
        await using var content = await blob.OpenAsync(cancellationToken);
        await RetryAsync(async () =>
        {
            using var started = await session.SendAsync(HttpMethod.Post, "blobs/uploads/", _ => { }, cancellationToken);
            var upload = new Uri(started.RequestMessage!.RequestUri!, started.Headers.Location
                ?? throw new RegistryException("the registry started an upload without a Location header"));
            var url = new Uri($"{upload.AbsoluteUri}{(upload.Query.Length > 0 ? '&' : '?')}digest={blob.Digest}");
            try
            {
                return await session.SendAsync(HttpMethod.Put, url, request =>
                {
                    // Lets the registry reject a blob that exceeds its quota before it is sent.
                    request.Headers.ExpectContinue = true;
                    request.Content = new UploadContent(content) { OnProgress = onProgress };
                    request.Content.Headers.ContentType = new("application/octet-stream");
                }, cancellationToken);
            }
            catch (RegistryException lost) when (lost.Status == HttpStatusCode.NotFound)
            {
                // The server that started the upload has failed.
                throw new RegistryException(lost.Message, RegistryFailure.Transient, lost);
            }
        }, cancellationToken);
    }

    public Task PutManifestAsync(string version, byte[] manifest, CancellationToken cancellationToken) =>
        RetryAsync(() => session.SendAsync(HttpMethod.Put, $"manifests/{version}", request =>
        {
            request.Content = new UploadContent(new MemoryStream(manifest));
            request.Content.Headers.ContentType = new(PreparedImage.ManifestType);
        }, cancellationToken), cancellationToken);

    private async Task RetryAsync(Func<Task<HttpResponseMessage>> send, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                (await send()).Dispose();
                return;
            }
            catch (RegistryException error) when (error.Failure == RegistryFailure.Transient && attempt < AttemptsMax)
            {
                await Task.Delay(RetryInterval * attempt, time, cancellationToken);
            }
        }
    }
}
