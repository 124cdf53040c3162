using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Importing.Sources;

namespace ControlPlane.Importing.Compose;

/// <summary>Applies override files and <c>extends</c>, with Compose's merge rules.</summary>
internal static class ComposeMerge
{
    private const int ExtendsDepthMax = 16;

    /// <summary>Returns the services, which the first version of the format has at the top level.</summary>
    public static JsonObject ServicesOf(JsonObject document) =>
        document.ContainsKey("services") || document.Has("include") ? document.Object("services") ?? [] : document;

    /// <summary>Returns a copy in which maps are merged, lists are joined and other values are replaced.</summary>
    public static JsonNode? Merge(JsonNode? lower, JsonNode? upper, string name = "")
    {
        if (name is "environment" or "labels" or "sysctls" or "depends_on" or "networks")
        {
            (lower, upper) = (AsMap(lower), AsMap(upper));
        }

        return (lower, upper) switch
        {
            (JsonObject under, JsonObject over) => new JsonObject(under.Concat(over).Select(member => member.Key)
                .Distinct().Select(key => KeyValuePair.Create(key, Merge(under[key], over[key], key)))),
            (JsonArray or JsonValue, JsonArray or JsonValue) when name is "env_file" or "dns" or "dns_search" or "tmpfs"
                || (lower is JsonArray && name is not ("command" or "entrypoint" or "test")) =>
                new JsonArray([.. ItemsOf(lower).Concat(ItemsOf(upper))
                    .DistinctBy(item => item?.ToJsonString()).Select(item => item?.DeepClone())]),
            _ => (upper ?? lower)?.DeepClone(),
        };
    }

    /// <summary>Replaces each service that extends another one with the merged service.</summary>
    public static void ResolveExtends(JsonObject document, string file, ICollection<string> warnings)
    {
        var services = ServicesOf(document);
        foreach (var (name, service) in services.Where(service => service.Value.At("extends") is not null).ToList())
        {
            services[name] = Resolve(service!, document, file, $"{file}: services.{name}.extends", 0);
        }

        JsonNode Resolve(JsonNode service, JsonObject home, string homeFile, string location, int depth)
        {
            if (service.At("extends") is not { } extends) return service;
            if (depth > ExtendsDepthMax) throw new ImportException($"{location}: forms a cycle; remove it");
            if (extends.TextOrNull("file") is { } other)
            {
                homeFile = SourceFiles.Beside(homeFile, other);
                home = SourceFiles.Parse(SourceFiles.ReadReferenced(homeFile) ?? [], homeFile) is [JsonObject found]
                    ? found : throw new ImportException($"{location}: {homeFile} is missing or not a Compose file");
                if (Path.GetDirectoryName(other) is not ("" or "."))
                {
                    warnings.Add($"{location}: paths in {other} are taken as relative to {file}; check them");
                }
            }

            var name = extends.TextOrNull("service") ?? extends.ToString();
            var parent = ServicesOf(home).Object(name)
                ?? throw new ImportException($"{location}: {homeFile} has no service {name}");
            var merged = Merge(Resolve(parent, home, homeFile, location, depth + 1), service)!.AsObject();
            merged.Remove("extends");
            return merged;
        }
    }

    private static JsonNode?[] ItemsOf(JsonNode node) => node is JsonArray items ? [.. items] : [node];

    private static JsonNode? AsMap(JsonNode? node) => node is not JsonArray items ? node
        : new JsonObject(items.Select(item => $"{item}".Split('=', 2)).GroupBy(pair => pair[0])
            .Select(same => KeyValuePair.Create(same.Key, (JsonNode?)same.Last().ElementAtOrDefault(1))));
}
