using System.Text.Json.Nodes;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Apps.Settings;

/// <summary>Generates the JSON Schema of the Appfile from the rules that validate it.</summary>
internal static class AppfileSchema
{
    /// <summary>Returns the schema without <c>$schema</c>.</summary>
    public static JsonObject Create()
    {
        var databases = Mapping([]);
        databases["properties"] = new JsonObject
        {
            [DatabaseEngine.Postgres.Name] = Mapping(DatabaseSettings.PostgresRules),
            [DatabaseEngine.Redis.Name] = Mapping(DatabaseSettings.RedisRules),
        };

        // Only the Procfile has the other names.
        var processes = MapOf(Process(ProcessSettings.WorkerRules));
        processes["properties"] = new JsonObject
        {
            [Procfile.Web] = Process(ProcessSettings.WebRules),
            [Procfile.Release] = Process(ProcessSettings.ReleaseRules),
        };

        var root = Mapping(AppSettings.Rules);
        var sections = root["properties"]!;
        sections[BuildSettings.Section] = Mapping(BuildSettings.Rules);
        sections[ProcessSettings.Section] = processes;
        sections[DatabaseSettings.Section] = databases;
        sections[ScheduleSettings.Section] = MapOf(Mapping(ScheduleSettings.Rules));
        root.Insert(0, "title", Appfile.FileName);
        return root;
    }

    private static JsonObject Process(SettingRule[] rules)
    {
        var process = Mapping(rules);
        process["properties"]!["volumes"] = MapOf(Mapping(VolumeSettings.Rules));
        return process;
    }

    private static JsonObject Mapping(SettingRule[] rules)
    {
        var properties = new JsonObject();
        foreach (var rule in rules)
        {
            var schema = JsonNode.Parse(rule.Schema)!;
            if (rule.Expected != "") schema["description"] = $"Must be {rule.Expected}.";
            properties[rule.Key] = schema;
        }

        var mapping = MapOf(false);
        mapping["properties"] = properties;
        return mapping;
    }

    private static JsonObject MapOf(JsonNode values) =>
        new() { ["type"] = new JsonArray("object", "null"), ["additionalProperties"] = values };
}
