using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.OpenApi;

/// <summary>Builds the OpenAPI definitions of custom kinds.</summary>
internal static class CustomTypes
{
    private const string PreservesUnknown = "x-kubernetes-preserve-unknown-fields";

    // Swagger 2.0 lacks these keywords, so the values that they describe are published as untyped.
    private static readonly string[] OnlyInV3 = ["allOf", "anyOf", "not", "nullable", "oneOf"];

    /// <summary>
    /// Returns a kind's definition name. For a custom kind it starts with the reversed group, as in
    /// <c>dev.example.v1.Website</c>.
    /// </summary>
    public static string NameOf(ResourceDescriptor resource) => resource.Custom is null
        ? SchemaCatalog.BuiltIn.NameOf(resource.Kind)!
        : string.Join('.', resource.Group.Split('.').Reverse().Append(resource.Version).Append(resource.Kind.Kind));

    /// <summary>Returns the definition of a custom kind.</summary>
    /// <param name="metadata">The reference to the <c>metadata</c> schema, in this OpenAPI version's syntax.</param>
    public static JsonObject TypeOf(ResourceDescriptor resource, JsonObject metadata, bool isV3)
    {
        var type = CustomKind.Of(resource)!.Schema.ToDocument();
        if (!isV3 && type.Flag(PreservesUnknown) == true)
        {
            // Swagger 2.0 cannot express additional unknown fields, and kubectl rejects fields that a type does not
            // list.
            type = new() { ["type"] = "object" };
        }
        else
        {
            if (!isV3) Simplify(type, metadata);
            AddEnvelope(type, metadata);
        }

        type["x-kubernetes-group-version-kind"] = new JsonArray(OpenApiTypes.Kind(resource.Kind));
        return type;
    }

    private static void AddEnvelope(JsonObject type, JsonObject metadata)
    {
        var properties = type.ObjectOrNew("properties");
        foreach (var name in (ReadOnlySpan<string>)["apiVersion", "kind", "metadata"])
        {
            var field = name == "metadata" ? metadata.DeepClone() : new JsonObject { ["type"] = "string" };
            field["description"] = FieldDescriptions.OfEveryKind(name);
            properties[name] = field;
        }
    }

    private static void Simplify(JsonObject schema, JsonObject metadata)
    {
        var isAnything = schema.Flag("nullable") == true || schema.Flag("x-kubernetes-int-or-string") == true
            || schema.Flag(PreservesUnknown) == true;
        foreach (var name in OnlyInV3) schema.Remove(name);
        if (isAnything)
        {
            foreach (var name in (string[])["type", "properties", "items", "additionalProperties"]) schema.Remove(name);
            return;
        }

        // kubectl treats null as absent, so a nullable field cannot be required.
        if (schema["required"] is JsonArray required)
        {
            required.RemoveAll(name => schema.Flag("properties", name.Text(), "nullable") == true);
        }

        foreach (var (_, field) in schema.Object("properties") ?? []) Inner(field);
        Inner(schema["items"]);
        Inner(schema["additionalProperties"]);
        if (schema.Flag("x-kubernetes-embedded-resource") == true) AddEnvelope(schema, metadata);

        void Inner(JsonNode? node)
        {
            if (node is JsonObject inner) Simplify(inner, metadata);
        }
    }
}
