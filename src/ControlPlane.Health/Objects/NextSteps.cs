namespace ControlPlane.Health.Objects;

/// <summary>Builds the commands that problems advise.</summary>
internal static class NextSteps
{
    public static string Kubectl(ResourceKey about, string arguments) =>
        about.Namespace is { } place ? $"kubectl -n {place} {arguments}" : $"kubectl {arguments}";

    /// <summary>Prefer it to <see cref="Kubectl"/>, which the user may not have installed.</summary>
    public static string Own(ResourceKey about, string arguments) =>
        about.Namespace is { } place ? $"controlplane {arguments} -n {place}" : $"controlplane {arguments}";

    public static string Describe(ResourceKey about)
    {
        var kind = about.Resource.Custom is null ? about.Resource.Singular : about.Resource.QualifiedName;
        return Own(about, $"describe {kind} {about.Name}");
    }
}
