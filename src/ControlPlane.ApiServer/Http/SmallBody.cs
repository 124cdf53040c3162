using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>A small JSON request body, for our own routes that take no Kubernetes object.</summary>
internal sealed class SmallBody
{
    private const int SizeMax = 64 << 10;

    private readonly JsonObject _fields;

    private SmallBody(JsonObject fields) => _fields = fields;

    public JsonObject Document => _fields;

    /// <summary>Returns a field of any type, or null if it is absent.</summary>
    public JsonNode? this[string field] => _fields[field];

    /// <summary>Reads the body. A missing body has no fields.</summary>
    /// <exception cref="ApiException">400 or 413.</exception>
    public static async Task<SmallBody> ReadAsync(HttpContext http)
    {
        if (http.Request.ContentLength == 0) return new([]);
        var bytes = new byte[Math.Min(http.Request.ContentLength ?? SizeMax, SizeMax) + 1];
        var length = await http.Request.Body.ReadAtLeastAsync(
            bytes, bytes.Length, throwOnEndOfStream: false, http.RequestAborted);
        if (length > SizeMax) throw ApiErrors.TooLarge($"Request entity too large: limit is {SizeMax}");
        if (length == 0) return new([]);
        var duplicates = new List<string>();
        var body = DocumentReader.Parse(bytes.AsSpan(0, length), duplicates);
        return duplicates.Count == 0
            ? new(body)
            : throw ApiErrors.BadRequest($"{duplicates[0]}: is set twice; keep one of the two");
    }

    /// <exception cref="ApiException">400 if the field is absent, empty or not a string.</exception>
    public string Text(string field) =>
        TextOrNull(field) ?? throw ApiErrors.BadRequest($"{field}: is required");

    /// <summary>Returns null if the field is absent.</summary>
    /// <exception cref="ApiException">400 if it is empty or not a string.</exception>
    public string? TextOrNull(string field)
    {
        if (_fields.TryGetText(out var text, field)) return text;
        return _fields[field] is null ? null
            : throw ApiErrors.BadRequest($"{field}: must be a non-empty string");
    }

    /// <summary>Writes a small JSON object as the response.</summary>
    public static async Task RespondAsync(HttpContext http, JsonObject document, string type = "application/json")
    {
        var bytes = JsonBytes.Of(document);
        http.Response.ContentType = type;
        http.Response.Headers["X-Content-Type-Options"] = "nosniff";
        http.Response.ContentLength = bytes.Length;
        if (!HttpMethods.IsHead(http.Request.Method))
        {
            await http.Response.BodyWriter.WriteAsync(bytes, http.RequestAborted);
        }
    }
}
