using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Releases;

/// <summary>A version that was rolled out successfully. Stored as the immutable ConfigMap <c>APP.vN</c>.</summary>
/// <param name="User">As reported by the client that made the release.</param>
internal sealed record AppRelease(int Number, AppVersion Version, string Description, string User, string Time = "")
{
    public const string Label = AppLabels.Release;

    private const string DataKey = "release.json";

    public string ObjectName => ObjectNameOf(Version.Name, Number);

    public static string ObjectNameOf(string app, int number) => $"{app}.v{number}";

    /// <summary>Reads a ConfigMap. Unknown fields are ignored, and one of another type counts as absent.</summary>
    /// <exception cref="UserException">Its data is not JSON.</exception>
    public static AppRelease Of(ResourceObject stored)
    {
        var configMap = stored.ToDocument();
        try
        {
            var options = new JsonDocumentOptions { AllowDuplicateProperties = false };
            var data = JsonNode.Parse(configMap.Text("data", DataKey), documentOptions: options);
            var app = configMap.Text("metadata", "labels", AppVersion.AppLabel);
            var number = (int)(data.Number("number") ?? 0);
            var time = configMap.Text("metadata", "creationTimestamp");
            var version = ReadVersion(app, stored.Namespace!, data);
            return new(number, version, data.Text("description"), data.Text("user"), time);
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            throw new UserException($"configmap/{stored.Name} is not a release; remove its label {Label}");
        }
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

    public JsonObject ToConfigMap(AppStore store)
    {
        var document = store.NewObject("v1", "ConfigMap", ObjectName);
        document.Metadata().ObjectOrNew("labels")[Label] = $"{Number}";
        document["immutable"] = true;
        document.ObjectOrNew("data")[DataKey] = ToJson().ToJsonString();
        return document;
    }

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
