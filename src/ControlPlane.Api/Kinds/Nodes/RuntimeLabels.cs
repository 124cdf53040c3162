namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>The node labels that report how an agent runs pods.</summary>
public static class RuntimeLabels
{
    /// <summary>
    /// The node's default runtime: <c>images</c>, <c>process</c> or <c>oci</c>. A pod selects a runtime with an
    /// annotation of the same key.
    /// </summary>
    public const string Runtime = "controlplane.dev/runtime";

    /// <summary>
    /// <c>true</c> if the agent runs without root, in which case pods have no cgroups and no network of their own.
    /// </summary>
    public const string Rootless = "controlplane.dev/rootless";
}
