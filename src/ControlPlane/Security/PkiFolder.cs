using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Security;
using ControlPlane.Replica;

namespace ControlPlane.Security;

/// <summary>
/// The <c>pki</c> directory in a data directory: the CA and the server and administrator certificates. Created by
/// <c>init</c> or the first run of <c>dev</c>. Every server of a cluster starts on a copy.
/// </summary>
internal sealed class PkiFolder
{
    // Long enough for an operator to notice renewal failures in the log.
    private static readonly TimeSpan RenewBefore = TimeSpan.FromDays(30);
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly string _folder;
    private readonly CertificateAuthority _authority;
    private readonly TimeProvider _time;

    private PkiFolder(string folder,
        CertificateAuthority authority, IssuedCertificate server, IssuedCertificate admin, TimeProvider time)
    {
        _folder = folder;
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

    public string AuthorityPem => _authority.CertificatePem;

    public X509Certificate2 Authority => X509Certificate2.CreateFromPem(_authority.CertificatePem);

    public static bool ExistsIn(string dataFolder) => File.Exists(Path.Combine(dataFolder, "pki", "ca.crt"));

    /// <summary>
    /// Opens or creates the PKI in <paramref name="dataFolder"/>. Reissues certificates that are close to expiry or
    /// lack one of <paramref name="hosts"/>.
    /// </summary>
    /// <exception cref="CommandException">
    /// A file is missing or unreadable. The message names it and gives the next step.
    /// </exception>
    public static PkiFolder OpenOrCreate(string dataFolder, IReadOnlyCollection<string> hosts, TimeProvider time)
    {
        var folder = Path.Combine(dataFolder, "pki");
        if (!ExistsIn(dataFolder)) Create(folder, time);
        // The directory contains private keys and is often inside a Git repository.
        var ignore = Path.Combine(dataFolder, ".gitignore");
        if (!File.Exists(ignore)) File.WriteAllText(ignore, "*\n");
        return Open(folder, hosts, time);
    }

    /// <summary>
    /// Reissues the certificates that are close to expiry, on disk and for open listeners. Not thread-safe.
    /// </summary>
    /// <param name="oldAdminEnds">
    /// The expiry of the replaced administrator certificate, or null if it was not replaced.
    /// </param>
    /// <returns>False if no renewal was due.</returns>
    /// <exception cref="CommandException">A file is missing or unreadable.</exception>
    /// <exception cref="IOException">The directory is not writable.</exception>
    public bool TryRenew(out DateTime? oldAdminEnds)
    {
        var renewed = Open(_folder, [], _time);
        using var oldAdmin = Admin.ToCertificate();
        oldAdminEnds = renewed.Admin == Admin ? null : oldAdmin.NotAfter;
        if (renewed.Server == Server && renewed.Admin == Admin) return false;
        if (renewed.Server != Server) Certificate.Replace(renewed.Server.ToCertificate());
        (Server, Admin) = (renewed.Server, renewed.Admin);
        return true;
    }

    /// <summary>Issues a client certificate for a node without storing it.</summary>
    public IssuedCertificate IssueNode(NodeScope scope) =>
        _authority.IssueClient(scope.UserName, Caller.Nodes, _time.GetUtcNow());

    private static void Create(string folder, TimeProvider time)
    {
        // Write to a temporary directory and rename it, so that creation is atomic.
        var beside = folder + ".new";
        if (Directory.Exists(beside)) Directory.Delete(beside, true);
        Directory.CreateDirectory(beside, OwnerOnly | UnixFileMode.UserExecute);
        var authority = CertificateAuthority.Create(time.GetUtcNow());
        Write(Path.Combine(beside, "ca.crt"), authority.CertificatePem);
        Write(Path.Combine(beside, "ca.key"), authority.KeyPem);
        Directory.Move(beside, folder);
    }

    private static PkiFolder Open(string folder, IReadOnlyCollection<string> hosts, TimeProvider time)
    {
        CertificateAuthority authority;
        try
        {
            authority = CertificateAuthority.Load(Read(folder, "ca.crt"), Read(folder, "ca.key"));
        }
        catch (CryptographicException exception)
        {
            throw new CommandException($"{folder}/ca.crt and ca.key do not match: {exception.Message}. "
                + "Restore both from the same `controlplane init`.");
        }

        var now = time.GetUtcNow();
        var server = OpenIssued(folder, "server");
        var names = WithUsualNames(hosts);
        // Keep the old certificate's names, which clients may still use.
        if (server is not null) names = [.. names.Union(HostsOf(server), StringComparer.OrdinalIgnoreCase)];
        if (server is null || IsDue(server, now) || !Covers(server, names))
        {
            server = authority.IssueServer("controlplane", names, now);
            Write(folder, "server", server);
        }

        var admin = OpenIssued(folder, "admin");
        if (admin is null || IsDue(admin, now) || !IsRsa(admin))
        {
            admin = authority.IssueRsaClient("kubernetes-admin", "system:masters", now);
            Write(folder, "admin", admin);
        }

        return new(folder, authority, server, admin, time);
    }

    private static List<string> WithUsualNames(IEnumerable<string> hosts) =>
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
    private static IssuedCertificate? OpenIssued(string folder, string name)
    {
        if (!File.Exists(Path.Combine(folder, name + ".crt")) || !File.Exists(Path.Combine(folder, name + ".key")))
        {
            return null;
        }

        var issued =
            new IssuedCertificate(Read(folder, name + ".crt").TrimEnd('\n'), Read(folder, name + ".key").TrimEnd('\n'));
        try
        {
            using var certificate = issued.ToCertificate();
            return issued;
        }
        catch (CryptographicException exception)
        {
            throw new CommandException($"{folder}/{name}.crt and {name}.key do not match: {exception.Message}. "
                + "Delete both; they are reissued on the next start.");
        }
    }

    private static string Read(string folder, string file)
    {
        try
        {
            return File.ReadAllText(Path.Combine(folder, file));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"cannot read {Path.Combine(folder, file)}: {exception.Message}. It is "
                + "created by `controlplane init --data DIR`; every server starts on a copy of that directory.");
        }
    }

    private static void Write(string folder, string name, IssuedCertificate issued)
    {
        Write(Path.Combine(folder, name + ".key"), issued.KeyPem);
        Write(Path.Combine(folder, name + ".crt"), issued.CertificatePem);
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

    public override string ToString() => _folder;
}
