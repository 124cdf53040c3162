namespace ControlPlane.Api.Kinds.PersistentVolumeClaims;

/// <summary>The values of <see cref="ClaimStatus.Phase"/>.</summary>
internal static class ClaimPhase
{
    public const string Pending = "Pending";
    public const string Bound = "Bound";
    public const string Lost = "Lost";
}
