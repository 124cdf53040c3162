using System.Buffers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authorization;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves <see cref="HistoryQuery.Path"/>.</summary>
internal sealed class LogHistoryEndpoint(ILogHistory history)
{
    private const int FlushBytes = 60 << 10;

    /// <summary>Returns the permission that the caller needs: that for the log of every pod in the namespace.</summary>
    public static AccessRequest AccessOf(HttpRequest request) =>
        AccessRequest.For("get", Pod.Resource, request.Text("namespace"), subresource: "log");

    public async Task ServeAsync(HttpContext http)
    {
        var request = http.Request;
        if (request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var isCompact = request.Flag("compact");
        var query = new HistoryQuery(request.Text("namespace"))
        {
            App = Filter(request, "app"),
            Source = Filter(request, "source"),
            Owner = Filter(request, "owner"),
            Container = Filter(request, "container"),
            Since = Time(request, "sinceTime"),
            Until = Time(request, "untilTime"),
            Grep = Filter(request, "grep"),
            Tail = request.Number("tailLines"),
            AllowsBlocks = isCompact,
        };
        http.Response.ContentType = isCompact ? "application/octet-stream" : "application/jsonl";
        http.Response.Headers.CacheControl = "no-cache, private";
        var output = http.Response.BodyWriter;

        // Each call of the response's writer takes a lock, so lines are collected first.
        var unsent = new ArrayBufferWriter<byte>();
        var encoder = new HistoryEncoder(unsent, isCompact);
        await foreach (var line in history.ReadAsync(query, http.RequestAborted))
        {
            encoder.Write(line);
            if (unsent.WrittenCount < FlushBytes && !line.IsNotice) continue;
            unsent.WrittenSpan.CopyTo(output.GetSpan(unsent.WrittenCount));
            output.Advance(unsent.WrittenCount);
            unsent.ResetWrittenCount();
            await output.SendAsync(http.RequestAborted);
        }

        output.Write(unsent.WrittenSpan);
    }

    private static string? Filter(HttpRequest request, string name) =>
        request.Text(name) is { Length: > 0 } text ? text : null;

    private static DateTimeOffset? Time(HttpRequest request, string name)
    {
        if (Filter(request, name) is not { } text) return null;
        if (Timestamps.TryParse(text, out var time)) return time;
        throw ApiErrors.BadRequest($"{name}: cannot read \"{text}\" as a time; write it like 2026-01-02T15:04:05Z");
    }
}
