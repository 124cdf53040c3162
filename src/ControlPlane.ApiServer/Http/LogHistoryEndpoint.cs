using System.Buffers;
using System.Text.Json;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authorization;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves <see cref="HistoryQuery.Path"/>.</summary>
internal sealed class LogHistoryEndpoint(ILogHistory history)
{
    private const int FlushBytes = 32 << 10;

    /// <summary>Returns the permission that the caller needs: that for the log of every pod in the namespace.</summary>
    public static AccessRequest AccessOf(HttpRequest request) =>
        AccessRequest.For("get", Pod.Resource, request.Text("namespace"), subresource: "log");

    public async Task ServeAsync(HttpContext http)
    {
        var request = http.Request;
        if (request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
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
        };
        http.Response.ContentType = "application/jsonl";
        http.Response.Headers.CacheControl = "no-cache, private";
        var output = http.Response.BodyWriter;
        var unsentBytes = 0;
        await foreach (var line in history.ReadAsync(query, http.RequestAborted))
        {
            var json = JsonSerializer.SerializeToUtf8Bytes(line, HistoryJson.Default.HistoryLine);
            output.Write(json);
            output.Write("\n"u8);
            unsentBytes += json.Length;
            if (unsentBytes < FlushBytes && !line.IsNotice) continue;
            await output.SendAsync(http.RequestAborted);
            unsentBytes = 0;
        }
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
