using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Client.Configuration;

/// <summary>The public keys that a cluster currently uses. They change when its keys are rotated.</summary>
/// <param name="Authorities">The CAs. The first issues new certificates.</param>
/// <param name="TokenKeyId">The <c>kid</c> of new tokens.</param>
public sealed record ClusterTrust(X509Certificate2Collection Authorities, string TokenKeyId);
