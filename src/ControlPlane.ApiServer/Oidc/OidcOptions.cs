using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.ApiServer.Oidc;

/// <summary>An OpenID Connect provider whose ID tokens authenticate users, as with kube-apiserver's flags.</summary>
/// <param name="Issuer">An HTTPS URL, which must equal the tokens' <c>iss</c>.</param>
/// <param name="ClientId">The audience that tokens must have.</param>
public sealed record OidcOptions(string Issuer, string ClientId)
{
    /// <summary>For the dashboard's code exchange. Null for a public client.</summary>
    public string? ClientSecret { get; init; }

    /// <summary>The scopes that the dashboard requests in addition to <c>openid</c>.</summary>
    public IReadOnlyList<string> Scopes { get; init; } = [];

    /// <summary>The CAs of the provider's certificate. If empty, the system's are used.</summary>
    public X509Certificate2Collection Authorities { get; init; } = [];

    public string UsernameClaim { get; init; } = "sub";

    /// <summary>"-" means none. If null, names other than e-mail addresses get <c>ISSUER#</c>.</summary>
    public string? UsernamePrefix { get; init; }

    public string? GroupsClaim { get; init; }

    public string GroupsPrefix { get; init; } = "";

    public IReadOnlyList<(string Claim, string Value)> RequiredClaims { get; init; } = [];

    public IReadOnlyList<string> Algorithms { get; init; } = ["RS256"];
}
