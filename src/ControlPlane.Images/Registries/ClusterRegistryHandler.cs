using System.Net;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Client.Http;

namespace ControlPlane.Images.Registries;

/// <summary>
/// Sends requests for <see cref="ImageTag.RegistryHost"/> to a server of the cluster with the connection's
/// credentials, and all others to their own host.
/// </summary>
internal sealed class ClusterRegistryHandler(ApiConnection cluster) : DelegatingHandler(RegistryClient.CreateHandler())
{
    // Short, because a request on a connection to a vanished server has no connect timeout.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(2);

    private HttpMessageInvoker? _shared;

    /// <summary>
    /// Saves a command a TLS handshake per request. Otherwise each request uses the current CAs and client certificate,
    /// as a daemon must.
    /// </summary>
    public bool ReusesConnections { get; init; }

    protected override void Dispose(bool disposing)
    {
        if (disposing) _shared?.Dispose();
        base.Dispose(disposing);
    }

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (request.RequestUri is not { Authority: ImageTag.RegistryHost } url)
        {
            return await base.SendAsync(request, cancellationToken);
        }

        var server = cluster.CurrentServer;
        try
        {
            var response = await SendToServerAsync(request, url, cancellationToken);

            // The caller retries a 503.
            if (response.StatusCode == HttpStatusCode.ServiceUnavailable) await FailOverAsync(cancellationToken);
            return response;
        }
        catch (Exception failure) when (
            failure is HttpRequestException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            await FailOverAsync(cancellationToken);
            if (cluster.CurrentServer == server) throw;
            return await SendToServerAsync(request, url, cancellationToken);
        }
    }

    private async Task<HttpResponseMessage> SendToServerAsync(
        HttpRequestMessage request, Uri url, CancellationToken cancellationToken)
    {
        // The response outlives its invoker.
        using var own = ReusesConnections ? null : NewInvoker();
        var servers = own ?? (_shared ??= NewInvoker());
        request.RequestUri = new(cluster.CurrentServer.AbsoluteUri.TrimEnd('/') + url.PathAndQuery);
        request.Headers.Authorization =
            cluster.Config.BearerToken?.Invoke() is { Length: > 0 } token ? new("Bearer", token) : null;
        try
        {
            // An upload's headers follow its body, so only the transport's idle timeout applies to it.
            if (cluster.Guard is { } guard && request.Content is null)
            {
                return await guard.SendAsync(servers, request, cluster.Time, cancellationToken);
            }

            var response = await servers.SendAsync(request, cancellationToken);
            if (cluster.Guard is not null) ResponseGuard.Check(request.RequestUri, response);
            return response;
        }
        finally
        {
            request.RequestUri = url;
        }
    }

    private HttpMessageInvoker NewInvoker() => new(HttpHandlers.Create(
        ClientTls.Of(cluster.Config), HttpHandlers.ProxyFor(cluster.Config.Servers), handler =>
        {
            handler.ConnectTimeout = TimeSpan.FromSeconds(15);
            handler.PooledConnectionIdleTimeout = IdleTimeout;
        }));

    // This request needs a quorum, so it leaves the connection on a healthy server if there is one.
    private async Task FailOverAsync(CancellationToken cancellationToken)
    {
        try
        {
            await cluster.FetchAsync(HttpMethod.Get, "/v2/", cancellationToken: cancellationToken);
        }
        catch (Exception failure) when (failure is ApiException or ServerUnreachableException)
        {
            // The caller reports the original failure.
            return;
        }
    }
}
