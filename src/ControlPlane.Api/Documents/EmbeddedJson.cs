using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>Parses user-supplied JSON stored in a string field, such as an annotation.</summary>
public static class EmbeddedJson
{
    // Reject duplicate keys now. Otherwise JsonObject throws later, on first access.
    private static readonly JsonDocumentOptions Options = new() { AllowDuplicateProperties = false };

    /// <returns>Null if the string is null, is not valid JSON, or has a duplicate key.</returns>
    public static JsonNode? Read(string? text)
    {
        if (text is null) return null;
        try
        {
            return JsonNode.Parse(text, documentOptions: Options);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
