using System.Buffers.Text;
using System.IO.Compression;
using System.Text;
using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Sources;

internal enum FileContentKind
{
    Ordinary,

    /// <summary>A credential, key or dump in a form that our own commands write.</summary>
    OwnSecret,

    /// <summary>Any other credential, private key, dump or env file. An app may need it.</summary>
    Sensitive,

    /// <summary>What a checkout without Git LFS has in place of a file.</summary>
    LfsPointer,

    /// <summary>A script whose carriage returns Linux would read as part of its commands.</summary>
    CrlfScript,
}

/// <summary>Recognizes by its first bytes a file that should not be deployed unnoticed.</summary>
internal static partial class FileContent
{
    // A kubeconfig has its token last, after a copy of the CA for each server.
    private const int SampleBytes = 64 << 10;

    private static readonly string[] TokenIssuers =
        ["\"controlplane.dev/", "\"https://kubernetes.default.svc", "\"kubernetes/serviceaccount\""];

    /// <summary>Directories, links and special files are ordinary: their content is not packed.</summary>
    public static FileContentKind KindOf(FileInfo file)
    {
        if (!file.Exists || file.Length == 0 || file.LinkTarget is not null) return FileContentKind.Ordinary;
        using var content = file.OpenRead();
        var start = ReadStart(content, (int)Math.Min(file.Length, SampleBytes));
        var text = Decode(start, content);
        if (LfsPointer().IsMatch(text)) return FileContentKind.LfsPointer;
        if (IsOwnSecret(text)) return FileContentKind.OwnSecret;
        if (IsSensitive(file.Name, text)) return FileContentKind.Sensitive;
        return IsCrlfScript(file.Name, start) ? FileContentKind.CrlfScript : FileContentKind.Ordinary;
    }

    private static bool IsCrlfScript(string name, ReadOnlySpan<byte> start)
    {
        // JvmRecipe converts these.
        if (name is "gradlew" or "mvnw") return false;
        if (name.EndsWith(".sh") || name.EndsWith(".bash")) return start.IndexOf("\r\n"u8) >= 0;

        // Other interpreters accept CRLF, but the kernel does not in the line that names them.
        var hasInterpreter = start.StartsWith("#!/"u8) || start.StartsWith("#! /"u8);
        return hasInterpreter && start.IndexOf((byte)'\n') is > 0 and var end && start[end - 1] == '\r';
    }

    private static bool IsOwnSecret(string text)
    {
        if (OwnHeader().IsMatch(text) || OwnKeyLine().IsMatch(text)) return true;
        if (IsKubeconfig(text) && text.Contains("controlplane")) return true;
        if (TokenLine().Matches(text).Any(token => IsOfCluster(token.Groups[1].Value))) return true;

        // The output of `app config get`. Source code with such a URL is not.
        return ConfigStart().IsMatch(text) && DatabaseUrl().IsMatch(text);
    }

    private static bool IsSensitive(string name, string text)
    {
        if (DumpHeader().IsMatch(text) || IsKubeconfig(text) || KeyStoreName().IsMatch(name)) return true;

        // A page or script may quote a key as an example, and a site would break without it.
        if (PrivateKey().IsMatch(text) && !PageName().IsMatch(name)) return true;
        if (ExampleName().IsMatch(name)) return false;
        if (EnvName().IsMatch(name)) return true;
        if (JsonConfig().IsMatch(text)) return JsonSecret().IsMatch(text) || UrlWithPassword().IsMatch(text);
        return !NonAssignment().IsMatch(text) && (SecretVariable().IsMatch(text) || UrlWithPassword().IsMatch(text));
    }

    private static bool IsKubeconfig(string text) => KubeconfigKind().IsMatch(text) && KubeconfigLogin().IsMatch(text);

    private static bool IsOfCluster(string payload) => Base64Url.IsValid(payload)
        && TokenIssuers.Any(Encoding.UTF8.GetString(Base64Url.DecodeFromChars(payload)).Contains);

    // Undoes what commonly happens to such files: gzip, PowerShell's UTF-16, and base64 for a CI's settings.
    private static string Decode(byte[] start, FileStream content)
    {
        var bytes = start is [0x1f, 0x8b, ..] ? Decompress(content) : start;
        using var reader = new StreamReader(new MemoryStream(bytes), Encoding.Latin1);
        var text = reader.ReadToEnd();
        if (Base64.IsValid(text)) text = Encoding.Latin1.GetString(Convert.FromBase64String(text));
        return text.Replace("\r\n", "\n").Replace('\r', '\n');
    }

    private static byte[] Decompress(FileStream content)
    {
        content.Position = 0;
        try
        {
            using var plain = new GZipStream(content, CompressionMode.Decompress, leaveOpen: true);
            return ReadStart(plain, SampleBytes);
        }
        catch (InvalidDataException)
        {
            return [];
        }
    }

    private static byte[] ReadStart(Stream content, int count)
    {
        var bytes = new byte[count];
        Array.Resize(ref bytes, content.ReadAtLeast(bytes, count, throwOnEndOfStream: false));
        return bytes;
    }

    [GeneratedRegex(@"\Aversion https://git-lfs\.github\.com/spec/v1\n(ext-.*\n)*oid sha256:")]
    private static partial Regex LfsPointer();

    // A snapshot, the exports of Redis and of PostgreSQL's database "app", and a server's keyring.
    [GeneratedRegex("""
        \A(CPSNAPSH | REDIS[0-9]{4} | PGDMP.{30,60}?\x00\x00\x00app[\x00_] | \{\s*"generation":.*PRIVATE\ KEY)
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.Singleline)]
    private static partial Regex OwnHeader();

    // A backup key, a join token, a line of encryption.keys, and the output of `app password on`.
    [GeneratedRegex("""
        ^[\ \t]*(AGE-SECRET-KEY-1[0-9A-Z]{58} | [0-9a-f]{64}\.(server\.)?[0-9]{10,}\.[\w.-]{30,}
          | [A-Za-z0-9+/]{43}=\ \#\ [0-9a-f]{8,} | Password:\ [0-9a-f]{24})[\ \t]*$
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.Multiline)]
    private static partial Regex OwnKeyLine();

    [GeneratedRegex("""^[ \t]*(?:"?token"?: *"?)?eyJ[\w-]+\.([\w-]+)\.[\w-]+"?,?[ \t]*$""", RegexOptions.Multiline)]
    private static partial Regex TokenLine();

    [GeneratedRegex("""\A(\w+=|\{\s*"[A-Z0-9_]+":|\w+://)""")]
    private static partial Regex ConfigStart();

    [GeneratedRegex(@"://\w*:\w{16,}@[a-z0-9-]+\.[a-z0-9-]+\.svc:")]
    private static partial Regex DatabaseUrl();

    [GeneratedRegex("""^kind: *Config\b|"kind": *"Config["]""", RegexOptions.Multiline)]
    private static partial Regex KubeconfigKind();

    [GeneratedRegex("""(token|client-key-data)"?: *["']?[\w+/.-]{24}""")]
    private static partial Regex KubeconfigLogin();

    [GeneratedRegex("""
        \A(PGDMP | toc\.dat\x00 | SQLite\ format\ 3\x00 | age-encryption\.org/v1\n | PuTTY-User-Key-File
          | ((--|/\*).*\n|\n){0,4}--\ (PostgreSQL\ database\ (cluster\ )?|MySQL\ |MariaDB\ |phpMyAdmin\ SQL\ )[dD]ump)
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex DumpHeader();

    [GeneratedRegex(@"-----BEGIN [A-Z ]*PRIVATE KEY( BLOCK)?-----(\s|\\[rn])+([A-Za-z0-9+/]{20}|[\w-]+: )")]
    private static partial Regex PrivateKey();

    [GeneratedRegex(@"^(export )?(?=\w+=\S)\w*(SECRET|PASSWORD|TOKEN|_KEY|DATABASE_URL)", RegexOptions.Multiline)]
    private static partial Regex SecretVariable();

    [GeneratedRegex("""[="][a-z][\w+]*://[^\s:/@"]*:[^\s/@"]+@""")]
    private static partial Regex UrlWithPassword();

    // The layout of `app config get -o json`.
    [GeneratedRegex("""\A\{\n(?>  "[\w.-]+": ".*\n)+\}\s*\z""")]
    private static partial Regex JsonConfig();

    // A site needs its public API keys, and its translations of "password".
    [GeneratedRegex("""(SECRET|PASSWORD|(PRIVATE|MASTER)_KEY)\w*": "((?=[^\s"\\]*[0-9])[^\s"]{8,}"|-----)""")]
    private static partial Regex JsonSecret();

    [GeneratedRegex(@"^(?![ \t]*(#|$)|(export )?\w+=)", RegexOptions.Multiline)]
    private static partial Regex NonAssignment();

    [GeneratedRegex(@"^\.env(rc)?($|[._-])|\.env$", RegexOptions.IgnoreCase)]
    private static partial Regex EnvName();

    [GeneratedRegex(@"(^|[._-])(example|sample|template|dist)($|\.)", RegexOptions.IgnoreCase)]
    private static partial Regex ExampleName();

    [GeneratedRegex(@"\.(p12|pfx|jks|keystore)$|^\.(netrc|pgpass)$", RegexOptions.IgnoreCase)]
    private static partial Regex KeyStoreName();

    [GeneratedRegex(@"\.(html?|md|[cm]?js)$", RegexOptions.IgnoreCase)]
    private static partial Regex PageName();
}
