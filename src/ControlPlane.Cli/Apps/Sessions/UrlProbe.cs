using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Cli.Apps.Sessions;

/// <summary>The result of requesting an app's URL.</summary>
/// <param name="Url">After a redirect to HTTPS.</param>
/// <param name="Problem">Null if the release responded.</param>
/// <param name="IsRefuted">Whether the proxy reported the problem. Any other may affect only this host.</param>
internal sealed record UrlProbe(Uri Url, string? Problem, bool IsRefuted = false)
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>The status code, if the proxy has confirmed that it is the release's.</summary>
    public int? Status { get; init; }

    /// <summary>Whether the proxy got no valid response from a pod.</summary>
    public bool IsBadGateway { get; init; }

    /// <summary>Requests the URL at the proxy's address, without DNS. Follows only a redirect to HTTPS.</summary>
    /// <param name="pods">The UIDs of the release's web pods.</param>
    [SuppressMessage("Security", "CA5359", Justification = "Sends no credentials, and the CA may be private.")]
    public static async Task<UrlProbe> SendAsync(Uri url, string address, List<string> pods, CancellationToken stop)
    {
        var trust = new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = Trust.Only([]),
            RemoteCertificateValidationCallback = (_, _, _, _) => true,
        };
        using var http = new HttpMessageInvoker(HttpHandlers.Create(trust, ProxyPolicy.Direct));
        using var request = new HttpRequestMessage(HttpMethod.Get, new UriBuilder(url) { Host = address }.Uri);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(Timeout);
        request.Headers.Host = url.Authority;
        if (pods.Count <= RouteProbe.PodsMax) request.Headers.Add(RouteProbe.Header, RouteProbe.ValueOf(pods));
        try
        {
            using var response = await http.SendAsync(request, limit.Token);
            var code = (int)response.StatusCode;
            if (response.Headers.TryGetValues(RouteProbe.Header, out var verdict))
            {
                return verdict.First() == "true" ? new(url, null) { Status = code }
                    : new(url, code >= 400 ? $"it responds with {code}" : "it leads to other pods", IsRefuted: true)
                    {
                        IsBadGateway = code == 502,
                    };
            }

            // With another controller, the status code is all that there is to check.
            return code == 308 && url.Scheme == "http"
                && response.Headers.Location is { IsAbsoluteUri: true, Scheme: "https" } next && next.Host == url.Host
                ? await SendAsync(next, address, pods, stop)
                : new(url, code >= 500 ? $"it responds with {code}" : null);
        }
        catch (Exception failure)
            when (failure is HttpRequestException or OperationCanceledException && !stop.IsCancellationRequested)
        {
            return new(url, failure is HttpRequestException ? failure.Message : "it timed out");
        }
    }
}
