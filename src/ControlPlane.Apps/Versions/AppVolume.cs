using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>One volume of an app, with the settings of all processes that mount it. Pure.</summary>
/// <param name="IsExternal">Whether the app only mounts the claim, and neither creates nor deletes it.</param>
internal sealed record AppVolume(string Name, string Claim, bool IsExternal)
{
    /// <summary>The largest that a process sets, or null.</summary>
    public string? Size { get; private init; }

    /// <summary>Null unless a process sets one.</summary>
    public string? BackupSchedule { get; private init; }

    public bool IsBackupDisabled { get; private init; }

    /// <summary>How the names of an app's own claims start.</summary>
    public static string PrefixOf(string app) => $"{app}.volume-";

    public static string ClaimOf(string app, VolumeSettings volume) => volume.Claim ?? PrefixOf(app) + volume.Name;

    public static List<AppVolume> AllOf(AppVersion? app) => app is null ? [] :
    [
        .. app.Settings.Volumes.GroupBy(volume => ClaimOf(app.Name, volume)).Select(entries =>
            new AppVolume(entries.First().Name, entries.Key, entries.All(one => one.Claim is not null))
            {
                Size = entries.Select(one => one.Size).OfType<string>().MaxBy(size => Quantity.Parse(size).Value),
                BackupSchedule = entries.Select(one => one.BackupSchedule).OfType<string>().FirstOrDefault(),
                IsBackupDisabled = entries.Any(one => one.IsBackupDisabled),
            }),
    ];
}
