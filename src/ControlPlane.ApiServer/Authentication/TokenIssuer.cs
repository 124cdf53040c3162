using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Issues and verifies the JWTs of ServiceAccounts and users (ADR 87). Thread-safe.</summary>
/// <param name="keys">See <see cref="JwtSigner"/>. They must be the same on all servers.</param>
public sealed class TokenIssuer(IReadOnlyList<byte[]> keys, TimeProvider time) : ITokenAuthenticator
{
    // Differs from the OIDC issuer, so that third parties that trust ServiceAccount tokens reject users' tokens.
    private const string UserIssuer = "controlplane.dev/users";

    // Another server, whose clock is ahead, may have just issued the token.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromMinutes(1);

    private readonly Lazy<JwtSigner> _signer = new(() => new(keys));

    /// <summary>Returns a non-expiring token for a Secret of type <c>kubernetes.io/service-account-token</c>.</summary>
    /// <param name="current">The token in the Secret, or null. Returned if it is valid for these objects.</param>
    public async Task<string> IssueForSecretAsync(Secret secret, ServiceAccount account, string? current)
    {
        var (ofSecret, ofAccount) = (secret.Metadata, account.Metadata);
        var claims = ServiceAccountTokens.LegacyClaims(
            new(new(ServiceAccount.Resource, ofAccount.Namespace, ofAccount.Name), ofAccount.Uid),
            new(new(Secret.Resource, ofSecret.Namespace, ofSecret.Name), ofSecret.Uid));
        return current is not null && JsonNode.DeepEquals(await _signer.Value.VerifyAsync(current), claims)
            ? current : _signer.Value.Sign(claims);
    }

    internal (string Token, DateTimeOffset Expires) IssueForAccount(
        BoundObject account, IEnumerable<BoundObject> bound, List<string> audiences, long lifetimeSeconds) =>
        Issue(ServiceAccountTokens.Claims(account, bound), audiences, lifetimeSeconds);

    /// <param name="uid">The UID of the user's record.</param>
    internal (string Token, DateTimeOffset Expires) IssueForUser(string user, string uid, long lifetimeSeconds) =>
        Issue(new() { ["iss"] = UserIssuer, ["sub"] = user, ["uid"] = uid }, [ServiceAccountTokens.Issuer],
            lifetimeSeconds);

    internal JsonObject KeySet() => _signer.Value.KeySet();

    async ValueTask<VerifiedToken?> ITokenAuthenticator.VerifyAsync(string token)
    {
        // Every JWT starts with the encoding of {".
        if (!token.StartsWith("eyJ", StringComparison.Ordinal)
            || await _signer.Value.VerifyAsync(token) is not { } claims)
        {
            return null;
        }

        (Caller, Credential)? identity = claims.Text("iss") switch
        {
            ServiceAccountTokens.Issuer => ServiceAccountTokens.Read(claims),
            ServiceAccountTokens.LegacyIssuer => ServiceAccountTokens.ReadLegacy(claims),
            UserIssuer => ReadUser(claims.Text("sub"), claims.Text("uid")),
            _ => null,
        };
        if (identity is not var (caller, credential)) return null;
        var verified = new VerifiedToken(caller with { Credential = credential.ToString() })
        {
            Credential = credential,
        };
        if (claims.Text("iss") == ServiceAccountTokens.LegacyIssuer) return verified;
        var expires = DateTimeOffset.FromUnixTimeSeconds(claims.Number("exp") ?? 0);
        return verified with
        {
            Caller = verified.Caller with { Expires = expires },
            NotBefore = DateTimeOffset.FromUnixTimeSeconds(claims.Number("nbf") ?? 0) - ClockSkew,
            Expires = expires,
            Audiences = [.. claims.Texts("aud")],
        };
    }

    private static (Caller, Credential) ReadUser(string user, string uid) =>
        (new(user, [Caller.Authenticated]) { Uid = uid }, new([new(UserRecords.KeyOf(user), uid)]));

    private (string, DateTimeOffset) Issue(JsonObject claims, List<string> audiences, long lifetimeSeconds)
    {
        var now = time.GetUtcNow().ToUnixTimeSeconds();
        claims.SetTexts("aud", audiences);
        (claims["iat"], claims["nbf"], claims["exp"]) = (now, now, now + lifetimeSeconds);
        claims["jti"] = Guid.NewGuid().ToString();
        return (_signer.Value.Sign(claims), DateTimeOffset.FromUnixTimeSeconds(now + lifetimeSeconds));
    }
}
