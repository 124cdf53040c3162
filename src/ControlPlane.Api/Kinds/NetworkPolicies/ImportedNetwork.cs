namespace ControlPlane.Api.Kinds.NetworkPolicies;

/// <summary>Marks the NetworkPolicy that stands for the private network of an imported project.</summary>
internal static class ImportedNetwork
{
    /// <summary>Lists the project's workloads by name, separated by commas.</summary>
    public const string Annotation = "controlplane.dev/imported-services";
}
