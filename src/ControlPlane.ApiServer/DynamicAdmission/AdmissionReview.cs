using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Backends;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>A webhook's verified response.</summary>
/// <param name="Denial">The error for the client, or null if the request is allowed.</param>
/// <param name="Patch">A JSON patch that is not empty, or null.</param>
internal sealed record WebhookResponse(ApiStatus? Denial, JsonArray? Patch, List<string> Warnings);

/// <summary>Writes and reads the AdmissionReview of one call.</summary>
internal sealed class AdmissionReview(Webhook webhook, string uid)
{
    private string ApiVersion => $"admission.k8s.io/{webhook.ReviewVersion}";

    public byte[] Encode(ReviewedRequest request, ResourceDescriptor version)
    {
        var described = request.Describe(version);
        described.Insert(0, "uid", uid);
        described["object"] = request.ObjectAs(version);
        described["oldObject"] = request.OldObjectAs(version);
        return System.Text.Encoding.UTF8.GetBytes(
            new JsonObject { ["kind"] = "AdmissionReview", ["apiVersion"] = ApiVersion, ["request"] = described }
                .ToJsonString());
    }

    /// <exception cref="BackendException">The response is invalid.</exception>
    public WebhookResponse Decode(byte[] body)
    {
        var review = Parse(body, "received invalid webhook response");
        var response = review.Object("response") ?? throw Invalid("webhook response was absent");
        // Kubernetes does not verify the responses of v1beta1.
        if (webhook.ReviewVersion == "v1") Verify(review, response);
        foreach (var (key, value) in response.Object("auditAnnotations") ?? [])
        {
            AuditRecord.Current?.AnnotateFor(webhook.Name, key, value.Text());
        }

        var warnings = response.Texts("warnings").FindAll(warning => warning.Length > 0);
        return response.Flag("allowed") == true
            ? new(null, webhook.IsMutating ? PatchOf(response) : null, warnings)
            : new(DenialOf(response.Object("status")), null, warnings);
    }

    private static BackendException Invalid(string problem) => new($"received invalid webhook response: {problem}");

    private static JsonNode? Parse(byte[] json, string problem)
    {
        try
        {
            return DocumentReader.ParseAny(json);
        }
        catch (ApiException exception)
        {
            throw new BackendException($"{problem}: {exception.Message}", exception);
        }
    }

    private static JsonArray? PatchOf(JsonObject response)
    {
        const string Problem = "received undecodable patch in webhook response";
        if (response["patch"] is null || response.TextOrNull("patch") == "") return null;
        var text = response.TextOrNull("patch");
        if (text is null || !System.Buffers.Text.Base64.IsValid(text))
        {
            throw new BackendException($"{Problem}: response.patch must be a base64 string");
        }

        if (response.Text("patchType") is not ("" or "JSONPatch") and var type)
        {
            throw new BackendException($"unsupported patch type {Excerpt(type)}");
        }

        return Parse(Convert.FromBase64String(text), Problem) switch
        {
            null or JsonArray { Count: 0 } => null,
            JsonArray operations => operations,
            _ => throw new BackendException($"{Problem}: a JSON patch is a list of operations"),
        };
    }

    private static string Excerpt(string text) => Fields.Show(text.Length > 100 ? text[..100] : text);

    private void Verify(JsonNode? review, JsonObject response)
    {
        if (review.Text("apiVersion") != ApiVersion || review.Text("kind") != "AdmissionReview")
        {
            throw Invalid($"expected webhook response of {ApiVersion}, Kind=AdmissionReview, got "
                + Excerpt($"{review.Text("apiVersion")}, Kind={review.Text("kind")}"));
        }

        if (response.Text("uid") != uid)
        {
            throw Invalid($"expected response.uid=\"{uid}\", got {Excerpt(response.Text("uid"))}");
        }

        var problem = (webhook.IsMutating, response.Text("patch").Length > 0, response.Has("patchType")) switch
        {
            (false, true, _) => "validating webhook may not return response.patch",
            (false, _, true) => "validating webhook may not return response.patchType",
            (true, true, false) => "webhook returned response.patch but not response.patchType",
            (true, false, true) => "webhook returned response.patchType but not response.patch",
            _ => null,
        };
        if (problem is not null) throw Invalid(problem);
    }

    private ApiStatus DenialOf(JsonObject? status)
    {
        var reason = status.Text("reason");
        var details = status.Object("details");
        var why = status.Text("message") is { Length: > 0 } message ? message : reason;
        return new(
            status.Number("code") is >= 400 and <= 599 and { } code ? (int)code : 400,
            reason,
            $"admission webhook \"{webhook.Name}\" denied the request"
                + (why.Length > 0 ? $": {why}" : " without explanation"),
            details is null ? null : new(
                details.Text("name"), details.Text("group"), details.Text("kind"), details.Text("uid"),
                [.. details.Items("causes").Select(
                    cause => new FieldError(cause.Text("reason"), cause.Text("field"), cause.Text("message")))],
                details.Number("retryAfterSeconds") is > 0 and <= int.MaxValue and { } wait ? (int)wait : null));
    }
}
