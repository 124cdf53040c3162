using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Apps.Settings;

/// <summary>An entry of a process's <c>volumes</c>. Processes that use the same name share the claim.</summary>
internal sealed record VolumeSettings(string Name, JsonNode? Document)
{
    public static readonly SettingRule[] Rules =
    [
        new("path", value => value.Text().StartsWith('/'), SettingRule.PathExpected),
        SettingRule.Bytes("size"),
        SettingRule.Backup("backup"),
        new("claim", value => ObjectNames.Dns1123SubdomainProblem(value.Text()) is null, "the name of a claim"),
    ];

    /// <summary>Never null once validated.</summary>
    public string? MountPath => Document.TextOrNull("path");

    /// <summary>A quantity, or null if it is not set.</summary>
    public string? Size => Document.At("size")?.ToString();

    /// <summary>A cron expression, or null if it is not set or false.</summary>
    public string? BackupSchedule => Document.TextOrNull("backup");

    public bool IsBackupDisabled => Document.Flag("backup") == false;

    /// <summary>The existing claim to mount, or null if the app has a claim of its own.</summary>
    public string? Claim => Document.TextOrNull("claim");

    /// <summary>Requires that the entries of one name describe one claim.</summary>
    public static void ValidateShared(IEnumerable<VolumeSettings> all)
    {
        foreach (var entries in all.GroupBy(volume => volume.Name))
        {
            var backups = entries.Select(volume => volume.Document.At("backup")?.ToString()).OfType<string>();
            if (entries.DistinctBy(volume => volume.Claim).Count() > 1) throw Differs(entries.Key, "claim");
            if (backups.Distinct().Count() > 1) throw Differs(entries.Key, "backup");
        }

        static UserException Differs(string name, string field) => SettingRule.Error(
            $"volumes.{Excerpt.Of(name, 60)}.{field} differs between the processes; give all of them the same value");
    }

    /// <param name="processPath">Such as <c>processes.web</c>.</param>
    public void Validate(string processPath)
    {
        var path = $"{processPath}.volumes.{Name}";
        SettingRule.Validate(Document, path, Rules);
        if (MountPath is null) throw SettingRule.Invalid($"{path}.path", null, SettingRule.PathExpected);
        var own = Array.Find(["size", "backup"], key => Document.At(key) is not null);
        if (Claim is null || own is null) return;
        throw SettingRule.Error($"{path}.{own} excludes claim; set it on that claim");
    }
}
