using System.Text.Json;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authorization;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves <see cref="UsageHistoryReport.Path"/>.</summary>
internal sealed class UsageHistoryEndpoint(IUsageHistory history)
{
    /// <summary>Returns the permission that the caller needs, which is that for the current usage.</summary>
    public static AccessRequest AccessOf(HttpRequest request) => request.Flag("ofNodes")
        ? new("list", "metrics.k8s.io", "nodes", null, null, null, "")
        : new("list", "metrics.k8s.io", "pods", null, Filter(request, "namespace"), null, "");

    public async Task ServeAsync(HttpContext http)
    {
        var request = http.Request;
        if (request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var query = new UsageHistoryQuery
        {
            OfNodes = request.Flag("ofNodes"),
            Node = Filter(request, "node"),
            Namespace = Filter(request, "namespace"),
            Pod = Filter(request, "pod"),
            SinceSeconds = Seconds(request, "sinceSeconds"),
            StepSeconds = Seconds(request, "stepSeconds"),
        };
        var report = await history.ReadAsync(query, http.RequestAborted);
        http.Response.ContentType = "application/json";
        await JsonSerializer.SerializeAsync(
            http.Response.Body, report, UsageHistoryJson.Default.UsageHistoryReport, http.RequestAborted);
    }

    // The limit also keeps the query within the message size that agents accept.
    private static string? Filter(HttpRequest request, string name) => request.Text(name) switch
    {
        null or "" => null,
        { Length: > 253 } => throw ApiErrors.BadRequest($"{name}: must have at most 253 characters"),
        var text => text,
    };

    private static int Seconds(HttpRequest request, string name) => (request.Number(name) ?? 0) switch
    {
        >= 0 and <= int.MaxValue and var seconds => (int)seconds,
        var other => throw ApiErrors.BadRequest($"{name}: must be between 0 and {int.MaxValue}, not {other}"),
    };
}
