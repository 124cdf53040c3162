namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>The labels by which an agent reports how its node runs pods.</summary>
public static class RuntimeLabels
{
    /// <summary><c>images</c>, <c>process</c> or <c>oci</c>: how the node runs a pod that does not choose. As a pod's
    /// annotation, the same key chooses.</summary>
    public const string Runtime = "controlplane.dev/runtime";

    /// <summary><c>true</c> if the agent runs without root, so that pods have no cgroups and no network of their own.
    /// </summary>
    public const string Rootless = "controlplane.dev/rootless";
}
