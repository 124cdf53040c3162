using System.Net.Http.Headers;
using System.Text;

namespace ControlPlane.Images.Registries;

/// <summary>Credentials for a registry: one entry of a Docker configuration.</summary>
internal sealed record RegistryLogin(string User, string Password)
{
    /// <summary>An OAuth2 refresh token to exchange for an access token, or empty.</summary>
    public string IdentityToken { get; init; } = "";

    /// <summary>A bearer token to send to the registry directly, or empty.</summary>
    public string RegistryToken { get; init; } = "";

    public AuthenticationHeaderValue BasicHeader => new("Basic", Convert.ToBase64String(
        Encoding.UTF8.GetBytes($"{User}:{(Password.Length > 0 ? Password : IdentityToken)}")));

    /// <summary>Describes the credentials for messages, without any secrets.</summary>
    public override string ToString() => User.Length > 0 ? $"user {User}" : "the token";
}
