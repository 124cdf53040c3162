using System.Text.Json.Serialization;

namespace ControlPlane.ApiServer.Administration;

/// <summary>The response to <c>keys/status</c> and to each step of a rotation.</summary>
/// <param name="Version">Identifies the keyring. The next step passes it back.</param>
/// <param name="EncryptionKey">The key's ID, or null if Secrets are not encrypted.</param>
/// <param name="PendingNodes">The nodes that still use the old keys.</param>
public sealed record KeysStatus(
    string Version, string Phase, string Ca, string CaExpires, string TokenKey,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? EncryptionKey,
    IReadOnlyList<ServerKeys> Servers, IReadOnlyList<string> PendingNodes, IReadOnlyList<string> Revoked)
{
    /// <summary>The values of <see cref="Phase"/>.</summary>
    public const string Idle = "idle", Prepared = "prepared", Activated = "activated";
}

/// <param name="Current">Whether it has the keyring of the server that responds.</param>
/// <param name="Encrypted">Whether all its data is encrypted with the active key.</param>
public sealed record ServerKeys(string Name, bool Reachable, bool Current, bool Encrypted);

/// <summary>The body of a request to the keys API. Each action reads only its own fields.</summary>
/// <param name="Version">The keyring that a step of a rotation expects.</param>
/// <param name="Serial">The certificate to revoke, unless <paramref name="User"/> is set.</param>
/// <param name="TokenKey">The ID of the token key that an agent has switched to.</param>
public sealed record KeysRequest(
    string? Version = null, bool? Force = null, IReadOnlyList<string>? Kinds = null, bool? DryRun = null,
    string? Serial = null, string? User = null, string? TokenKey = null);

/// <summary>The response to <c>keys/agent</c>: the CAs as PEM, and the ID of the token key.</summary>
public sealed record AgentKeys(string Authorities, string TokenKey);

/// <summary>The response to <c>keys/credentials</c>. Certificates and the key are PEM.</summary>
public sealed record AdminCredentials(string User, string Authorities, string Certificate, string Key);

/// <param name="IsOwn">Whether the caller's own certificate is now revoked.</param>
public sealed record RevocationResult(IReadOnlyList<string> PendingServers, bool IsOwn);
