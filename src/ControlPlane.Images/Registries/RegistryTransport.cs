using System.Net;
using System.Net.Http.Headers;
using System.Security.Authentication;
using ControlPlane.Api.Kinds.ImageTags;

namespace ControlPlane.Images.Registries;

/// <summary>
/// The HTTP transport for registries and their token services. Follows redirects, applies an idle timeout, and converts
/// network failures to <see cref="RegistryException"/>.
/// </summary>
/// <param name="http">Must not follow redirects itself, since .NET drops credentials even on the same host.</param>
/// <param name="image">The image that all requests are for.</param>
internal sealed class RegistryTransport(HttpMessageInvoker http, ImageReference image, TimeProvider time)
{
    /// <summary>A request is aborted if no data arrives for this long. There is no overall timeout.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    private const int RedirectsMax = 10;
    private const int DocumentSizeMaxBytes = 4 << 20;

    // After the last byte of an upload, a registry verifies and replicates it.
    private static readonly TimeSpan CommitTimeout = TimeSpan.FromMinutes(10);

    private static readonly ProductInfoHeaderValue UserAgent = new("controlplane", Product.Version);

    /// <summary>Sends a request and returns the final response once its headers have arrived.</summary>
    /// <param name="authorization">Sent to the origin of <paramref name="url"/> only.</param>
    /// <param name="prepare">Adds headers or a body; called again for each redirect.</param>
    public async Task<HttpResponseMessage> SendAsync(HttpMethod method, Uri url,
        AuthenticationHeaderValue? authorization, Action<HttpRequestMessage>? prepare,
        CancellationToken cancellationToken)
    {
        var target = url;
        for (var redirects = 0; redirects <= RedirectsMax; redirects++)
        {
            if (target.Scheme is not ("http" or "https"))
            {
                throw new RegistryException($"{OriginOf(url)} refers to a {target.Scheme} URL, which is not HTTP");
            }

            RequireOwnRepository(target);
            using var request = new HttpRequestMessage(method, target);
            request.Headers.UserAgent.Add(UserAgent);
            if (OriginOf(target) == OriginOf(url)) request.Headers.Authorization = authorization;
            prepare?.Invoke(request);
            var response = await GuardAsync(
                target, limit => http.SendAsync(request, limit), cancellationToken, request.Content as UploadContent);
            response.RequestMessage ??= request;
            if ((int)response.StatusCode is not (301 or 302 or 303 or 307 or 308)
                || response.Headers.Location is not { } location)
            {
                return response;
            }

            response.Dispose();
            target = new(target, location);

            // The body of a POST contains a refresh token.
            if (method == HttpMethod.Post && OriginOf(target) != OriginOf(url))
            {
                throw new RegistryException($"{OriginOf(url)} redirects credentials to {OriginOf(target)}");
            }
        }

        throw new RegistryException($"{OriginOf(url)} redirects more than {RedirectsMax} times");
    }

    /// <summary>
    /// Streams a response's body to <paramref name="consume"/>. Exceptions from the callback are not treated as network
    /// failures.
    /// </summary>
    public async Task ReadAsync(HttpResponseMessage response, Func<ReadOnlyMemory<byte>, ValueTask> consume,
        CancellationToken cancellationToken)
    {
        var url = response.RequestMessage!.RequestUri!;
        await using var body = await GuardAsync(url, response.Content.ReadAsStreamAsync, cancellationToken);
        var buffer = new byte[1 << 16];
        while (await GuardAsync(url, limit => body.ReadAsync(buffer, limit).AsTask(), cancellationToken)
            is var count and > 0)
        {
            await consume(buffer.AsMemory(0, count));
        }
    }

    /// <summary>Reads a whole manifest, token or error body.</summary>
    public async Task<byte[]> ReadDocumentAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        using var document = new MemoryStream();
        await ReadAsync(response, chunk => document.Length + chunk.Length <= DocumentSizeMaxBytes
            ? document.WriteAsync(chunk, cancellationToken)
            : throw new RegistryException(
                $"{OriginOf(response.RequestMessage!.RequestUri!)}: the response is longer than 4 MiB"),
            cancellationToken);
        return document.ToArray();
    }

    /// <summary>
    /// Returns the scheme, host and port. The rest of a URL can contain a signature and must not appear in messages.
    /// </summary>
    public static string OriginOf(Uri url) => $"{url.Scheme}://{url.Authority}";

    public static bool IsTransient(HttpStatusCode status) => (int)status is 408 or 429 or (>= 500 and not 501);

    // Requests to the cluster carry the node's or the user's credentials. A redirect, a token realm, a layer's URL or
    // another spelling of the host must not use those for another namespace's images, or for the API.
    private void RequireOwnRepository(Uri url)
    {
        var isOwn = image.Registry == ImageTag.RegistryHost
            && url.AbsolutePath.StartsWith($"/v2/{image.Repository}/", StringComparison.Ordinal);
        if (isOwn || url.Host != ImageTag.RegistryHost) return;
        throw new RegistryException($"{image} refers to the cluster's registry, whose images must be named exactly "
            + $"{ImageTag.RegistryHost}/NAMESPACE/NAME");
    }

    private async Task<T> GuardAsync<T>(
        Uri url, Func<CancellationToken, Task<T>> wait, CancellationToken cancellationToken, UploadContent? body = null)
    {
        using var idle = new CancellationTokenSource(IdleTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, idle.Token);
        body?.OnProgress += sent => idle.CancelAfter(sent == body.Headers.ContentLength ? CommitTimeout : IdleTimeout);
        try
        {
            return await wait(limit.Token);
        }
        catch (Exception failure) when (failure is OperationCanceledException or HttpRequestException or IOException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var (reason, kind) = failure switch
            {
                _ when idle.IsCancellationRequested =>
                    ($"timed out: no data for {IdleTimeout.TotalSeconds:0}s", RegistryFailure.Transient),
                OperationCanceledException => ("timed out while connecting", RegistryFailure.Transient),
                { InnerException: AuthenticationException handshake } =>
                    ($"{handshake.GetBaseException().Message.TrimEnd('.')}. The node must trust the registry's CA, "
                        + "and the registry must send its full certificate chain; for a registry without TLS, start "
                        + "the agent with --registries", RegistryFailure.Unreachable),
                HttpRequestException
                {
                    HttpRequestError: HttpRequestError.NameResolutionError or HttpRequestError.ConnectionError
                        or HttpRequestError.ProxyTunnelError,
                } => (failure.Message, RegistryFailure.Unreachable),
                _ => (failure.GetBaseException().Message, RegistryFailure.Transient),
            };
            throw new RegistryException($"{OriginOf(url)}: {reason}", kind, failure);
        }
    }
}
