using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// The CORS policy for live streams. Browsers send the client certificate on cross-origin requests too, so other
/// origins must be on the allow list.
/// </summary>
/// <param name="allowed">Origins such as <c>https://board.example.com</c>.</param>
internal sealed class CorsPolicy(IReadOnlyCollection<string> allowed)
{
    private const string LiveStreams = "/hubs/";

    /// <summary>Responds to a CORS preflight request, which carries no credentials.</summary>
    /// <returns>False if this is not a preflight request from an allowed origin.</returns>
    public bool TryHandlePreflight(HttpContext http)
    {
        if (!http.Request.Path.StartsWithSegments("/hubs") || !Allows(http.Request.Headers.Origin.ToString()))
        {
            return false;
        }

        // Set before authentication, so that a page can tell a 401 from an unreachable server.
        SetCorsHeaders(http);
        if (http.Request.Method != HttpMethods.Options) return false;
        http.Response.Headers.AccessControlAllowMethods = "GET, POST, DELETE";
        http.Response.Headers.AccessControlAllowHeaders =
            http.Request.Headers.AccessControlRequestHeaders.ToString();
        http.Response.Headers.AccessControlMaxAge = "600";
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        return true;
    }

    /// <exception cref="ApiException">403 if the origin is not allowed.</exception>
    public void Require(HttpContext http, string path)
    {
        if (path.StartsWith(LiveStreams, StringComparison.Ordinal)) RequireAllowedOrigin(http);
    }

    /// <summary>Checks the origin on any path. Browsers do not apply CORS to WebSockets, so the server must.</summary>
    /// <exception cref="ApiException">403 if the origin is not allowed.</exception>
    public void RequireAllowedOrigin(HttpContext http)
    {
        if (http.Request.Headers.Origin.ToString() is not { Length: > 0 } origin) return;
        if (Uri.TryCreate(origin, UriKind.Absolute, out var page) && page.Authority == http.Request.Host.Value) return;
        if (!Allows(origin))
        {
            throw ApiErrors.ForbiddenPath($"pages of {origin} may not use the live streams of {http.Request.Host};"
                + $" start the server with --allowed-origins {origin} if they may");
        }

        SetCorsHeaders(http);
    }

    /// <summary>
    /// Like <see cref="RequireAllowedOrigin"/>, but accepts WebSockets from client libraries, some of which must send
    /// an arbitrary <c>Origin</c>.
    /// </summary>
    /// <exception cref="ApiException">403 if a browser's origin is not allowed.</exception>
    public void RequireAllowedBrowser(HttpContext http)
    {
        // A script can neither set nor remove these headers in a WebSocket handshake.
        var headers = http.Request.Headers;
        var mayBeBrowser = !http.WebSockets.IsWebSocketRequest || headers.ContainsKey("Sec-Fetch-Mode")
            || headers.AcceptLanguage.Count > 0
            || headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal);
        if (mayBeBrowser) RequireAllowedOrigin(http);
    }

    private bool Allows(string origin) => allowed.Contains(origin, StringComparer.OrdinalIgnoreCase);

    private static void SetCorsHeaders(HttpContext http)
    {
        http.Response.Headers.AccessControlAllowOrigin = http.Request.Headers.Origin.ToString();
        http.Response.Headers.AccessControlAllowCredentials = "true";
        http.Response.Headers.Vary = "Origin";
    }
}
