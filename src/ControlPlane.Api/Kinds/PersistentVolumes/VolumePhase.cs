namespace ControlPlane.Api.Kinds.PersistentVolumes;

/// <summary>The values of <see cref="VolumeStatus.Phase"/>.</summary>
internal static class VolumePhase
{
    public const string Pending = "Pending";
    public const string Available = "Available";
    public const string Bound = "Bound";
    public const string Released = "Released";

    /// <summary>Written only by other software, for a released volume that it could not reclaim.</summary>
    public const string Failed = "Failed";
}
