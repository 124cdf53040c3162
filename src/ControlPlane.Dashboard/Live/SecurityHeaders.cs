using Microsoft.AspNetCore.Http;

namespace ControlPlane.Dashboard.Live;

/// <summary>The headers of every dashboard response. The CSP allows no inline script or style.</summary>
internal static class SecurityHeaders
{
    public static void Add(HttpContext context)
    {
        var headers = context.Response.Headers;
        headers.ContentSecurityPolicy =
            "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'";
        headers.XContentTypeOptions = "nosniff";
        headers["Referrer-Policy"] = "no-referrer";
        headers.CacheControl = "no-store";

        // Keeps nginx from buffering the streams.
        headers["X-Accel-Buffering"] = "no";
    }
}
