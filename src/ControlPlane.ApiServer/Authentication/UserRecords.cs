using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Names the ConfigMap that represents a user of <c>controlplane user add</c>. It holds no secret. The user's tokens
/// are bound to its UID, so deleting it revokes them for good (ADR 88).
/// </summary>
public static class UserRecords
{
    /// <summary>The path at which an administrator obtains a user's token.</summary>
    public const string TokensPath = "/controlplane/v1/user-tokens";

    public const string Namespace = "kube-system";

    /// <summary>The label of a user's record and role bindings. Its value is <see cref="IdOf"/>.</summary>
    public const string Label = "controlplane.dev/user";

    private const int NameLengthMax = 100;

    // No colon, which excludes the system: names of nodes and ServiceAccounts.
    private static readonly SearchValues<char> NameCharacters =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._@+-");

    /// <summary>Returns why a user name is invalid, or null if it is valid.</summary>
    public static string? NameError(string user) =>
        user.Length is > 0 and <= NameLengthMax && char.IsAsciiLetterOrDigit(user[0])
            && !user.AsSpan().ContainsAnyExcept(NameCharacters)
            ? null
            : $"must start with a letter or digit and have at most {NameLengthMax} letters, digits and . _ @ + -";

    /// <summary>Hashes a user name, which need not be a valid object name or label value.</summary>
    public static string IdOf(string user) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(user)).AsSpan(0, 16));

    public static ResourceKey KeyOf(string user) => new(ConfigMap.Resource, Namespace, $"user-{IdOf(user)}");
}
