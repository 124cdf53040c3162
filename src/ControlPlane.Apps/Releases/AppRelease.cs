using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Versions;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Releases;

/// <summary>A version that was rolled out successfully. Stored as the immutable ConfigMap <c>APP.vN</c>.</summary>
/// <param name="User">As reported by the client that made the release.</param>
internal sealed record AppRelease(int Number, AppVersion Version, string Description, string User, string Time = "")
{
    public const string Label = AppLabels.Release;

    private const string DataKey = "release.json";

    public string ObjectName => $"{Version.Name}.v{Number}";

    public static AppRelease Of(ResourceObject stored)
    {
        var document = stored.ToDocument();
        try
        {
            var data = JsonNode.Parse(document.Text("data", DataKey), null, new() { AllowDuplicateProperties = false });
            Dictionary<string, string> Map(string name) =>
                (data.Object(name) ?? []).ToDictionary(pair => pair.Key, pair => pair.Value.Text());
            var version = new AppVersion(document.Text("metadata", "labels", AppVersion.AppLabel), stored.Namespace!,
                data.Text("image"), Map("processes"), (int)(data.Number("port") ?? 0))
            {
                Flags = Map("flags"),
                ConfigSecret = data.TextOrNull("configSecret"),
                Settings = new(data.Object("settings") ?? []),
                UserId = data.Number("runAsUser"),
                IsAdopted = data.Flag("adopted") == true,
                IsHeadless = data.Flag("headless") == true,
                HasLegacyDefaults = data.Flag("legacyDefaults") ?? true,
            };
            return new((int)(data.Number("number") ?? 0), version, data.Text("description"), data.Text("user"),
                document.Text("metadata", "creationTimestamp"));
        }
        catch (Exception invalid) when (invalid is System.Text.Json.JsonException or InvalidOperationException)
        {
            throw new UserException($"configmap/{stored.Name} is not a release; remove its label {Label}");
        }
    }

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
            ["adopted"] = Version.IsAdopted,
            ["headless"] = Version.IsHeadless,
            ["legacyDefaults"] = Version.HasLegacyDefaults,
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
}
