namespace ControlPlane.Etcd.Services;

/// <summary>
/// The etcd version that this server reports, which clients use for feature detection. 3.5.13 is the first whose
/// progress notifications kube-apiserver trusts, and its whole protocol is implemented here.
/// </summary>
internal static class ServedVersion
{
    public const string Server = "3.5.13";
    public const string Cluster = "3.5.0";
    public const string Storage = "3.5.0";
}
