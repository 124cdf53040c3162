using System.Security.Cryptography;
using System.Text;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli.Runtime;

/// <summary>
/// The servers that a kubeconfig's cluster last listed, so that it outlives the ones in the file (ADR 207). A cache
/// that cannot be read or written is ignored.
/// </summary>
internal sealed class ServerCache(ClientConfig config)
{
    private const int ServersMax = 32;

    private readonly string? _path = PathOf(config);

    /// <summary>Reads comma-separated <c>HOST:PORT</c>. Skips loopback, which is another host for a client.</summary>
    public static List<Uri> Parse(string list) =>
    [
        .. list.Split(',').Take(ServersMax)
            .Select(text => Uri.TryCreate($"https://{text}", UriKind.Absolute, out var url) ? url : null)
            .OfType<Uri>().Where(url => url is { IsLoopback: false, PathAndQuery: "/" }),
    ];

    /// <summary>Adds the cached servers. The selected one stays first, unless it has left the cluster.</summary>
    public ClientConfig Apply()
    {
        var cached = Parse(Read());
        var selected = config.Servers.Take(1).Intersect(cached);
        return config with { Servers = [.. selected.Union(cached).Union(config.Servers)] };
    }

    public void Save(IEnumerable<Uri> servers)
    {
        var list = string.Join(',', servers.Select(server => server.Authority).Distinct());
        if (_path is null || list == Read()) return;
        try
        {
            AtomicFile.CreateDirectory(Path.GetDirectoryName(_path)!);
            AtomicFile.Write(_path, list, AtomicFile.OwnerOnly, Durability.ProcessCrash);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The home directory is read-only, as in some CI jobs.
        }
    }

    // Only the cluster's own CA makes it safe to send the credentials to an address that the user did not name.
    private static string? PathOf(ClientConfig config)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        if (home.Length == 0 || config.SkipsServerVerification) return null;
        if (config.CertificateAuthorities is not [var authority, ..]) return null;
        if (config.Servers[0] is not { Scheme: "https", IsLoopback: false, PathAndQuery: "/" } selected) return null;
        var hash = SHA256.HashData([.. authority.RawData, .. Encoding.UTF8.GetBytes(selected.Authority)]);
        return Path.Combine(home, ".kube", "cache", "controlplane", Convert.ToHexStringLower(hash)[..32]);
    }

    private string Read()
    {
        try
        {
            return File.Exists(_path) ? File.ReadAllText(_path) : "";
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }
}
