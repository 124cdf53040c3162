namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>A cluster's default address ranges and DNS domain. See <see cref="ClusterRanges"/>.</summary>
public static class ClusterNetwork
{
    /// <summary>The default pod CIDR, which is enough for 256 nodes.</summary>
    public const string Pods = "10.244.0.0/16";

    /// <summary>The default service CIDR.</summary>
    public const string Services = "10.96.0.0/12";

    /// <summary>The prefix length of each node's pod CIDR, which allows 254 pods.</summary>
    public const int NodePrefixLength = 24;

    /// <summary>The cluster IP of the <c>kubernetes</c> Service. Many clients hard-code this address.</summary>
    public const string ApiAddress = "10.96.0.1";

    /// <summary>The DNS suffix of all services and pods.</summary>
    public const string Domain = "cluster.local";
}
