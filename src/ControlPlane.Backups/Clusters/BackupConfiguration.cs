using System.Text.Json.Nodes;
using ControlPlane.Backups.Storage;

namespace ControlPlane.Backups.Clusters;

/// <summary>The settings in effect: those of <see cref="BackupSetup"/>, or else this server's flags.</summary>
/// <param name="findSetup">Returns the current Secret, or null.</param>
internal sealed class BackupConfiguration(
    BackupSettings? clusterFlags, VolumeBackupSettings? volumeFlags, Func<JsonObject?> findSetup)
{
    public BackupSetup Setup => new(findSetup());

    /// <summary>Returns whether the cluster is held. The locations of all settings are then read-only.</summary>
    public Func<bool> IsHeld { get; init; } = () => false;

    public bool HasFlags => clusterFlags is not null || volumeFlags is not null;

    /// <summary>The locations of both kinds of backups. Empty if the Secret is invalid.</summary>
    public List<BackupLocation> Locations
    {
        get
        {
            try
            {
                var setup = Setup;
                BackupLocation?[] both = [ClusterOf(setup)?.Location, VolumesOf(setup)?.Location];
                return [.. both.OfType<BackupLocation>()];
            }
            catch (InputException)
            {
                return [];
            }
        }
    }

    /// <summary>Returns null if the cluster is not backed up.</summary>
    /// <exception cref="InputException">The Secret was edited, and is invalid.</exception>
    public BackupSettings? ClusterOf(BackupSetup setup)
    {
        var settings = setup.IsEnabled ? setup.ToSettings().Cluster : clusterFlags;
        if (settings is null) return null;
        return settings with { VolumeKeys = volumeFlags?.Keys ?? [], Location = Guard(settings.Location) };
    }

    /// <summary>Returns null if volumes cannot be backed up. Keys from either source decrypt.</summary>
    /// <exception cref="InputException">The Secret was edited, and is invalid.</exception>
    public VolumeBackupSettings? VolumesOf(BackupSetup setup)
    {
        var settings = setup.IsEnabled ? setup.ToSettings().Volumes : volumeFlags;
        if (settings is null) return null;
        var others = setup.IsEnabled ? volumeFlags?.Keys ?? [] : setup.ReadVolumeKeys();
        return settings with { Keys = [.. settings.Keys, .. others], Location = Guard(settings.Location) };
    }

    private BackupLocation Guard(BackupLocation location) => location with { IsReadOnly = IsHeld() };
}
