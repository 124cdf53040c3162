namespace ControlPlane.Controllers.Leases;

/// <summary>The namespace in which agents renew one Lease per node.</summary>
internal static class NodeLeases
{
    public const string Namespace = "kube-node-lease";
}
