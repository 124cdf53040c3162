using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>Recognizes the requests that ask a server to wait, so that leaving one is no sign of a slow site.</summary>
internal static class LongPolls
{
    // Those of Kubernetes, Consul, Matrix, CouchDB and others.
    private static readonly string[] Parameters = ["watch", "wait", "timeout", "follow", "feed"];

    // Those of Socket.IO, SockJS and others. Only whole words match, because /polls/ is an ordinary page.
    private static readonly string[] Words = ["poll", "polling", "longpoll", "longpolling", "xhr", "xhr_streaming"];

    public static bool Matches(HttpRequest request)
    {
        var headers = request.Headers;
        if (Contains(headers.Accept.ToString(), "text/event-stream")) return true;
        if (Contains(headers["Prefer"].ToString(), "wait=")) return true;
        if (Contains(request.ContentType, "application/grpc")) return !headers.ContainsKey("grpc-timeout");
        var words = $"{request.Path}{request.QueryString}".Split(['/', '?', '&', '=', '-', '.']);
        return Parameters.Any(request.Query.ContainsKey)
            || words.Intersect(Words, StringComparer.OrdinalIgnoreCase).Any();
    }

    private static bool Contains(string? text, string part) =>
        text?.Contains(part, StringComparison.OrdinalIgnoreCase) == true;
}
