namespace ControlPlane.Replica;

/// <summary>The certificates for mutual TLS between members.</summary>
/// <param name="Certificate">This member's certificate, used as both client and server.</param>
/// <param name="Trust">Judges peer certificates.</param>
/// <remarks>
/// A peer certificate must have the serverAuth extended key usage, because the same CA also issues certificates to
/// agents and users. Host names are not verified: any host with a server's key is trusted as a server.
/// </remarks>
public sealed record PeerTls(RenewableCertificate Certificate, CertificateTrust Trust);
