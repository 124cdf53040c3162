using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Apps.Settings;

/// <summary>An entry of a process's <c>volumes</c>. Processes that use the same name share the claim.</summary>
internal sealed record VolumeSettings(string Name, JsonNode? Document)
{
    private static readonly SettingRule[] Rules =
    [
        new("path", value => value.Text().StartsWith('/'), SettingRule.PathExpected),
        SettingRule.Bytes("size"),
    ];

    /// <summary>Never null once validated.</summary>
    public string? MountPath => Document.TextOrNull("path");

    public string Size => Document.At("size")?.ToString() ?? SettingDefaults.VolumeSize;

    /// <param name="processPath">Such as <c>processes.web</c>.</param>
    public void Validate(string processPath)
    {
        var path = $"{processPath}.volumes.{Name}";
        SettingRule.Validate(Document, path, Rules);
        if (MountPath is null) throw SettingRule.Invalid($"{path}.path", null, SettingRule.PathExpected);
    }
}
