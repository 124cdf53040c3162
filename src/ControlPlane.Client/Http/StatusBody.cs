using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Client.Http;

/// <summary>Parses error responses from a <c>v1 Status</c> body, or else from the HTTP status line.</summary>
internal static class StatusBody
{
    // Enough of a proxy's error page to identify its source.
    private const int ExcerptLengthMax = 200;

    /// <summary>Returns the error in an unsuccessful response.</summary>
    public static ApiStatus Parse(HttpStatusCode code, string? reasonPhrase, ReadOnlySpan<byte> body)
    {
        if (TryParse(body) is { } status) return status with { Code = status.Code == 0 ? (int)code : status.Code };
        var text = Encoding.UTF8.GetString(body).Trim();
        if (text.Length > ExcerptLengthMax) text = text[..ExcerptLengthMax] + "...";
        return new(
            (int)code, ReasonOf(code), text.Length > 0 ? text : $"the server returned {(int)code} {reasonPhrase}");
    }

    /// <summary>Parses a <c>Status</c>. Returns null if the body is anything else.</summary>
    public static ApiStatus? TryParse(ReadOnlySpan<byte> body)
    {
        JsonObject? document;
        try
        {
            document = body.IsEmpty ? null : JsonNode.Parse(body) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }

        return document is null || document.Text("kind") != "Status" ? null : From(document);
    }

    /// <summary>Converts a <c>Status</c> document.</summary>
    public static ApiStatus From(JsonObject document)
    {
        ApiStatusDetails? details = null;
        if (document["details"] is JsonObject given)
        {
            var causes = (given["causes"] as JsonArray ?? []).OfType<JsonObject>()
                .Select(cause => new FieldError(cause.Text("reason"), cause.Text("field"), cause.Text("message")));
            details = new(
                given.TextOrNull("name"),
                    given.TextOrNull("group"), given.TextOrNull("kind"), given.TextOrNull("uid"), [.. causes],
                (int?)Number(given, "retryAfterSeconds"));
        }

        return new((int)(Number(document, "code") ?? 0), document.Text("reason"), document.Text("message"), details);
    }

    private static string ReasonOf(HttpStatusCode code) => code switch
    {
        HttpStatusCode.BadRequest => "BadRequest",
        HttpStatusCode.Unauthorized => "Unauthorized",
        HttpStatusCode.Forbidden => "Forbidden",
        HttpStatusCode.NotFound => "NotFound",
        HttpStatusCode.MethodNotAllowed => "MethodNotAllowed",
        HttpStatusCode.Conflict => "Conflict",
        HttpStatusCode.Gone => "Expired",
        HttpStatusCode.RequestEntityTooLarge => "RequestEntityTooLarge",
        HttpStatusCode.TooManyRequests => "TooManyRequests",
        HttpStatusCode.InternalServerError => "InternalError",
        HttpStatusCode.ServiceUnavailable => "ServiceUnavailable",
        HttpStatusCode.GatewayTimeout => "Timeout",
        _ => "",
    };

    private static long? Number(JsonObject owner, string field) =>
        owner[field] is JsonValue value && value.TryGetValue<long>(out var number) ? number : null;
}
