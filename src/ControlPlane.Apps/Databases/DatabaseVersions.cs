using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Apps.Databases;

/// <summary>The settings for a restore of a later major version than the cluster knows of. Pure.</summary>
internal static class DatabaseVersions
{
    /// <summary>Keeps an image that the user has already set for that version.</summary>
    public static DatabaseServerSpec Of(DatabaseServerSpec spec, BackupHistory history)
    {
        if (!(history.Version > spec.Version)) return spec;
        var image = history.Image == $"{spec.Engine}:{history.Version}" ? null : history.Image;
        return spec with { Version = history.Version!.Value, Image = image, PatroniImage = null };
    }

    public static string AdviceFor(DatabaseServerSpec spec)
    {
        var image = spec.Image is null ? "no image" : $"image: {spec.Image}";
        return $"Its Appfile or manifest must have version: {spec.Version} and {image}. Deploy or apply that";
    }
}
