namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The values of <see cref="VolumeCopyStatus.Phase"/>. Tables show an unset phase as pending.</summary>
internal static class VolumeCopyPhase
{
    public const string Pending = "Pending";
    public const string Running = "Running";
    public const string Succeeded = "Succeeded";
    public const string Failed = "Failed";
}
