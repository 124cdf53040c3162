using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.ApiServer.Limits;

/// <summary>
/// Bounds the memory that open requests hold in large URLs and headers. It precedes authentication: with HPACK, a few
/// hundred bytes expand to a megabyte, which stays allocated until the client has read the response. Thread-safe.
/// </summary>
internal sealed class HeaderBudget
{
    // A request up to this size is not counted, so a spent budget does not affect it.
    private const int ExemptSizeBytes = 32 * 1024;

    private const long SizeMaxBytes = 64 * 1024 * 1024;

    private long _usedBytes;

    public Task InvokeAsync(HttpContext http, RequestDelegate next)
    {
        var sizeBytes = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.Length;
        foreach (var (name, values) in http.Request.Headers)
        {
            foreach (var value in values) sizeBytes += name.Length + (value?.Length ?? 0);
        }

        return sizeBytes <= ExemptSizeBytes ? next(http) : ServeLargeAsync(http, next, sizeBytes - ExemptSizeBytes);
    }

    private async Task ServeLargeAsync(HttpContext http, RequestDelegate next, int excessBytes)
    {
        try
        {
            if (Interlocked.Add(ref _usedBytes, excessBytes) <= SizeMaxBytes) await next(http);
            else
            {
                // No body, because flow control could hold that back, and the request with it.
                http.Response.StatusCode = StatusCodes.Status429TooManyRequests;
                http.Response.Headers.RetryAfter = "1";
            }
        }
        finally
        {
            // Kestrel pools finished streams with their headers, and Clear keeps the values of known headers.
            foreach (var name in http.Request.Headers.Keys.ToList()) http.Request.Headers.Remove(name);
            Interlocked.Add(ref _usedBytes, -excessBytes);
        }
    }
}
