using System.Security.Cryptography;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Identities;

/// <summary>The authenticator chain, token issuer and revocation checks of one server.</summary>
internal sealed class IdentityServices
{
    /// <param name="keys">The token signing keys. If empty, tokens are valid only until this server stops.</param>
    public IdentityServices(IReplicatedStore store, IReadOnlyDictionary<string, Caller> staticTokens,
        INodeAuthority? nodes, IReadOnlyList<byte[]> keys, TimeProvider time)
    {
        Issuer = new(keys.Count > 0 ? keys : [RandomNumberGenerator.GetBytes(32)], time);
        Revocations = new(store, time);
        Authenticator = new([new StaticTokens(staticTokens), Issuer, new JoinTokens(nodes)], Revocations, time);
    }

    public TokenIssuer Issuer { get; }

    public Revocations Revocations { get; }

    public Authenticator Authenticator { get; }
}
