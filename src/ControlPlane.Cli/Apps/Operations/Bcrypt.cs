using System.Security.Cryptography;
using Org.BouncyCastle.Crypto.Generators;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Hashes a password for an htpasswd file. It is not in Api, so that plug-ins need no BouncyCastle.</summary>
internal static class Bcrypt
{
    /// <summary>bcrypt ignores the rest of a password.</summary>
    public const int PasswordBytesMax = 72;

    public static string Hash(string password) =>
        OpenBsdBCrypt.Generate(password.ToCharArray(), RandomNumberGenerator.GetBytes(16), cost: 10);
}
