using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Settings;

/// <summary>The Appfile's <c>build</c>.</summary>
/// <param name="Document">Null if the file has none.</param>
internal sealed record BuildSettings(JsonObject? Document)
{
    public const string Section = "build";

    public static readonly SettingRule[] Rules =
    [
        SettingRule.Text("command"),
        SettingRule.Text("dockerfile"),
        SettingRule.Names("config"),
        SettingRule.Bytes("cache"),
        SettingRule.Cpu("cpu"),
        SettingRule.Bytes("memory"),
        SettingRule.Names("inputs"),
    ];

    /// <summary>Null to use a recipe, and empty for no build.</summary>
    public string? Command => Document.TextOrNull("command");

    /// <summary>Patterns of the only files that <see cref="Command"/> reads. Empty if it may read all.</summary>
    public IReadOnlyList<string> Inputs => Document.Texts("inputs");

    public string? Dockerfile => Document.TextOrNull("dockerfile");

    /// <summary>The names of the config's variables that the build gets.</summary>
    public IReadOnlyList<string> Config => Document.Texts("config");

    /// <summary>A quantity. Zero turns the cache off.</summary>
    public string CacheSize => Document.At("cache")?.ToString() ?? SettingDefaults.BuildCacheSize;

    /// <summary>The CPU and memory of the build's pod.</summary>
    public ProcessSettings Resources => new(Document);

    public void Validate()
    {
        SettingRule.Validate(Document, Section, Rules);
        if (Inputs.Count == 0 || Command is { Length: > 0 }) return;
        throw SettingRule.Error("build.inputs needs build.command; add that, or remove them");
    }
}
