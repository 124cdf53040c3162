using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Secrets;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Reads the users of a <see cref="BasicAuthRule"/>. Strings have one character for each byte.</summary>
internal static partial class PasswordFile
{
    public const string Key = "auth";

    /// <summary>Returns the hashes by user. As in nginx, a user's first line counts.</summary>
    public static Dictionary<string, string> Read(Secret? secret, bool isMap)
    {
        var users = new Dictionary<string, string>();
        if (secret is not { Type: null or "Opaque", Data: { } data }) return users;
        ReadOnlySpan<byte> file = data.GetValueOrDefault(Key);
        if (file.StartsWith(Encoding.UTF8.Preamble)) file = file[Encoding.UTF8.Preamble.Length..];
        var lines = isMap
            ? data.Select(entry => $"{entry.Key}:{Encoding.Latin1.GetString(entry.Value)}")
            : Encoding.Latin1.GetString(file).Split('\n');
        foreach (var line in lines.Where(line => !line.StartsWith('#')))
        {
            if (line.TrimEnd('\r', '\n').Split(':', 3) is [not "" and var user, var hash, ..]) users.TryAdd(user, hash);
        }

        return users;
    }

    /// <summary>Returns whether the proxy can verify a hash. The limit on bcrypt's cost bounds one attempt.</summary>
    public static bool IsSupported(string hash) => SupportedHash().IsMatch(hash);

    [GeneratedRegex(@"^(\$2[aby]\$(0[4-9]|1[0-2])\$[./A-Za-z0-9]{53}|\$(apr1|1)\$[^$]{0,8}\$[./A-Za-z0-9]{22}"
        + @"|\{SHA\}[+/A-Za-z0-9]{27}=|\{PLAIN\}.{1,256})\z")]
    private static partial Regex SupportedHash();
}
