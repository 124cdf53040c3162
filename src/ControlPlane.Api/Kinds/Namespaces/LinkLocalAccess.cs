namespace ControlPlane.Api.Kinds.Namespaces;

/// <summary>Decides whose pods reach link-local addresses, where a cloud serves a host's credentials.</summary>
internal static class LinkLocalAccess
{
    /// <summary>On a Namespace, which its team cannot edit. <c>true</c> allows access at any level.</summary>
    public const string Annotation = "controlplane.dev/allow-link-local";

    private const string LevelLabel = "pod-security.kubernetes.io/enforce";

    public static bool IsAllowed(Namespace team) =>
        team.Metadata.Labels?.GetValueOrDefault(LevelLabel) is null or "privileged" || IsGranted(team);

    public static bool IsGranted(Namespace team) => team.Metadata.Annotations?.GetValueOrDefault(Annotation) == "true";
}
