using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Pki;

/// <summary>Issues join tokens and node certificates with the CA's key (ADR 19).</summary>
public sealed class NodeAuthority(CertificateAuthority authority, TimeProvider time) : INodeAuthority
{
    private readonly SignedTickets _tokens = new(authority.DeriveKey("controlplane join tokens"), time);

    public bool IsJoinToken(string secret) => _tokens.IsValid(secret);

    public (string Token, DateTimeOffset Expires) IssueJoinToken(TimeSpan lifetime)
    {
        var (ticket, expires) = _tokens.Issue(lifetime);
        return ($"{authority.Fingerprint}.{ticket}", expires);
    }

    public string IssueNode(NodeScope scope, string certificateRequestPem)
    {
        var request = ClientCertificateSigner.Parse(certificateRequestPem);
        using var key = request.PublicKey.GetECDsaPublicKey();
        if (key is not { KeySize: 256 }) throw new FormatException("its key is not an ECDSA key on the curve P-256");
        return authority.SignClient(scope.UserName, Caller.Nodes, request.PublicKey, time.GetUtcNow());
    }
}
