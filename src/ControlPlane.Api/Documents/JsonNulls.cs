using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>In a manifest, null means "not set". A create would store it as "" in a map, and an apply own it.</summary>
internal static class JsonNulls
{
    /// <summary>Returns a copy without the fields that are null, at any depth.</summary>
    public static JsonObject WithoutNulls(this JsonObject fields) => new(
        from field in fields
        where field.Value is not null
        select KeyValuePair.Create(field.Key, CopyOf(field.Value)));

    private static JsonNode? CopyOf(JsonNode? node) => node switch
    {
        JsonObject fields => fields.WithoutNulls(),
        JsonArray items => new JsonArray([.. items.Select(CopyOf)]),
        _ => node?.DeepClone(),
    };
}
