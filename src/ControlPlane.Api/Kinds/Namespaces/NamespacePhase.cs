namespace ControlPlane.Api.Kinds.Namespaces;

/// <summary>The values of <see cref="NamespaceStatus.Phase"/>.</summary>
internal static class NamespacePhase
{
    public const string Active = "Active";
    public const string Terminating = "Terminating";
}
