using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;

namespace ControlPlane.Security;

/// <summary>
/// The <c>pki</c> directory in a data directory: the CA and the server and administrator certificates. Created by
/// <c>init</c> or the first run of <c>dev</c>. Every server of a cluster starts on a copy.
/// </summary>
internal sealed class PkiDirectory
{
    // Long enough for an operator to notice renewal failures in the log.
    private static readonly TimeSpan RenewBefore = TimeSpan.FromDays(30);
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly string _directory;
    private readonly CertificateAuthority _authority;
    private readonly TimeProvider _time;

    private PkiDirectory(string directory,
        CertificateAuthority authority, IssuedCertificate server, IssuedCertificate admin, TimeProvider time)
    {
        _directory = directory;
        _authority = authority;
        _time = time;
        Server = server;
        Certificate = new(server.ToCertificate());
        Admin = admin;
        Nodes = new(authority, time);
        Dashboard = new(authority, time);
    }

    /// <summary>The certificate that serves HTTPS and authenticates this member to its peers.</summary>
    public IssuedCertificate Server { get; private set; }

    /// <summary><see cref="Server"/> as the listeners present it. They pick up renewals automatically.</summary>
    public RenewableCertificate Certificate { get; }

    /// <summary>The administrator's certificate, in group <c>system:masters</c>.</summary>
    public IssuedCertificate Admin { get; private set; }

    /// <summary>Authenticates joining agents.</summary>
    public NodeAuthority Nodes { get; }

    /// <summary>Authenticates dashboard users.</summary>
    public DashboardLogin Dashboard { get; }

    /// <summary>The secrets of the token signing keys, newest first (ADR 87).</summary>
    public IReadOnlyList<byte[]> TokenKeys => [_authority.DeriveKey("controlplane token signing key 1")];

    /// <summary>Signs approved CertificateSigningRequests.</summary>
    public ClientCertificateSigner Signer => new(_authority, _time);

    /// <summary>Authenticates the server to aggregated APIs (ADR 90).</summary>
    public FrontProxyIdentity FrontProxy => new(_authority);

    public string AuthorityPem => _authority.CertificatePem;

    public X509Certificate2 Authority => X509Certificate2.CreateFromPem(_authority.CertificatePem);

    public static bool ExistsIn(string dataDirectory) => File.Exists(Path.Combine(dataDirectory, "pki", "ca.crt"));

    /// <summary>
    /// Opens or creates the PKI in <paramref name="dataDirectory"/>. Reissues certificates that are close to expiry or
    /// lack one of <paramref name="hosts"/>.
    /// </summary>
    /// <exception cref="CommandException">
    /// A file is missing or unreadable. The message names it and gives the next step.
    /// </exception>
    public static PkiDirectory OpenOrCreate(string dataDirectory, IReadOnlyCollection<string> hosts, TimeProvider time)
    {
        var directory = Path.Combine(dataDirectory, "pki");
        if (!ExistsIn(dataDirectory)) Create(directory, time);
        // The directory contains private keys and is often inside a Git repository.
        var ignore = Path.Combine(dataDirectory, ".gitignore");
        if (!File.Exists(ignore)) File.WriteAllText(ignore, "*\n");
        return Open(directory, hosts, time);
    }

    /// <summary>
    /// Reissues the certificates that are close to expiry, on disk and for open listeners. Not thread-safe.
    /// </summary>
    /// <param name="oldAdminExpiry">
    /// The expiry of the replaced administrator certificate, or null if it was not replaced.
    /// </param>
    /// <returns>False if no renewal was due.</returns>
    /// <exception cref="CommandException">A file is missing or unreadable.</exception>
    /// <exception cref="IOException">The directory is not writable.</exception>
    public bool TryRenew(out DateTime? oldAdminExpiry)
    {
        var renewed = Open(_directory, [], _time);
        using var oldAdmin = Admin.ToCertificate();
        oldAdminExpiry = renewed.Admin == Admin ? null : oldAdmin.NotAfter;
        if (renewed.Server == Server && renewed.Admin == Admin) return false;
        if (renewed.Server != Server) Certificate.Replace(renewed.Server.ToCertificate());
        (Server, Admin) = (renewed.Server, renewed.Admin);
        return true;
    }

    /// <summary>Issues a client certificate for a node without storing it.</summary>
    public IssuedCertificate IssueNode(NodeScope scope) =>
        _authority.IssueClient(scope.UserName, Caller.Nodes, _time.GetUtcNow());

    private static void Create(string directory, TimeProvider time)
    {
        // Write to a temporary directory and rename it, so that creation is atomic.
        var temporary = directory + ".new";
        if (Directory.Exists(temporary)) Directory.Delete(temporary, true);
        Directory.CreateDirectory(temporary, OwnerOnly | UnixFileMode.UserExecute);
        var authority = CertificateAuthority.Create(time.GetUtcNow());
        Write(Path.Combine(temporary, "ca.crt"), authority.CertificatePem);
        Write(Path.Combine(temporary, "ca.key"), authority.KeyPem);
        Directory.Move(temporary, directory);
    }

    private static PkiDirectory Open(string directory, IReadOnlyCollection<string> hosts, TimeProvider time)
    {
        CertificateAuthority authority;
        try
        {
            authority = CertificateAuthority.Load(Read(directory, "ca.crt"), Read(directory, "ca.key"));
        }
        catch (CryptographicException exception)
        {
            throw new CommandException($"{directory}/ca.crt and ca.key do not match: {exception.Message}. "
                + "Restore both from the same `controlplane init`.");
        }

        var now = time.GetUtcNow();
        var server = OpenIssued(directory, "server");
        var names = WithDefaultNames(hosts);
        // Keep the old certificate's names, which clients may still use.
        if (server is not null) names = [.. names.Union(HostsOf(server), StringComparer.OrdinalIgnoreCase)];
        if (server is null || IsDue(server, now) || !Covers(server, names))
        {
            server = authority.IssueServer("controlplane", names, now);
            Write(directory, "server", server);
        }

        var admin = OpenIssued(directory, "admin");
        if (admin is null || IsDue(admin, now) || !IsRsa(admin))
        {
            admin = authority.IssueRsaClient("kubernetes-admin", "system:masters", now);
            Write(directory, "admin", admin);
        }

        return new(directory, authority, server, admin, time);
    }

    private static List<string> WithDefaultNames(IEnumerable<string> hosts) =>
        [.. hosts.Where(host => host is not ("0.0.0.0" or "::")), "localhost",
            "127.0.0.1", "::1", ClusterNetwork.ApiAddress, Dns.GetHostName(), "kubernetes", "kubernetes.default",
            "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"];

    private static bool Covers(IssuedCertificate issued, List<string> names)
    {
        var covered = HostsOf(issued).ToHashSet(StringComparer.OrdinalIgnoreCase);
        return names.All(covered.Contains);
    }

    private static IEnumerable<string> HostsOf(IssuedCertificate issued)
    {
        using var certificate = issued.ToCertificate();
        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault();
        return names is null ? [] : names.EnumerateDnsNames()
            .Concat(names.EnumerateIPAddresses().Select(address => address.ToString())).ToList();
    }

    private static bool IsRsa(IssuedCertificate issued)
    {
        using var certificate = issued.ToCertificate();
        using var key = certificate.GetRSAPublicKey();
        return key is not null;
    }

    private static bool IsDue(IssuedCertificate issued, DateTimeOffset now)
    {
        using var certificate = issued.ToCertificate();
        return certificate.NotAfter - RenewBefore <= now.LocalDateTime;
    }

    /// <summary>Returns null if the certificate was never issued.</summary>
    private static IssuedCertificate? OpenIssued(string directory, string name)
    {
        if (!File.Exists(Path.Combine(directory, name + ".crt"))
            || !File.Exists(Path.Combine(directory, name + ".key")))
        {
            return null;
        }

        var issued =
            new IssuedCertificate(
                Read(directory, name + ".crt").TrimEnd('\n'), Read(directory, name + ".key").TrimEnd('\n'));
        try
        {
            using var certificate = issued.ToCertificate();
            return issued;
        }
        catch (CryptographicException exception)
        {
            throw new CommandException($"{directory}/{name}.crt and {name}.key do not match: {exception.Message}. "
                + "Delete both; they are reissued on the next start.");
        }
    }

    private static string Read(string directory, string file)
    {
        try
        {
            return File.ReadAllText(Path.Combine(directory, file));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"cannot read {Path.Combine(directory, file)}: {exception.Message}. It is "
                + "created by `controlplane init --data DIR`; every server starts on a copy of that directory.");
        }
    }

    private static void Write(string directory, string name, IssuedCertificate issued)
    {
        Write(Path.Combine(directory, name + ".key"), issued.KeyPem);
        Write(Path.Combine(directory, name + ".crt"), issued.CertificatePem);
    }

    private static void Write(string path, string text)
    {
        // Set the mode at creation, so that the secret is never readable by others.
        using var stream = new FileStream(path, new FileStreamOptions
        {
            Mode = FileMode.Create,
            Access = FileAccess.Write,
            UnixCreateMode = OwnerOnly,
        });
        using var writer = new StreamWriter(stream);
        writer.Write(text);
        if (!text.EndsWith('\n')) writer.Write('\n');
    }

    public override string ToString() => _directory;
}
