using ControlPlane.Api.Resources;

namespace ControlPlane.Health.Objects;

/// <summary>Builds the commands that problems advise.</summary>
internal static class NextSteps
{
    public static string Kubectl(ResourceKey about, string arguments) =>
        about.Namespace is { } place ? $"kubectl -n {place} {arguments}" : $"kubectl {arguments}";

    public static string Describe(ResourceKey about)
    {
        var kind = about.Resource.Custom is null ? about.Resource.Singular : about.Resource.QualifiedName;
        return Kubectl(about, $"describe {kind} {about.Name}");
    }
}
