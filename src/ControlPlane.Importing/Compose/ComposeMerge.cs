using System.Text.Json.Nodes;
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
        (lower, upper) = name switch
        {
            "environment" or "labels" or "sysctls" or "networks" => (AsMap(lower), AsMap(upper)),
            "depends_on" => (AsConditions(lower), AsConditions(upper)),
            "extra_hosts" => (AsList(lower), AsList(upper)),
            _ => (lower, upper),
        };
        return (lower, upper) switch
        {
            (JsonObject under, JsonObject over) => new JsonObject(under.Concat(over).Select(member => member.Key)
                .Distinct().Select(key => KeyValuePair.Create(
                    key, IsUnsetBy(over, key) ? null : Merge(under[key], over[key], key)))),
            (JsonArray under, JsonArray over) when name == "volumes" => new JsonArray(
                [.. under.ExceptBy(over.Select(TargetOf), TargetOf).Concat(over).Select(item => item?.DeepClone())]),
            (JsonArray or JsonValue, JsonArray or JsonValue) when name is "env_file" or "dns" or "dns_search" or "tmpfs"
                || (lower is JsonArray && name is not ("command" or "entrypoint" or "test")) =>
                new JsonArray([.. ItemsOf(lower).Concat(ItemsOf(upper))
                    .DistinctBy(item => item?.ToJsonString()).Select(item => item?.DeepClone())]),
            _ => (upper ?? lower)?.DeepClone(),
        };

        // Elsewhere, null keeps the lower value.
        bool IsUnsetBy(JsonObject over, string key) => over.ContainsKey(key) && over[key] is null
            && (name is "environment" or "labels" || key is "command" or "entrypoint");
    }

    /// <summary>Returns whether a file that is named after a Compose file overrides it, as with <c>-f</c>.</summary>
    public static bool Overrides(JsonObject upper, string upperFile, JsonObject lower, string lowerFile)
    {
        // Two projects, whose volumes of one name would silently become one if they were merged.
        if (upper.TextOrNull("name") is { } name && (lower.TextOrNull("name") ?? name) != name
            && upper.Object("services") is { Count: > 0 } own && !own.Any(one => ServicesOf(lower).Has(one.Key)))
        {
            return false;
        }

        if (DirectoryOf(upperFile) == DirectoryOf(lowerFile))
        {
            return ComposeImport.Matches(upper) || upper.All(member => member.Key.StartsWith("x-")
                || member.Key is "version" or "name" or "volumes" or "networks" or "secrets" or "configs");
        }

        return upper.Object("services")?.Any(service => ServicesOf(lower).Has(service.Key)
            && (service.Value.At("image") ?? service.Value.At("build") ?? service.Value.At("extends")) is null) == true;

        static string DirectoryOf(string file) => LocalPath.DirectoryOf(LocalPath.Absolute(file));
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
                if (LocalPath.DirectoryOf(other) is not ("" or "."))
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

    // A colon also occurs in ${NAME:-default}, but only a path starts with a slash.
    private static string TargetOf(JsonNode? volume) => (volume is JsonObject ? volume.Text("target")
        : $"{volume}".Split(':').LastOrDefault(part => part.StartsWith('/')) ?? $"{volume}").TrimEnd('/');

    private static JsonNode? AsConditions(JsonNode? node) => node is not JsonArray items ? node
        : new JsonObject(items.Select(item => $"{item}").Distinct().Select(name =>
            KeyValuePair.Create(name, (JsonNode?)new JsonObject { ["condition"] = "service_started" })));

    private static JsonNode? AsList(JsonNode? node) => node is not JsonObject hosts ? node
        : new JsonArray([.. hosts.Select(host => (JsonNode)$"{host.Key}={host.Value}")]);

    private static JsonNode? AsMap(JsonNode? node) => node is not JsonArray items ? node
        : new JsonObject(items.Select(item => $"{item}".Split('=', 2)).GroupBy(pair => pair[0])
            .Select(same => KeyValuePair.Create(same.Key, (JsonNode?)same.Last().ElementAtOrDefault(1))));
}
