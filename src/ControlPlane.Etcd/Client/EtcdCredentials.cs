using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Etcd.Client;

/// <summary>The TLS credentials for connecting to etcd.</summary>
/// <param name="Authorities">The CAs trusted for etcd's certificate. If empty, the system roots are used.</param>
/// <param name="Certificate">The client certificate with its private key, or null for none.</param>
public sealed record EtcdCredentials(X509Certificate2Collection Authorities, X509Certificate2? Certificate);
