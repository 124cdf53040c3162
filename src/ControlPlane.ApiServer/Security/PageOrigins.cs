using ControlPlane.Api.Errors;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Security;

/// <summary>Decides which web pages may use the live streams. A browser shows its certificate to any page that connects
/// here, so pages of other addresses need leave.</summary>
/// <param name="allowed">Such as <c>https://board.example.com</c>.</param>
internal sealed class PageOrigins(IReadOnlyCollection<string> allowed)
{
    private const string LiveStreams = "/hubs/";

    /// <summary>Answers a browser that asks whether a page may send a request. Such a question has no caller.</summary>
    /// <returns>False: it is another request, or a page without leave.</returns>
    public bool TryAnswer(HttpContext http)
    {
        if (http.Request.Method != HttpMethods.Options || !http.Request.Path.StartsWithSegments("/hubs")
            || !Allows(http.Request.Headers.Origin.ToString()))
        {
            return false;
        }

        Admit(http);
        http.Response.Headers.AccessControlAllowMethods = "GET, POST, DELETE";
        http.Response.Headers.AccessControlAllowHeaders =
            http.Request.Headers.AccessControlRequestHeaders.ToString();
        http.Response.Headers.AccessControlMaxAge = "600";
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        return true;
    }

    /// <exception cref="ApiException">403: the page has no leave.</exception>
    public void Require(HttpContext http, string path)
    {
        if (path.StartsWith(LiveStreams, StringComparison.Ordinal)) RequireLeave(http);
    }

    /// <summary>The same for a stream at another path: browsers let every page open a WebSocket.</summary>
    /// <exception cref="ApiException">403: the page has no leave.</exception>
    public void RequireLeave(HttpContext http)
    {
        if (http.Request.Headers.Origin.ToString() is not { Length: > 0 } origin) return;
        if (Uri.TryCreate(origin, UriKind.Absolute, out var page) && page.Authority == http.Request.Host.Value) return;
        if (!Allows(origin))
        {
            throw ApiErrors.ForbiddenPath($"pages of {origin} may not use the live streams of {http.Request.Host};"
                + $" start the server with --allowed-origins {origin} if they may");
        }

        Admit(http);
    }

    /// <summary>As <see cref="RequireLeave"/>, but lets the WebSockets of client libraries pass: some must send an
    /// arbitrary <c>Origin</c>.</summary>
    /// <exception cref="ApiException">403: a browser's page is not on the allow list.</exception>
    public void RequireAllowedBrowser(HttpContext http)
    {
        // A script can neither set nor remove these headers in a WebSocket handshake.
        var headers = http.Request.Headers;
        var mayBeBrowser = !http.WebSockets.IsWebSocketRequest || headers.ContainsKey("Sec-Fetch-Mode")
            || headers.AcceptLanguage.Count > 0
            || headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal);
        if (mayBeBrowser) RequireLeave(http);
    }

    private bool Allows(string origin) => allowed.Contains(origin, StringComparer.OrdinalIgnoreCase);

    private static void Admit(HttpContext http)
    {
        http.Response.Headers.AccessControlAllowOrigin = http.Request.Headers.Origin.ToString();
        http.Response.Headers.AccessControlAllowCredentials = "true";
        http.Response.Headers.Vary = "Origin";
    }
}
