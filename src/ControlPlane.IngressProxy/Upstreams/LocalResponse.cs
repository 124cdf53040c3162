using System.Text;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>A response that the proxy gives instead of a pod.</summary>
internal sealed record LocalResponse(int Status, string Message)
{
    public string? Location { get; init; }

    /// <summary>The value of <c>WWW-Authenticate</c>.</summary>
    public string? Challenge { get; init; }

    /// <summary>Whether the message is an HTML page.</summary>
    public bool IsPage { get; init; }

    /// <summary>Whether the rule could not be evaluated.</summary>
    public bool IsFailure { get; private init; }

    public static LocalResponse Failure(int status, string cause) =>
        new(status, $"{cause}; see the events of the Ingress") { IsFailure = true };

    public static LocalResponse Redirect(int status, string url) => new(status, "redirected") { Location = url };

    public Task WriteAsync(HttpResponse response)
    {
        var body = Encoding.UTF8.GetBytes(IsPage ? Message : $"{Status}: {Message}\n");
        response.StatusCode = Status;
        response.Headers.Server = PodResponse.ServerName;
        if (Status == 204) return Task.CompletedTask;
        response.ContentType = IsPage ? "text/html; charset=utf-8" : "text/plain";
        response.ContentLength = body.Length;
        if (Location is not null) response.Headers.Location = Location;
        if (Challenge is not null) response.Headers.WWWAuthenticate = Challenge;
        if (IsPage) response.Headers.CacheControl = "no-store";
        return response.Body.WriteAsync(body).AsTask();
    }
}
