using ControlPlane.Etcd.Client;

namespace ControlPlane.Server.Configuration;

/// <summary>The settings for storing data in an external etcd cluster.</summary>
/// <param name="Servers">One or more client URLs, either all <c>http</c> or all <c>https</c>.</param>
/// <param name="CaFile">The PEM file with the CAs of etcd's certificate, or null for the system trust store.</param>
/// <param name="CertFile">The PEM file with the client certificate, or null for none.</param>
/// <param name="KeyFile">The PEM file with the key of <paramref name="CertFile"/>.</param>
internal sealed record EtcdSettings(
    IReadOnlyList<Uri> Servers, string? CaFile, string? CertFile, string? KeyFile)
{
    private const string Discovery = "servers discover each other through etcd";

    private static readonly (Setting Setting, string Remedy)[] EmbeddedStoreOnly =
    [
        (ServerFlags.InitialCluster, Discovery), (ServerFlags.Join, Discovery),
        (ServerFlags.PeerListen, Discovery), (ServerFlags.PeerAdvertise, Discovery),
        (ServerFlags.SnapshotEntries, "start etcd with --snapshot-count"),
        (ServerFlags.EtcdListen, "point etcd's clients at etcd itself"),
        (ServerFlags.BackupTo, "use `etcdctl snapshot save`"),
        (ServerFlags.Quota, "start etcd with --quota-backend-bytes"),
        (ServerFlags.KeyFile, "encrypt etcd's disks"),
        (ServerFlags.HistoryBytes, "use --history"),
        (ServerFlags.ElectionTimeout, "pass it to etcd"),
    ];

    public EtcdLogin? Login { get; init; }

    /// <summary>Returns null if the server uses the embedded store.</summary>
    /// <exception cref="InputException">A flag is invalid, or applies only to the embedded store.</exception>
    public static EtcdSettings? Read(Settings given)
    {
        var etcd = Of(given[ServerFlags.EtcdServers], given[ServerFlags.EtcdPrefix], given[ServerFlags.EtcdCaFile],
            given[ServerFlags.EtcdCertFile], given[ServerFlags.EtcdKeyFile]);
        if (etcd is not null && EmbeddedStoreOnly.FirstOrDefault(row => given.Has(row.Setting))
            is ({ } setting, var remedy))
        {
            throw new InputException($"{setting.Flag} has no effect with --etcd-servers; {remedy}");
        }

        return WithLogin(etcd, given[ServerFlags.EtcdUser], given[ServerFlags.EtcdPasswordFile]);
    }

    private static EtcdSettings? WithLogin(EtcdSettings? etcd, string? user, string? passwordFile)
    {
        if ((user ?? passwordFile) is null) return etcd;
        if (etcd is null || string.IsNullOrEmpty(user) || string.IsNullOrEmpty(passwordFile))
        {
            throw new InputException("--etcd-user and --etcd-password-file require each other and --etcd-servers");
        }

        try
        {
            return BoundedInput.ReadLines(passwordFile)[0] is { Length: > 0 } password
                ? etcd with { Login = new(user, password) }
                : throw new InputException($"--etcd-password-file: put the password on line 1 of {passwordFile}");
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new InputException($"--etcd-password-file: {unreadable.Message} Specify a readable file.");
        }
    }

    /// <returns>Null if <paramref name="servers"/> is null.</returns>
    /// <exception cref="InputException">A flag is invalid. The message names it.</exception>
    private static EtcdSettings? Of(string? servers, string? prefix, string? caFile, string? certFile, string? keyFile)
    {
        if (servers is null)
        {
            if (prefix is not null)
            {
                throw new InputException(
                    "--etcd-prefix applies to an external etcd: specify it with --etcd-servers");
            }

            if ((caFile ?? certFile ?? keyFile) is not null)
            {
                throw new InputException("--etcd-cafile, --etcd-certfile and --etcd-keyfile apply to an external "
                    + "etcd: specify it with --etcd-servers");
            }

            return null;
        }

        var urls = servers.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .Select(ToUrl).ToList();
        if (urls.Count == 0)
        {
            throw new InputException(
                "--etcd-servers is empty; specify URLs such as http://10.0.0.1:2379, separated by commas");
        }

        if (urls.Select(url => url.Scheme).Distinct().Count() > 1)
        {
            throw new InputException(
                "--etcd-servers mixes http and https; all URLs must use the same scheme");
        }

        if (urls[0].Scheme == Uri.UriSchemeHttp && (caFile ?? certFile ?? keyFile) is not null)
        {
            throw new InputException(
                "--etcd-cafile, --etcd-certfile and --etcd-keyfile require https URLs in --etcd-servers");
        }

        if (certFile is null != keyFile is null)
        {
            throw new InputException("--etcd-certfile and --etcd-keyfile must be specified together");
        }

        if (prefix is { Length: 0 })
        {
            throw new InputException("--etcd-prefix is empty; specify a prefix such as /controlplane/");
        }

        return new EtcdSettings(urls, caFile, certFile, keyFile);
    }

    private static Uri ToUrl(string text)
    {
        if (Uri.TryCreate(text, UriKind.Absolute, out var url) && (url.Scheme == Uri.UriSchemeHttp
            || url.Scheme == Uri.UriSchemeHttps) && url.PathAndQuery == "/" && url.UserInfo.Length == 0)
        {
            return url;
        }

        throw new InputException($"--etcd-servers: \"{text}\" is not a URL like http://10.0.0.1:2379");
    }
}
