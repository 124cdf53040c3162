using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using ControlPlane.Api.Kinds.Ingresses;
using Org.BouncyCastle.Crypto.Generators;

namespace ControlPlane.IngressProxy.Rules;

/// <summary>Verifies the hashes of htpasswd files.</summary>
[SuppressMessage("Security", "CA5350", Justification = "Only verifies what htpasswd has written.")]
[SuppressMessage("Security", "CA5351", Justification = "Only verifies what htpasswd has written.")]
internal static class PasswordHashes
{
    private const string Alphabet = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

    /// <summary>Can take a few tenths of a second. A hash that is not supported matches nothing.</summary>
    public static bool Verify(string hash, byte[] password)
    {
        if (!PasswordFile.IsSupported(hash)) return false;
        if (hash[1] == '2')
        {
            return Utf8.IsValid(password) && OpenBsdBCrypt.CheckPassword(hash, Encoding.UTF8.GetChars(password));
        }

        var computed = hash[..2] switch
        {
            "{S" => "{SHA}" + Convert.ToBase64String(SHA1.HashData(password)),
            "{P" => "{PLAIN}" + Encoding.Latin1.GetString(password),
            _ => Md5Crypt(hash, password),
        };
        return CryptographicOperations.FixedTimeEquals(BytesOf(computed), BytesOf(hash));
    }

    private static byte[] BytesOf(string text) => Encoding.Latin1.GetBytes(text);

    // The default of htpasswd, which neither .NET nor BouncyCastle has. The hash is $VARIANT$SALT$DIGEST.
    private static string Md5Crypt(string hash, byte[] password)
    {
        var setting = hash[..hash.LastIndexOf('$')];
        var salt = BytesOf(setting.Split('$')[2]);
        var alternate = MD5.HashData([.. password, .. salt, .. password]);
        List<byte> input = [.. password, .. BytesOf(setting)];
        for (var i = 0; i < password.Length; i++) input.Add(alternate[i % alternate.Length]);
        for (var bits = password.Length; bits > 0; bits >>= 1) input.Add(bits % 2 == 1 ? (byte)0 : password[0]);
        var digest = MD5.HashData([.. input]);
        for (var round = 0; round < 1000; round++)
        {
            input = [.. round % 2 == 1 ? password : digest];
            if (round % 3 != 0) input.AddRange(salt);
            if (round % 7 != 0) input.AddRange(password);
            input.AddRange(round % 2 == 1 ? digest : password);
            digest = MD5.HashData([.. input]);
        }

        // Base 64 of the permuted bytes, least significant digit first.
        UInt128 number = 0;
        foreach (var index in (int[])[11, 4, 10, 5, 3, 9, 15, 2, 8, 14, 1, 7, 13, 0, 6, 12])
        {
            number = (number << 8) | digest[index];
        }

        var digits = Enumerable.Range(0, 22).Select(i => Alphabet[(int)((number >> (6 * i)) & 63)]);
        return $"{setting}${string.Concat(digits)}";
    }
}
