using System.Net;
using System.Security.Cryptography;

namespace ControlPlane.Images.Registries;

/// <summary>
/// Reads the manifests and blobs of one repository, per the OCI distribution specification. Retries transient failures,
/// then throws <see cref="RegistryException"/>.
/// </summary>
internal sealed class RepositoryClient(RegistryTransport transport, RepositorySession session, ImageReference image,
    PullProgress progress, TimeProvider time)
{
    // An attempt that makes progress resets the count.
    private const int AttemptsMax = 5;

    private const int ConfigSizeMaxBytes = 32 << 20;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    // A longer Retry-After fails the pull, so that the pod's status shows why it is waiting.
    private static readonly TimeSpan RetryAfterMax = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Resolves the image name to a manifest digest with HEAD, which registries do not count as a pull.
    /// </summary>
    /// <returns>
    /// Null if HEAD is inconclusive. Call <see cref="GetManifestAsync"/> for the digest or the error.
    /// </returns>
    public async Task<ContentDigest?> ResolveAsync(CancellationToken cancellationToken)
    {
        try
        {
            using var response = await RetryAsync(() => session.SendAsync(
                HttpMethod.Head, $"manifests/{image.Version}", AcceptManifests, cancellationToken), cancellationToken);
            return image.Digest ?? (response.Headers.TryGetValues("Docker-Content-Digest", out var values)
                ? ContentDigest.TryParse(values.First()) : null);
        }
        catch (RegistryException rejected) when (rejected.Failure == RegistryFailure.Rejected)
        {
            // A HEAD response has no body with the reason, and some registries do not support the method.
            return null;
        }
    }

    /// <summary>Reads a manifest, and verifies it if it is requested by digest.</summary>
    /// <param name="version">A tag or a digest.</param>
    public async Task<byte[]> GetManifestAsync(string version, CancellationToken cancellationToken)
    {
        var bytes = await RetryAsync(async () =>
        {
            using var response = await session.SendAsync(
                HttpMethod.Get, $"manifests/{version}", AcceptManifests, cancellationToken);
            return await transport.ReadDocumentAsync(response, cancellationToken);
        }, cancellationToken);
        var digest = ContentDigest.Of(bytes);
        return ContentDigest.TryParse(version) is not { } wanted || wanted == digest ? bytes
            : throw new RegistryException($"{image.Registry} responded with {digest} when asked for {wanted}");
    }

    /// <summary>
    /// Downloads and verifies a blob, resuming after a broken connection. If the registry fails, tries the descriptor's
    /// <c>urls</c> without credentials.
    /// </summary>
    /// <param name="target">An empty, seekable stream. It is rewound on return.</param>
    public async Task DownloadAsync(ContentDescriptor blob, Stream target, CancellationToken cancellationToken)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var fallbacks = new Queue<Uri>(
            blob.Urls.Select(url => Uri.TryCreate(url, UriKind.Absolute, out var valid) ? valid : null).OfType<Uri>());
        for (Uri? source = null; ; source = fallbacks.Dequeue())
        {
            try
            {
                await RetryAsync(
                    () => ResumeAsync(blob, source, target, hash, cancellationToken), cancellationToken, target);
                break;
            }
            catch (RegistryException failure) when (fallbacks.Count > 0)
            {
                progress.RecordRetry(failure.Message);
            }
        }

        var found = ContentDigest.Of(hash);
        if (found != blob.Content) throw new RegistryException($"{blob.Digest} is corrupt: got {found}");
        target.Position = 0;
    }

    public async Task<byte[]> ReadConfigAsync(ContentDescriptor config, CancellationToken cancellationToken)
    {
        if (config.Size > ConfigSizeMaxBytes)
        {
            throw new InvalidDataException(
                $"the image's configuration is {config.Size} bytes; the limit is {ConfigSizeMaxBytes}");
        }

        using var bytes = new MemoryStream();
        await DownloadAsync(config, bytes, cancellationToken);
        return bytes.ToArray();
    }

    /// <param name="source">A fallback URL, or null for the registry.</param>
    /// <returns>The size of the blob.</returns>
    private async Task<long> ResumeAsync(
        ContentDescriptor blob, Uri? source, Stream target, IncrementalHash hash, CancellationToken cancellationToken)
    {
        var length = target.Length;
        if (length == blob.Size && length > 0) return length;
        void Prepare(HttpRequestMessage request)
        {
            request.Headers.TryAddWithoutValidation("Accept", "*/*");
            if (length > 0) request.Headers.Range = new(length, null);
        }

        using var response = source is null
            ? await session.SendAsync(HttpMethod.Get, $"blobs/{blob.Content}", Prepare, cancellationToken)
            : await session.EnsureSuccessAsync(
                await transport.SendAsync(HttpMethod.Get, source, null, Prepare, cancellationToken), cancellationToken);

        // A server may ignore the range or start earlier than requested.
        var skip = length - (response.StatusCode != HttpStatusCode.PartialContent ? 0
            : Math.Min(length, response.Content.Headers.ContentRange?.From ?? length));
        await transport.ReadAsync(response, chunk =>
        {
            var known = (int)Math.Min(skip, chunk.Length);
            skip -= known;
            chunk = chunk[known..];
            if ((length += chunk.Length) > blob.Size)
            {
                throw new RegistryException($"{blob.Digest} is longer than the {blob.Size} bytes announced");
            }

            hash.AppendData(chunk.Span);
            progress.AddReceived(chunk.Length);
            return target.WriteAsync(chunk, cancellationToken);
        }, cancellationToken);
        return length == blob.Size ? length : throw new RegistryException(
            $"{image.Registry}: {blob.Digest} ended after {length} of {blob.Size} bytes", RegistryFailure.Transient);
    }

    /// <param name="download">
    /// The stream that attempts write to, if any. Once it has content, connection failures are retried too, in case the
    /// registry is restarting.
    /// </param>
    private async Task<T> RetryAsync<T>(
        Func<Task<T>> attempt, CancellationToken cancellationToken, Stream? download = null)
    {
        for (var failures = 0; ;)
        {
            var before = download?.Length;
            try
            {
                return await attempt();
            }
            catch (RegistryException failure) when (failure.Failure == RegistryFailure.Transient
                || failure.Failure == RegistryFailure.Unreachable && before > 0)
            {
                failures = download?.Length > before ? 0 : failures + 1;
                if (failures == AttemptsMax || failure.RetryAfter > RetryAfterMax) throw;
                progress.RecordRetry(failure.Message);
                var pause = RetryInterval * failures;
                await Task.Delay(
                    failure.RetryAfter > pause ? failure.RetryAfter.Value : pause, time, cancellationToken);
            }
        }
    }

    private static void AcceptManifests(HttpRequestMessage request) =>
        request.Headers.TryAddWithoutValidation("Accept", ImageManifest.MediaTypes);
}
