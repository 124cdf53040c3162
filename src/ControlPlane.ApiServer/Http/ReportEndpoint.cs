using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Security;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves <see cref="PodReports"/>.</summary>
internal sealed class ReportEndpoint(ApiPipeline pipeline, RequestBody bodies)
{
    /// <summary>The right that a caller needs: the reports may be of any namespace.</summary>
    public static readonly AccessRequest Access = new("patch", "", "pods", "status", null, null, "");

    public async Task ServeAsync(HttpContext http, Caller caller)
    {
        http.Request.RequirePost();
        using var body = await bodies.ReadPatchAsync(http.Request, http.RequestAborted);
        if (body.Content is not JsonArray { Count: <= PodReports.CountMax } reports)
        {
            throw ApiErrors.BadRequest($"the body must be a list of at most {PodReports.CountMax} reports");
        }

        Write[] writes = [.. reports.Select((report, index) => Read(report, index, caller))];
        await pipeline.Context.CarryOutAsync(writes, http.RequestAborted);
        var stored = new JsonArray([.. writes.Select(write => (JsonNode)(write.Refusal is null))]);
        await SmallBody.AnswerAsync(http, new() { ["stored"] = stored });
    }

    private PodReport Read(JsonNode? report, int index, Caller caller) =>
        report.TryGetText(out var @namespace, "namespace") && report.TryGetText(out var name, "name")
            && report.Object("patch") is { } patch
            ? new(pipeline.Context, new(Pod.Resource, @namespace, name), patch, caller)
            : throw ApiErrors.BadRequest($"[{index}]: a report needs the texts namespace and name, and a patch");
}
