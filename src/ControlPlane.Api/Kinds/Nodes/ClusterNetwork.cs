namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>The default addresses of a cluster, and its domain. See <see cref="ClusterRanges"/>.</summary>
public static class ClusterNetwork
{
    /// <summary>Pods with a network of their own, on 256 nodes.</summary>
    public const string Pods = "10.244.0.0/16";

    /// <summary>The addresses of all services.</summary>
    public const string Services = "10.96.0.0/12";

    /// <summary>The bits that all addresses of one node's pods have in common: room for 254 pods.</summary>
    public const int NodePrefixLength = 24;

    /// <summary>The address of the service <c>kubernetes</c>: clients in many clusters have it written down.</summary>
    public const string ApiAddress = "10.96.0.1";

    /// <summary>The end of the names of all services and pods.</summary>
    public const string Domain = "cluster.local";
}
