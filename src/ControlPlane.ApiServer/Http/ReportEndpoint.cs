using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves <see cref="PodReports"/>.</summary>
internal sealed class ReportEndpoint(ApiPipeline pipeline, RequestBody bodies)
{
    /// <summary>
    /// The permission that the caller needs. It is cluster-wide, because a batch can span namespaces.
    /// </summary>
    public static readonly AccessRequest Access = new("patch", "", "pods", "status", null, null, "");

    public async Task ServeAsync(HttpContext http, Caller caller)
    {
        http.Request.RequirePost();
        using var body = await bodies.ReadPatchesAsync(http.Request, http.RequestAborted);
        using var sent = body.Content;
        var reports = sent.RootElement;
        if (reports.ValueKind != JsonValueKind.Array || reports.GetArrayLength() > PodReports.CountMax)
        {
            throw ApiErrors.BadRequest($"the body must be a list of at most {PodReports.CountMax} reports");
        }

        Write[] writes = [.. reports.EnumerateArray().Select((report, index) => Read(report, index, caller))];
        await pipeline.Context.ExecuteAsync(writes, http.RequestAborted);
        if (pipeline.Audit is { } audit) Audit(audit, AuditOrigin.Of(http, "pod-reports"), caller, reports, writes);
        var stored = new JsonArray([.. writes.Select(write => (JsonNode)(write.Rejection is null))]);
        await SmallBody.RespondAsync(http, new() { ["stored"] = stored });
    }

    // Logs each report as the patch that a kubelet would have sent.
    private static void Audit(AuditLog audit, AuditOrigin origin, Caller caller, JsonElement reports, Write[] writes)
    {
        foreach (var (report, write) in reports.EnumerateArray().Zip(writes))
        {
            var access = Access with { Namespace = report.TextOrNull("namespace"), Name = report.TextOrNull("name") };
            audit.Begin(caller, access, origin)?.SetRequest(JsonMarshal.GetRawUtf8Value(report.GetProperty("patch")))
                .Complete(200, write.Rejection?.Status);
        }
    }

    private PodReport Read(JsonElement report, int index, Caller caller) =>
        report.TextOrNull("namespace") is { Length: > 0 } @namespace
            && report.TextOrNull("name") is { Length: > 0 } name
            && report.TryGetProperty("patch", out var patch) && patch.ValueKind == JsonValueKind.Object
            ? new(pipeline.Admission, new ResourceKey(Pod.Resource, @namespace, name), patch, caller)
            : throw ApiErrors.BadRequest($"[{index}]: a report needs the strings namespace and name, and a patch");
}
