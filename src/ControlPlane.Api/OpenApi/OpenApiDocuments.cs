using System.Buffers;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.OpenApi;

/// <summary>
/// Generates the published schemas: one OpenAPI v3 document per group version, and a single v2 document. The caller
/// should cache the results.
/// </summary>
/// <remarks>
/// kubectl relies on server-side validation only if a kind's patch operation lists the <c>fieldValidation</c>
/// parameter. <c>explain</c> finds the type whose <c>x-kubernetes-group-version-kind</c> matches the get operation's,
/// and <c>apply</c> reads merge keys from the <c>x-kubernetes-patch-*</c> extensions.
/// </remarks>
public static class OpenApiDocuments
{
    private const string Title = "ControlPlane";

    // The Kubernetes version that the embedded schemas describe.
    private const string Version = "v1.34.0";

    private static readonly ImmutableArray<string> MediaTypes =
        ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];
    private static readonly ImmutableArray<string> WatchMediaTypes =
        [.. MediaTypes, "application/json;stream=watch", "application/vnd.kubernetes.protobuf;stream=watch"];

    /// <summary>
    /// Returns the v3 document of a group version such as <c>api/v1</c> or <c>apis/batch/v1</c>, as UTF-8 JSON.
    /// </summary>
    public static byte[] V3(ResourceRegistry registry, string group, string version)
    {
        var resources = registry.All.Where(resource => resource.Group == group && resource.Version == version).ToList();
        var types = new OpenApiTypes(isV3: true, resources);
        var paths = Paths(resources, operation => V3Operation(operation, types), V3Parameter);
        types.ReferTo(OpenApiOperations.Meta + "Status");
        types.ReferTo(OpenApiOperations.Meta + "WatchEvent");
        var head = new JsonObject
        {
            ["openapi"] = "3.0.0",
            ["info"] = new JsonObject { ["title"] = Title, ["version"] = Version },
            ["paths"] = paths,
        };
        return ToBytes(head, ["components", "schemas"], types, resources);
    }

    /// <summary>Returns the v2 document as UTF-8 JSON.</summary>
    public static byte[] V2(ResourceRegistry registry)
    {
        var types = new OpenApiTypes(isV3: false, registry.All);
        return ToBytes(V2Head(registry, types), ["definitions"], types, registry.All);
    }

    /// <summary>
    /// Returns the v2 document as <c>application/com.github.proto-openapi.spec.v2@v1.0+protobuf</c>, which client-go
    /// requests.
    /// </summary>
    public static byte[] V2Protobuf(ResourceRegistry registry)
    {
        var types = new OpenApiTypes(isV3: false, registry.All);
        return OpenApiProtobuf.Encode(V2Head(registry, types), types);
    }

    // Builds the document without its definitions, and collects the referenced types as a side effect.
    private static JsonObject V2Head(ResourceRegistry registry, OpenApiTypes types)
    {
        var paths = Paths(registry.All, operation => V2Operation(operation, types), V2Parameter);
        types.ReferTo(OpenApiOperations.Meta + "Status");
        types.ReferTo(OpenApiOperations.Meta + "WatchEvent");
        return new()
        {
            ["swagger"] = "2.0",
            ["info"] = new JsonObject { ["title"] = Title, ["version"] = Version },
            ["paths"] = paths,
        };
    }

    private static JsonObject Paths(
        IEnumerable<ResourceDescriptor> resources, Func<OpenApiOperation, JsonObject> render,
        Func<string, string, string, bool, JsonObject> parameter)
    {
        var paths = new JsonObject();
        foreach (var path in resources.SelectMany(OpenApiOperations.Of).GroupBy(operation => operation.Path))
        {
            var item = new JsonObject();
            foreach (var operation in path) item[operation.Method] = render(operation);
            var shared = path.First().PathParameters.Select(name => (JsonNode?)parameter(name, "path", "string", true))
                .Append(parameter("pretty", "query", "string", false));
            item["parameters"] = new JsonArray([.. shared]);
            paths[path.Key] = item;
        }

        return paths;
    }

    private static JsonObject V3Operation(OpenApiOperation operation, OpenApiTypes types)
    {
        var body = Common(operation, V3Parameter);
        // Go omits an empty list, and aggregators compare what they have read and written.
        if (body["parameters"] is JsonArray { Count: 0 }) body.Remove("parameters");
        if (operation.Request is { } request)
        {
            body["requestBody"] = new JsonObject
            {
                ["content"] = Content(operation.IsPatch ? operation.PatchMediaTypes : MediaTypes,
                    () => types.ReferTo(request)),
            };
        }

        var success = new JsonObject { ["description"] = "OK" };
        success["content"] = operation.Response is { } response
            ? Content(operation.Action == "list" ? WatchMediaTypes : MediaTypes, () => types.ReferTo(response))
            : Content(["text/plain"], () => new() { ["type"] = "string" });
        body["responses"] = Responses(operation, success);
        return body;
    }

    private static JsonObject V2Operation(OpenApiOperation operation, OpenApiTypes types)
    {
        var body = Common(operation, V2Parameter);
        body["consumes"] = StringArray(operation.IsPatch ? operation.PatchMediaTypes : ["*/*"]);
        var responseTypes = operation.Action == "list" ? WatchMediaTypes : MediaTypes;
        body["produces"] = StringArray(operation.Response is null ? ["text/plain"] : responseTypes);
        body["schemes"] = StringArray(["https"]);
        if (operation.Request is { } request)
        {
            ((JsonArray)body["parameters"]!)
                .Insert(0, new JsonObject
                {
                    ["name"] = "body",
                    ["in"] = "body",
                    ["required"] = operation.Method != "delete",
                    ["schema"] = types.ReferTo(request),
                });
        }

        var success = new JsonObject
        {
            ["description"] = "OK",
            ["schema"] = operation.Response is { } response
                ? types.ReferTo(response)
                : new JsonObject { ["type"] = "string" },
        };
        body["responses"] = Responses(operation, success);
        return body;
    }

    private static JsonObject Common(
        OpenApiOperation operation, Func<string, string, string, bool, JsonObject> parameter) => new()
        {
            ["operationId"] = operation.Id,
            ["parameters"] = new JsonArray(
            [.. operation.Query.Select(query => (JsonNode?)parameter(query.Name, "query", query.Type, false))]),
            ["x-kubernetes-action"] = operation.Action,
            ["x-kubernetes-group-version-kind"] = OpenApiTypes.Kind(operation.Kind),
        };

    private static JsonObject Responses(OpenApiOperation operation, JsonObject success)
    {
        var responses = new JsonObject { [operation.SuccessCode] = success };
        // A write may create or update, so generated clients must accept both status codes.
        if (operation.Action is "put" or "patch" or "post")
        {
            responses[operation.SuccessCode == "200" ? "201" : "200"] = success.DeepClone();
        }

        responses["401"] = new JsonObject { ["description"] = "Unauthorized" };
        return responses;
    }

    private static JsonObject Content(IEnumerable<string> mediaTypes, Func<JsonObject> schema) =>
        new(mediaTypes.Select(mediaType =>
            KeyValuePair.Create(mediaType, (JsonNode?)new JsonObject { ["schema"] = schema() })));

    private static JsonObject V3Parameter(string name, string place, string type, bool isRequired)
    {
        var parameter = V2Parameter(name, place, type, isRequired);
        parameter.Remove("type");
        parameter.Remove("uniqueItems");
        parameter["schema"] = new JsonObject { ["type"] = type, ["uniqueItems"] = true };
        return parameter;
    }

    private static JsonObject V2Parameter(string name, string place, string type, bool isRequired)
    {
        var parameter = new JsonObject { ["name"] = name, ["in"] = place, ["type"] = type, ["uniqueItems"] = true };
        if (isRequired) parameter["required"] = true;
        else if (name == "pretty") parameter["description"] = "If true, the response is indented.";
        return parameter;
    }

    private static JsonArray StringArray(IEnumerable<string> texts) => new([.. texts.Select(text => (JsonNode?)text)]);

    /// <param name="place">The path of the object that holds the definitions.</param>
    private static byte[] ToBytes(
        JsonObject head, string[] place, OpenApiTypes types, IEnumerable<ResourceDescriptor> resources)
    {
        // An estimate that avoids most reallocations of a multi-megabyte buffer.
        const int BytesPerResource = 32 * 1024;
        var buffer = new ArrayBufferWriter<byte>(
            resources.Sum(resource => BytesPerResource + (CustomKind.Of(resource)?.Schema.SizeBytes ?? 0)) + 1);
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            foreach (var (name, value) in head) Write(writer, name, value!);
            foreach (var name in place) writer.WriteStartObject(name);
            foreach (var (name, type) in types.All) Write(writer, name, type);
            for (var open = 0; open <= place.Length; open++) writer.WriteEndObject();
        }

        return buffer.WrittenSpan.ToArray();

        static void Write(Utf8JsonWriter writer, string name, JsonNode value)
        {
            writer.WritePropertyName(name);
            value.WriteTo(writer);
        }
    }
}
