using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>Converts between the spec of an App and the version that it describes. Pure.</summary>
internal static class AppSpecs
{
    public const int DefaultPort = 8080;

    private const string Prefix = AppVersion.FlagAnnotationPrefix;

    /// <param name="hosts">All of the app's hosts.</param>
    public static AppSpec Of(AppVersion version, IEnumerable<string> hosts)
    {
        var build = version.Flags.Where(flag => flag.Key.StartsWith(Prefix, StringComparison.Ordinal))
            .Where(flag => flag.Key != DefaultsMarkers.Flag)
            .ToImmutableDictionary(flag => flag.Key[Prefix.Length..], flag => flag.Value);
        var settings = version.Settings.Document;
        return new()
        {
            Image = version.Image,
            Processes = version.Processes.ToImmutableDictionary(),
            Hosts = version.HasWeb ? [.. hosts] : [],
            Port = version.Port,
            Settings = settings.Count == 0 ? null : JsonElement.Parse(settings.ToJsonString()),
            RunAsUser = version.UserId,
            Headless = version.IsHeadless ? true : null,
            Build = version.IsAdopted ? build.SetItem(DefaultsMarkers.AdoptedKey, "true") : build,
        };
    }

    /// <summary>Returns the version without its hosts, which are not part of a release.</summary>
    /// <param name="isRootless">Whether a node is, whose pods share its ports.</param>
    public static AppVersion ToVersion(AppSpec spec, string name, string @namespace, bool isRootless)
    {
        var processes = spec.Processes is { IsEmpty: false } given ? given
            : ImmutableDictionary<string, string>.Empty.Add(Procfile.Web, AppVersion.EntryPoint);
        var build = spec.Build ?? [];
        var settings = SettingsOf(spec);
        var port = spec.Port ?? (isRootless ? 0 : DefaultPort);
        return new(name, @namespace, spec.Image, processes.ToImmutableSortedDictionary(StringComparer.Ordinal), port)
        {
            Flags = build.Remove(DefaultsMarkers.AdoptedKey).OrderBy(flag => flag.Key, StringComparer.Ordinal)
                .ToDictionary(flag => Prefix + flag.Key, flag => flag.Value),
            Settings = settings,
            UserId = spec.RunAsUser ?? settings.UserId,
            IsAdopted = build.ContainsKey(DefaultsMarkers.AdoptedKey),
            IsHeadless = spec.Headless ?? (spec.Port is null && isRootless),
        };
    }

    public static IReadOnlyList<string> HostsOf(AppSpec spec) =>
        spec.Hosts.IsEmpty ? SettingsOf(spec).Hosts : spec.Hosts;

    /// <summary>Returns why the settings of a spec are not those of a valid Appfile, or null.</summary>
    public static string? ProblemOf(JsonObject spec)
    {
        var settings = spec.Object("settings")?.Copy() ?? [];

        // A deploy adds these.
        settings.Remove(AppSettings.DirectoryKey);
        settings.Object(DatabaseSettings.Section, "postgres")?.Remove(DatabaseSettings.DetectedKey);
        var processes = (spec.Object("processes") ?? []).Select(process => process.Key).DefaultIfEmpty(Procfile.Web);
        try
        {
            AppSettings.Validate(settings, [.. processes]);
            return null;
        }
        catch (UserException invalid)
        {
            return invalid.Summary[$"{Appfile.FileName}: ".Length..];
        }
    }

    /// <summary>Identifies a spec, apart from its request and the order of its keys.</summary>
    public static string DigestOf(AppSpec spec) =>
        DigestOf(Sorted(ToJson(spec with { Request = null }))!.ToJsonString());

    public static string DigestOf(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    public static JsonObject ToJson(AppSpec spec) =>
        JsonSerializer.SerializeToNode(new App { Spec = spec }, App.TypeInfo).Object("spec")!.Copy();

    /// <summary>Returns a manifest, with the keys of its maps in order.</summary>
    public static JsonObject ManifestOf(AppSpec spec, string name)
    {
        var json = ToJson(spec);
        foreach (var map in ((string[])["processes", "build"]).Where(json.Has)) json[map] = Sorted(json[map]);
        return new()
        {
            ["apiVersion"] = App.Resource.Kind.ApiVersion,
            ["kind"] = App.Resource.Kind.Kind,
            ["metadata"] = new JsonObject { ["name"] = name },
            ["spec"] = json,
        };
    }

    private static AppSettings SettingsOf(AppSpec spec)
    {
        var document = JsonNode.Parse(spec.Settings?.GetRawText() ?? "{}") as JsonObject ?? [];

        // A manifest may quote it, as an Appfile may.
        foreach (var database in new AppSettings(document).Databases)
        {
            if (int.TryParse(database.Document.Text("version"), out var number)) database.Document["version"] = number;
        }

        return new(document);
    }

    private static JsonNode? Sorted(JsonNode? node) => node is not JsonObject map ? node?.DeepClone()
        : new JsonObject(map.OrderBy(pair => pair.Key, StringComparer.Ordinal)
            .Select(pair => KeyValuePair.Create(pair.Key, Sorted(pair.Value))));
}
