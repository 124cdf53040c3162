using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Authenticates the bearer tokens that the server was started with.</summary>
internal sealed class StaticTokens(IReadOnlyDictionary<string, Caller> tokens) : ITokenAuthenticator
{
    // Keyed by the token's hash, so that lookup timing reveals nothing about the secret.
    private readonly Dictionary<string, VerifiedToken> _tokens = tokens.ToDictionary(
        entry => Fingerprint(entry.Key), entry => new VerifiedToken(WithAuthenticated(entry.Value)));

    public ValueTask<VerifiedToken?> VerifyAsync(string token) => new(_tokens.GetValueOrDefault(Fingerprint(token)));

    private static Caller WithAuthenticated(Caller caller) =>
        caller.IsIn(Caller.Authenticated) ? caller : caller with { Groups = caller.Groups.Add(Caller.Authenticated) };

    private static string Fingerprint(string token) =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(token)));
}
