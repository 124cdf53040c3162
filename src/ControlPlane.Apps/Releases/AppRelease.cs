using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Releases;

/// <summary>A version that was rolled out successfully. Stored as the immutable ConfigMap <c>APP.vN</c>.</summary>
internal sealed record AppRelease(int Number, AppVersion Version, string Description, string User, string Time = "")
{
    public const string Label = AppLabels.Release;

    private const string DataKey = "release.json";

    public string ObjectName => ObjectNameOf(Version.Name, Number);

    public static string ObjectNameOf(string app, int number) => $"{app}.v{number}";

    /// <summary>Returns what an App's status has of a record, and what that must match to be run.</summary>
    public static AppReleaseRecord RecordOf(JsonObject configMap)
    {
        var release = Of(configMap);
        return new()
        {
            Number = release.Number,
            Digest = DigestOf(configMap),
            Parts = [.. AppParts.In(release.Version.Settings.Document)],
        };
    }

    /// <summary>Returns the releases that the server has committed and that are intact, oldest first.</summary>
    /// <param name="app">Null if there is none.</param>
    /// <param name="configMaps">Those with the app's label, which anyone who may write a ConfigMap can forge.</param>
    public static List<AppRelease> VerifiedAmong(IEnumerable<JsonObject> configMaps, App? app)
    {
        var byName = configMaps.ToDictionary(one => one.Text("metadata", "name"));
        return
        [
            .. from record in app?.Status.Releases ?? []
               let stored = byName.GetValueOrDefault(ObjectNameOf(app!.Metadata.Name, record.Number))
               where stored is not null && DigestOf(stored) == record.Digest
               select Of(stored),
        ];
    }

    /// <inheritdoc cref="Of(JsonObject)"/>
    public static AppRelease Of(ResourceObject stored) => Of(stored.ToDocument());

    /// <summary>Reads a ConfigMap. Unknown fields are ignored, and one of another type counts as absent.</summary>
    /// <exception cref="UserException">Its data is not JSON.</exception>
    public static AppRelease Of(JsonObject configMap)
    {
        var metadata = configMap.Object("metadata");
        try
        {
            var app = metadata.Text("labels", AppVersion.AppLabel);
            var release = Parse(configMap.Text("data", DataKey), app, metadata.Text("namespace"));
            return release with { Time = metadata.Text("creationTimestamp") };
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            throw new UserException($"configmap/{metadata.Text("name")} is not a release; remove its label {Label}");
        }
    }

    /// <summary>Reads what <see cref="ToJson"/> has written.</summary>
    public static AppRelease Parse(string json, string app, string @namespace)
    {
        var data = JsonNode.Parse(json, documentOptions: new() { AllowDuplicateProperties = false });
        var number = (int)(data.Number("number") ?? 0);
        return new(number, ReadVersion(app, @namespace, data), data.Text("description"), data.Text("user"));
    }

    /// <summary>Returns the stored form, which <c>app releases -o json</c> prints too.</summary>
    public JsonObject ToJson()
    {
        var json = new JsonObject
        {
            ["app"] = Version.Name,
            ["number"] = Number,
            ["description"] = Description,
            ["user"] = User,
            ["image"] = Version.Image,
            ["processes"] = Map(Version.Processes),
            ["port"] = Version.Port,
            ["flags"] = Map(Version.Flags),
            ["configSecret"] = Version.ConfigSecret,
            ["settings"] = Version.Settings.Document.DeepClone(),
            ["runAsUser"] = Version.UserId,
            [DefaultsMarkers.AdoptedKey] = Version.IsAdopted,
            ["headless"] = Version.IsHeadless,
            [DefaultsMarkers.LegacyKey] = Version.HasLegacyDefaults,
        };
        if (Time.Length > 0) json["time"] = Time;
        return json;

        static JsonObject Map(IReadOnlyDictionary<string, string> map) =>
            new(map.Select(pair => KeyValuePair.Create(pair.Key, (JsonNode?)pair.Value)));
    }

    public JsonObject ToConfigMap()
    {
        var document = AppObjects.New(Version.Name, ConfigMap.Resource, ObjectName);
        document.Metadata().ObjectOrNew("labels")[Label] = $"{Number}";
        document["immutable"] = true;
        document.ObjectOrNew("data")[DataKey] = ToJson().ToJsonString();
        return document;
    }

    private static string DigestOf(JsonObject configMap) => AppSpecs.DigestOf(configMap.Text("data", DataKey));

    private static AppVersion ReadVersion(string app, string @namespace, JsonNode? data)
    {
        return new(app, @namespace, data.Text("image"), Map("processes"), (int)(data.Number("port") ?? 0))
        {
            Flags = Map("flags"),
            ConfigSecret = data.TextOrNull("configSecret"),
            Settings = new(data.Object("settings") ?? []),
            UserId = data.Number("runAsUser"),
            IsHeadless = data.Flag("headless") == true,
            IsAdopted = data.Flag(DefaultsMarkers.AdoptedKey) == true,
            HasLegacyDefaults = data.Flag(DefaultsMarkers.LegacyKey) ?? true,
        };

        Dictionary<string, string> Map(string name) =>
            (data.Object(name) ?? []).ToDictionary(pair => pair.Key, pair => pair.Value.Text());
    }
}
