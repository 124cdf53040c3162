namespace ControlPlane.Api.Kinds.PersistentVolumes;

/// <summary>The values of <see cref="VolumeStatus.Phase"/> that we write.</summary>
internal static class VolumePhase
{
    public const string Pending = "Pending";
    public const string Available = "Available";
    public const string Bound = "Bound";
    public const string Released = "Released";
}
