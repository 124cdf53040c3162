using Microsoft.AspNetCore.Http;

namespace ControlPlane.Platform;

internal static class AcceptedEncodings
{
    public static bool AcceptsGzip(this HttpRequest request) => request.GetTypedHeaders().AcceptEncoding
        .Any(one => one.Value.Equals("gzip", StringComparison.OrdinalIgnoreCase) && one.Quality != 0);
}
