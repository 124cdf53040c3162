using System.Globalization;
using Microsoft.AspNetCore.Http;
using Yarp.ReverseProxy.Forwarder;

namespace ControlPlane.IngressProxy;

/// <summary>Tells the pod about the client. Replaces any such headers from the client, who could forge them.</summary>
internal sealed class ForwardedHeaders : HttpTransformer
{
    public override async ValueTask TransformRequestAsync(HttpContext httpContext, HttpRequestMessage proxyRequest,
        string destinationPrefix, CancellationToken cancellationToken)
    {
        await base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
        var (request, headers) = (httpContext.Request, proxyRequest.Headers);
        foreach (var (name, _) in request.Headers)
        {
            if (IsReserved(name) && headers.NonValidated.Contains(name)) headers.Remove(name);
        }

        var address = httpContext.Connection.RemoteIpAddress!;
        var client = (address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address).ToString();
        headers.TryAddWithoutValidation("X-Forwarded-For", client);
        headers.TryAddWithoutValidation("X-Real-IP", client);
        headers.TryAddWithoutValidation("X-Forwarded-Proto", request.Scheme);
        headers.TryAddWithoutValidation("X-Forwarded-Host", request.Headers.Host.ToString());
        headers.TryAddWithoutValidation(
            "X-Forwarded-Port", httpContext.Connection.LocalPort.ToString(CultureInfo.InvariantCulture));
    }

    // CGI and WSGI applications cannot tell an underscore from a hyphen.
    private static bool IsReserved(string name)
    {
        name = name.Replace('_', '-');
        return name.StartsWith("X-Forwarded-", StringComparison.OrdinalIgnoreCase)
            || name.Equals("Forwarded", StringComparison.OrdinalIgnoreCase)
            || name.Equals("X-Real-IP", StringComparison.OrdinalIgnoreCase);
    }
}
