using System.Net.Http.Headers;
using System.Text;

namespace ControlPlane.Agent.Registries;

/// <summary>Credentials for a registry: one entry of a Docker configuration.</summary>
internal sealed record RegistryLogin(string User, string Password)
{
    /// <summary>An OAuth2 refresh token, which is exchanged for an access token. Empty: none.</summary>
    public string IdentityToken { get; init; } = "";

    /// <summary>A bearer token that the registry accepts as it is. Empty: none.</summary>
    public string RegistryToken { get; init; } = "";

    public AuthenticationHeaderValue BasicHeader => new("Basic", Convert.ToBase64String(
        Encoding.UTF8.GetBytes($"{User}:{(Password.Length > 0 ? Password : IdentityToken)}")));

    /// <summary>For messages: without the secret parts.</summary>
    public override string ToString() => User.Length > 0 ? $"user {User}" : "the token";
}
