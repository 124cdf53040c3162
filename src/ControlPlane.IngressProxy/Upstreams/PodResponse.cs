using System.Globalization;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>The head of a pod's HTTP/1 response.</summary>
/// <param name="Headers">The end-to-end headers.</param>
/// <param name="Length">The size of the body, or null if it is chunked or ends with the connection.</param>
/// <param name="Upgrade">The protocol to which a 101 switches.</param>
internal sealed record PodResponse(
    int Status, string Reason, HeaderList Headers, long? Length, bool IsChunked, bool KeepsAlive, string? Upgrade)
{
    /// <summary>The <c>Server</c> header of responses that have none.</summary>
    public const string ServerName = "controlplane";

    /// <exception cref="InvalidDataException">The head is malformed, or the end of its body is ambiguous.</exception>
    public static async ValueTask<PodResponse> ReadAsync(
        UpstreamConnection pod, string method, CancellationToken cancellationToken)
    {
        var parts = (await pod.ReadLineAsync(cancellationToken)).Split(' ', 3);
        if (parts is not ["HTTP/1.1" or "HTTP/1.0", { Length: 3 } code, ..]
            || Number(code) is not (>= 100 and var status))
        {
            throw new InvalidDataException("the response is not HTTP/1; for HTTP/2, set the Service's appProtocol");
        }

        var headers = await pod.ReadHeadersAsync(cancellationToken);
        var encoding = headers.Get("Transfer-Encoding");
        var upgrade = headers.Get("Upgrade");
        var declared = ContentLengthOf(headers);
        if (encoding is not null && !HeaderList.Same(encoding, "chunked"))
        {
            throw new InvalidDataException("the response has a Transfer-Encoding other than chunked");
        }

        // After a response that announces a body that it must not have, the next byte may be either.
        var isSuspect = encoding is not null && declared is not null
            || status is 204 or 205 && (declared > 0 || encoding is not null) || status == 205 && declared is null;
        var keepsAlive = parts[0] == "HTTP/1.1" && !headers.HasElement("Connection", "close") && !isSuspect;
        headers.RemoveHopByHop();
        headers.Remove("Content-Length");
        if (declared is not null && encoding is null && status is >= 200 and not (204 or 205))
        {
            headers.Add(("Content-Length", declared.Value.ToString(CultureInfo.InvariantCulture)));
        }

        var hasBody = method != "HEAD" && status is >= 200 and not (204 or 205 or 304);
        var length = encoding is null ? declared : null;
        var isChunked = hasBody && encoding is not null;
        var reason = parts is [_, _, var text] ? text : "";
        return new((int)status, reason, headers, hasBody ? length : 0, isChunked, keepsAlive, upgrade);
    }

    /// <exception cref="InvalidDataException">A header has a control character.</exception>
    public void CopyTo(HttpContext context)
    {
        context.Response.StatusCode = Status;

        // Kestrel has the usual status line ready.
        if (this is not { Status: 200, Reason: "OK" } && !Reason.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            context.Features.Get<IHttpResponseFeature>()!.ReasonPhrase = Reason;
        }

        var target = context.Response.Headers;
        try
        {
            foreach (var (name, value) in Headers) target[name] = StringValues.Concat(target[name], value);
        }
        catch (InvalidOperationException invalid)
        {
            throw new InvalidDataException($"a response header is malformed: {invalid.Message}");
        }

        if (target.Server.Count == 0) target.Server = ServerName;
    }

    private static long? Number(string digits) =>
        long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    private static long? ContentLengthOf(HeaderList headers)
    {
        if (headers.Get("Content-Length") is not { } all) return null;
        if (Number(all) is { } single) return single;
        var values = headers.Elements("Content-Length").Distinct().ToList();
        if (values is [var only] && Number(only) is { } number) return number;
        throw new InvalidDataException("the response has an invalid Content-Length");
    }
}
