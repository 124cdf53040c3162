using System.Collections.Immutable;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Verifies one type of bearer token. <see cref="Authenticator"/> tries each in turn.</summary>
internal interface ITokenAuthenticator
{
    /// <summary>Returns null if the token is not of this type or is not authentic.</summary>
    /// <remarks>The caller checks the result's validity period, audiences and revocation.</remarks>
    ValueTask<VerifiedToken?> VerifyAsync(string token);
}

/// <summary>The immutable content of an authentic token, which may be cached for as long as the server runs.</summary>
internal sealed record VerifiedToken(Caller Caller)
{
    public DateTimeOffset NotBefore { get; init; } = DateTimeOffset.MinValue;

    public DateTimeOffset Expires { get; init; } = DateTimeOffset.MaxValue;

    public ImmutableArray<string> Audiences { get; init; } = [ServiceAccountTokens.Issuer];

    /// <summary>The objects whose deletion revokes the token, or null if there are none.</summary>
    public Credential? Credential { get; init; }

    /// <summary>False if the token's authenticator must see it on every request.</summary>
    public bool IsCacheable { get; init; } = true;
}
