namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>The way to free the pods that wait for a lost node, because they must not run twice (ADR 102).</summary>
internal static class Fencing
{
    public static string AdviceFor(string? node) => "bring the node back, or power it off and run: "
        + $"kubectl taint node {node} {Node.OutOfServiceTaint}=nodeshutdown:NoExecute";
}
