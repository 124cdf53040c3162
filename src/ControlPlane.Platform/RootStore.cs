using System.Net.Security;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace ControlPlane.Platform;

/// <summary>
/// Verifies servers against the root CAs in PEM files, which it reads at the first handshake and after a change.
/// Thread-safe.
/// </summary>
/// <param name="findPaths">Returns files, and directories of files. Missing and unreadable ones are skipped.</param>
internal sealed partial class RootStore(Func<string[]> findPaths, TimeProvider time)
{
    /// <summary>A file that is edited in place does not change its directory, so the roots also expire.</summary>
    public static readonly TimeSpan AgeMax = TimeSpan.FromMinutes(5);

    private readonly Lazy<string[]> _paths = new(findPaths);
    private readonly Lock _gate = new();
    private Snapshot? _snapshot;

    public static bool HasCertificates(string path) => FilesOf(path).SelectMany(EncodedCertificatesOf).Any();

    /// <summary>Returns a callback that builds a rejected chain again, with these roots.</summary>
    /// <param name="decide">Receives the final chain and errors. Without it, any error fails the handshake.</param>
    public RemoteCertificateValidationCallback CreateCallback(RemoteCertificateValidationCallback? decide)
    {
        decide ??= ServerValidation.RequireNoErrors;
        return (sender, presented, chain, errors) =>
        {
            if (!errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors)
                || presented is not X509Certificate2 certificate || chain is null)
            {
                return decide(sender, presented, chain, errors);
            }

            // The handshake's policy has the certificates that the peer sent, and the required key usage.
            using var rebuilt = new X509Chain { ChainPolicy = chain.ChainPolicy.Clone() };
            rebuilt.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            rebuilt.ChainPolicy.CustomTrustStore.AddRange(GetRoots());
            if (rebuilt.Build(certificate)) errors &= ~SslPolicyErrors.RemoteCertificateChainErrors;
            return decide(sender, certificate, rebuilt, errors);
        };
    }

    private X509Certificate2[] GetRoots()
    {
        lock (_gate)
        {
            var now = time.GetUptime();
            var writeTimes = Array.ConvertAll(_paths.Value, path => Resolve(path)?.LastWriteTimeUtc ?? default);
            if (_snapshot is null || now - _snapshot.ReadAt > AgeMax || !writeTimes.SequenceEqual(_snapshot.WriteTimes))
            {
                // The old roots are left to the GC, because a handshake may still use them.
                _snapshot = new Snapshot(ReadRoots(), writeTimes, now);
            }

            return _snapshot.Roots;
        }
    }

    // Distributions store each root in a bundle, in a file of its own and behind a link. It is parsed once.
    private X509Certificate2[] ReadRoots()
    {
        var files = _paths.Value.SelectMany(FilesOf).Distinct();
        return [.. files.SelectMany(EncodedCertificatesOf).Distinct().Select(Parse).OfType<X509Certificate2>()];
    }

    private static X509Certificate2? Parse(string base64)
    {
        try
        {
            return X509CertificateLoader.LoadCertificate(Convert.FromBase64String(base64));
        }
        catch (CryptographicException)
        {
            return null;
        }
    }

    private static List<string> FilesOf(string path)
    {
        try
        {
            string[] entries = Directory.Exists(path) ? Directory.GetFiles(path) : [path];

            // Pipes and devices have no length. Reading one could block.
            var files = entries.Select(Resolve).OfType<FileInfo>().Where(file => file.Exists && file.Length > 0);
            return [.. files.Select(file => file.FullName)];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    // The time and length of a symbolic link are not its target's. ResolveLinkTarget would not do, because it removes
    // ".." from a path without following the links before it.
    private static FileInfo? Resolve(string path)
    {
        const int PathBytesMax = 4096;
        var resolved = new byte[PathBytesMax];
        if (RealPath(path, resolved) == 0) return null;
        return new FileInfo(Encoding.UTF8.GetString(resolved, 0, Array.IndexOf(resolved, (byte)0)));
    }

    // Like .NET, skips a TRUSTED CERTIFICATE, which may be trusted only for other purposes.
    private static List<string> EncodedCertificatesOf(string file)
    {
        ReadOnlySpan<char> rest;
        try
        {
            rest = File.ReadAllText(file);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return [];
        }

        var encoded = new List<string>();
        while (PemEncoding.TryFind(rest, out var block))
        {
            if (rest[block.Label] is "CERTIFICATE" or "X509 CERTIFICATE") encoded.Add($"{rest[block.Base64Data]}");
            rest = rest[block.Location.End..];
        }

        return encoded;
    }

    [LibraryImport("libc", EntryPoint = "realpath", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint RealPath(string path, [Out] byte[] resolved);

    private sealed record Snapshot(X509Certificate2[] Roots, DateTime[] WriteTimes, TimeSpan ReadAt);
}
