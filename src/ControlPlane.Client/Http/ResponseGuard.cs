using System.Net;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Client.Http;

/// <summary>
/// Ends a command's request if the server stays silent, or is not an API server. Daemons and plug-ins have no guard:
/// they retry, use long polls, and may fetch pages.
/// </summary>
/// <param name="timeout">Replaces the default timeouts. May be infinite.</param>
internal sealed class ResponseGuard(TimeSpan? timeout = null)
{
    // Longer than the slow connect timeout, and than a server waits for a quorum.
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(30);

    // A server cancels a write after 60 s, and its own error says more than ours.
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(70);

    // A snapshot or a key rotation takes time in proportion to the store. A listing of the backup storage also waits
    // for a stalled request to S3, which the server repeats after 30 s.
    private static readonly TimeSpan AdministrationTimeout = TimeSpan.FromMinutes(5);

    /// <summary>Sends a request, and returns once the headers have arrived.</summary>
    /// <exception cref="HttpRequestException">Has an inner <see cref="TimeoutException"/> if they did not.</exception>
    /// <exception cref="UserException">The response is not from the API.</exception>
    public async Task<HttpResponseMessage> SendAsync(
        HttpMessageInvoker http, HttpRequestMessage request, TimeProvider time, CancellationToken cancellationToken)
    {
        // A redirect changes the request.
        var url = request.RequestUri!;
        var limit = timeout ?? DefaultTimeoutOf(request.Method, url.AbsolutePath);
        using var deadline = new CancellationTokenSource(limit, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        HttpResponseMessage response;
        try
        {
            response = await http.SendAsync(request, either.Token);
        }
        catch (OperationCanceledException)
            when (deadline.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            var message = $"{url.GetLeftPart(UriPartial.Path)} did not respond within {limit.TotalSeconds} s; check "
                + "the server, or raise --request-timeout";
            throw new HttpRequestException(message, new TimeoutException(message));
        }

        Check(url, response);
        return response;
    }

    /// <exception cref="UserException">The response is a web page. It has been disposed.</exception>
    public static void Check(Uri url, HttpResponseMessage response)
    {
        // A load balancer reports an outage or a limit with a page, and the caller may retry or fail over.
        if (response.StatusCode is HttpStatusCode.RequestEntityTooLarge or >= HttpStatusCode.TooManyRequests) return;
        var type = response.Content.Headers.ContentType?.MediaType;
        if (type?.Contains("html", StringComparison.OrdinalIgnoreCase) != true) return;
        response.Dispose();
        throw new UserException($"{url.GetLeftPart(UriPartial.Path)} returned a web page ({(int)response.StatusCode}, "
            + $"{type}) instead of an API response; check the kubeconfig's server, and that no login page is in "
            + "front of it");
    }

    private static TimeSpan DefaultTimeoutOf(HttpMethod method, string path)
    {
        var isAdministration = path.Contains("/controlplane/v1/", StringComparison.Ordinal);
        if (method != HttpMethod.Get) return isAdministration ? AdministrationTimeout : WriteTimeout;

        // The server waits 30 s for an agent.
        if (path.EndsWith(TaskResult.Path, StringComparison.Ordinal)) return WriteTimeout;
        var isSnapshot = isAdministration && path.EndsWith("/snapshot", StringComparison.Ordinal);
        var listsBackups = path.EndsWith(BackupHistoryList.Path, StringComparison.Ordinal);
        return isSnapshot || listsBackups ? AdministrationTimeout : ReadTimeout;
    }
}
