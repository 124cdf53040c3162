using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Issues and verifies the JWTs of ServiceAccounts and users (ADR 87). Thread-safe.</summary>
/// <param name="keys">Returns the secrets of <see cref="JwtSigner"/>, as the same list until they change.</param>
public sealed class TokenIssuer(Func<IReadOnlyList<byte[]>> keys, TimeProvider time) : ITokenAuthenticator
{
    // Differs from the OIDC issuer, so that third parties that trust ServiceAccount tokens reject users' tokens.
    private const string UserIssuer = "controlplane.dev/users";

    // Another server, whose clock is ahead, may have just issued the token.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromMinutes(1);

    private volatile JwtSigner? _signer;

    private JwtSigner Signer =>
        _signer is { } signer && ReferenceEquals(signer.Secrets, keys()) ? signer : _signer = new(keys());

    /// <summary>Returns a non-expiring token for a Secret of type <c>kubernetes.io/service-account-token</c>.</summary>
    /// <param name="current">The token in the Secret, or null. Returned if its objects and key are current.</param>
    public async Task<string> IssueForSecretAsync(Secret secret, ServiceAccount account, string? current)
    {
        var claims = ServiceAccountTokens.LegacyClaims(
            Bind(ServiceAccount.Resource, account.Metadata), Bind(Secret.Resource, secret.Metadata));
        if (current is null) return Signer.Sign(claims);

        var verified = await Signer.VerifyAsync(current);
        if (verified is not var (currentClaims, keyId)) return Signer.Sign(claims);

        var isUpToDate = keyId == Signer.SigningKeyId && JsonNode.DeepEquals(currentClaims, claims);
        return isUpToDate ? current : Signer.Sign(claims);

        static BoundObject Bind(ResourceDescriptor resource, ObjectMeta metadata) =>
            new(new ResourceKey(resource, metadata.Namespace, metadata.Name), metadata.Uid);
    }

    internal (string Token, DateTimeOffset Expires) IssueForAccount(
        BoundObject account, IEnumerable<BoundObject> bound, List<string> audiences, long lifetimeSeconds) =>
        Issue(ServiceAccountTokens.Claims(account, bound), audiences, lifetimeSeconds);

    /// <param name="uid">The UID of the user's record.</param>
    internal (string Token, DateTimeOffset Expires) IssueForUser(string user, string uid, long lifetimeSeconds) =>
        Issue(new() { ["iss"] = UserIssuer, ["sub"] = user, ["uid"] = uid }, [ServiceAccountTokens.Issuer],
            lifetimeSeconds);

    internal (string Token, DateTimeOffset Expires) IssueForCi(
        CiIdentity identity, string recordUid, string accountUid, long lifetimeSeconds) =>
        Issue(identity.Claims(recordUid, accountUid), [ServiceAccountTokens.Issuer], lifetimeSeconds);

    internal JsonObject KeySet() => Signer.KeySet();

    async ValueTask<VerifiedToken?> ITokenAuthenticator.VerifyAsync(string token)
    {
        // Every JWT starts with the encoding of {".
        if (!token.StartsWith("eyJ", StringComparison.Ordinal)
            || await Signer.VerifyAsync(token) is not var (claims, keyId))
        {
            return null;
        }

        (Caller, Credential)? identity = claims.Text("iss") switch
        {
            ServiceAccountTokens.Issuer => ServiceAccountTokens.Read(claims),
            ServiceAccountTokens.LegacyIssuer => ServiceAccountTokens.ReadLegacy(claims),
            UserIssuer => ReadUser(claims.Text("sub"), claims.Text("uid")),
            CiIdentity.Issuer => CiIdentity.Read(claims),
            _ => null,
        };
        if (identity is not var (caller, credential)) return null;
        credential.IsKeyRetired = () => !Signer.Trusts(keyId);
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
        claims["iat"] = now;
        claims["nbf"] = now;
        claims["exp"] = now + lifetimeSeconds;
        claims["jti"] = Guid.NewGuid().ToString();
        return (Signer.Sign(claims), DateTimeOffset.FromUnixTimeSeconds(now + lifetimeSeconds));
    }
}
