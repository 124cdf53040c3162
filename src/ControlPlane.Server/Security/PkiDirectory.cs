using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Server.Security;

/// <summary>
/// A server's keys and certificates, stored in <c>pki</c> in its data directory. Created by <c>init</c> or the first
/// run of <c>dev</c>. Every server of a cluster starts on a copy. They change while the server runs, so do not cache
/// them. Thread-safe.
/// </summary>
internal sealed class PkiDirectory
{
    public const string PeerName = "controlplane-peer", AdminName = "kubernetes-admin", ServerName = "controlplane";

    private readonly Lock _gate = new();
    private readonly PkiFiles _files;
    private readonly string _kubeconfig;
    private readonly string _keyFile;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private volatile Keyring _keys;
    private volatile RevocationList _revoked;
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private RevocationList _savedRevoked;

    private PkiDirectory(string dataDirectory, PkiFiles files, string keyFile, IReadOnlyCollection<string> hosts,
        TimeProvider time, ILogger logger)
    {
        _files = files;
        _keyFile = keyFile;
        _time = time;
        _logger = logger;
        _kubeconfig = Path.Combine(dataDirectory, "kubeconfig");
        Encryption = EncryptionKeyFile.Load(keyFile);
        _keys = files.ReadKeyring(Encryption.Active?.Id);
        _revoked = _savedRevoked = files.ReadRevoked();
        Encryption.Replace(Encryption.Keys, _keys.Active.EncryptionKeyId);
        FrontProxy = new(_keys.Active.Authority);
        ApplyTrust(_keys);
        // Reissue replaces those that are missing.
        Server = files.ReadIssued("server")!;
        Admin = files.ReadIssued("admin")!;
        Reissue(_keys, hosts, logger);
        Certificate = new(Server.ToCertificate(), ChainOf(_keys));
        PeerCertificate = new(_keys.Active.Authority.IssuePeer(PeerName).ToCertificate(), ChainOf(_keys));
        Nodes = new(() => _keys.Active.Authority, purpose => _keys.TicketKey(purpose), time);
        Dashboard = new(purpose => _keys.TicketKey(purpose), time);
    }

    public Keyring Keys => _keys;

    public RevocationList Revoked => _revoked;

    /// <summary>Completes when the keyring or the administrator's certificate next changes.</summary>
    public Task Changed => _changed.Task;

    /// <summary>The certificate that serves HTTPS.</summary>
    public IssuedCertificate Server { get; private set; }

    /// <summary>Returns the TLS settings for a connection to another server's API.</summary>
    public SslClientAuthenticationOptions NewPeerTls() =>
        new() { ClientCertificateContext = Certificate.Context, CertificateChainPolicy = Trust.NewPolicy() };

    /// <summary><see cref="Server"/> as the listeners present it. They pick up renewals automatically.</summary>
    public RenewableCertificate Certificate { get; }

    /// <summary>
    /// Authenticates this process to its peers. It is not stored, so revoking a copied <c>server.crt</c> cannot cut off
    /// the servers that have yet to learn of that.
    /// </summary>
    public RenewableCertificate PeerCertificate { get; }

    /// <summary>The administrator's certificate, in group <c>system:masters</c>.</summary>
    public IssuedCertificate Admin { get; private set; }

    public CertificateTrust Trust { get; } = new();

    public StoreEncryption Encryption { get; }

    /// <summary>Authenticates joining agents.</summary>
    public NodeAuthority Nodes { get; }

    /// <summary>Authenticates dashboard users.</summary>
    public DashboardLogin Dashboard { get; }

    /// <summary>Authenticates the server to aggregated APIs (ADR 87).</summary>
    public FrontProxyIdentity FrontProxy { get; }

    /// <summary>The trusted CAs, the active one first.</summary>
    public string AuthorityPem => _keys.AuthorityPem;

    /// <summary>A copy of the active CA's certificate.</summary>
    public X509Certificate2 Authority => X509Certificate2.CreateFromPem(AuthorityPem);

    public static bool ExistsIn(string dataDirectory) => File.Exists(Path.Combine(dataDirectory, "pki", "ca.crt"));

    /// <summary>
    /// Opens or creates the PKI in <paramref name="dataDirectory"/>. Reissues certificates that are unusable, are close
    /// to expiry or lack one of <paramref name="hosts"/>.
    /// </summary>
    /// <param name="keyFile">The encryption key file, if it is not in <c>pki</c>.</param>
    /// <exception cref="UserException">
    /// A file is missing or unreadable. The message names it and gives the next step.
    /// </exception>
    public static PkiDirectory OpenOrCreate(string dataDirectory, IReadOnlyCollection<string> hosts, TimeProvider time,
        string? keyFile = null, ILogger? logger = null)
    {
        var files = new PkiFiles(Path.Combine(dataDirectory, "pki"));
        var inside = Path.GetFullPath(EncryptionKeyFile.DefaultIn(dataDirectory));
        keyFile = string.IsNullOrEmpty(keyFile) ? inside : Path.GetFullPath(keyFile);
        if (!ExistsIn(dataDirectory))
        {
            // An existing store has its key elsewhere, or its operator has not opted in.
            var keys = Directory.Exists(Path.Combine(dataDirectory, "store")) || Path.Exists(keyFile) ? null
                : EncryptionKeyFile.Format([EncryptionKey.Generate()]);
            if (keys is not null && keyFile != inside) AtomicFile.WriteSecret(keyFile, keys);
            files.Create(time.GetUtcNow(), keyFile == inside ? keys : null);
        }

        if (keyFile != inside && File.Exists(inside))
        {
            if (!File.Exists(keyFile)) throw new UserException($"{keyFile} does not exist; move {inside} there");
            logger?.LogWarning("{Inside} is ignored, but exposes its keys; keep them only in {File}", inside, keyFile);
        }
        else if (keyFile != inside && !File.Exists(keyFile))
        {
            logger?.LogWarning("{File} does not exist; `controlplane keys rotate encryption` creates it", keyFile);
        }

        // The directory contains private keys and is often inside a Git repository.
        var ignore = Path.Combine(dataDirectory, ".gitignore");
        if (!File.Exists(ignore)) File.WriteAllText(ignore, "*\n");
        try
        {
            return new(dataDirectory, files, keyFile, hosts, time, logger ?? NullLogger.Instance);
        }
        catch (UnusableDataDirectoryException missingKey)
        {
            throw new UserException(missingKey.Message);
        }
    }

    /// <summary>Reissues the certificates that are due, on disk and for open listeners.</summary>
    /// <param name="oldAdminExpiry">
    /// The expiry of the replaced administrator certificate, or null if it was not replaced.
    /// </param>
    /// <returns>False if no renewal was due.</returns>
    /// <exception cref="IOException">The directory is not writable.</exception>
    public bool TryRenew(out DateTime? oldAdminExpiry)
    {
        lock (_gate)
        {
            var server = Server;
            var admin = Admin;
            Reissue(_keys, [], NullLogger.Instance);
            using var old = X509Certificate2.CreateFromPem(admin.CertificatePem);
            oldAdminExpiry = admin == Admin ? null : old.NotAfter;
            return server != Server || admin != Admin;
        }
    }

    /// <summary>Reissues the server's certificate if it lacks this name or address.</summary>
    /// <exception cref="IOException">The directory is not writable.</exception>
    public void AddHost(string host)
    {
        lock (_gate) Reissue(_keys, [host], _logger);
    }

    /// <summary>Persists and applies a keyring, unless the present one is no longer the expected one.</summary>
    /// <param name="added">Encryption keys to add. None is ever removed, because old snapshots need them.</param>
    /// <exception cref="IOException">A file is not writable. The call can be repeated.</exception>
    public bool TryReplace(Keyring expected, Keyring next, IReadOnlyList<EncryptionKey> added)
    {
        lock (_gate)
        {
            if (_keys != expected) return false;
            var stored = EncryptionKeyFile.Load(_keyFile).Keys;
            List<EncryptionKey> all = [.. stored.Concat(Encryption.Keys).Concat(added).DistinctBy(key => key.Id)];
            if (all.Count > stored.Count) AtomicFile.WriteSecret(_keyFile, EncryptionKeyFile.Format(all));
            _files.WriteKeyring(next);
            Encryption.Replace(all, next.Active.EncryptionKeyId);
            PeerCertificate.Replace(next.Active.Authority.IssuePeer(PeerName).ToCertificate(), ChainOf(next));
            ApplyTrust(next);
            Reissue(next, [], _logger);
            _keys = next;
            SignalChange();
            _logger.LogInformation("the cluster's keys are now at generation {Generation}", next.Generation);
            return true;
        }
    }

    /// <summary>Adds entries to the revocation list. They take effect even if they cannot be persisted.</summary>
    /// <exception cref="IOException">A file is not writable. The call can be repeated.</exception>
    public void Revoke(IReadOnlyList<string> entries)
    {
        lock (_gate)
        {
            if (!_revoked.Entries.IsSupersetOf(entries))
            {
                _revoked = new(_revoked.Entries.Union(entries));
                ApplyTrust(_keys);
            }

            if (_savedRevoked == _revoked) return;
            _files.WriteRevoked(_revoked);
            Reissue(_keys, [], _logger);
            _savedRevoked = _revoked;
        }
    }

    /// <summary>
    /// Returns the files that a restore must put into <c>pki</c>, by name, including the encryption key file wherever
    /// it is. Call this after taking the snapshot, so that they include its key.
    /// </summary>
    public IReadOnlyDictionary<string, byte[]> ReadFiles()
    {
        lock (_gate)
        {
            var files = _files.ReadAll();
            if (Encryption.Keys.Count == 0) return files;
            files[EncryptionKeyFile.Name] = Encoding.UTF8.GetBytes(EncryptionKeyFile.Format(Encryption.Keys));
            return files;
        }
    }

    /// <inheritdoc cref="ClientCertificateSigner.Sign"/>
    public string SignRequest(string requestPem, IReadOnlyList<string> usages, TimeSpan? lifetime) =>
        new ClientCertificateSigner(_keys.Active.Authority, _time).Sign(requestPem, usages, lifetime);

    /// <summary>Issues a client certificate for a node without storing it.</summary>
    public IssuedCertificate IssueNode(NodeScope scope) =>
        _keys.Active.Authority.IssueClient(scope.UserName, Caller.Nodes, _time.GetUtcNow());

    public override string ToString() => _files.ToString();

    private static X509Certificate2Collection ChainOf(Keyring keys) =>
        [.. keys.Active.CrossCertificates.Select(pem => X509Certificate2.CreateFromPem(pem))];

    private void ApplyTrust(Keyring keys)
    {
        // In this order, so that a revoked certificate cannot renew itself into the new epoch.
        Trust.Replace([.. keys.Authorities.Select(authority => authority.Certificate)], _revoked.Contains);
        keys.Active.Authority.Epoch = _revoked.Epoch;
        FrontProxy.Replace(keys.Previous is null ? keys.Authorities : [.. keys.Authorities.Reverse()]);
    }

    private void Reissue(Keyring keys, IReadOnlyCollection<string> hosts, ILogger logger)
    {
        var authority = keys.Active.Authority;
        var now = _time.GetUtcNow();
        using var server = Server is null ? null : X509Certificate2.CreateFromPem(Server.CertificatePem);
        using var admin = Admin is null ? null : X509Certificate2.CreateFromPem(Admin.CertificatePem);
        // Keep the old certificate's names, which clients may still use.
        var covered = LeafPolicy.HostsOf(server);
        var names = LeafPolicy.WithDefaultNames(hosts);
        if (IsDue("server", server) || names.Except(covered, StringComparer.OrdinalIgnoreCase).Any())
        {
            var issued = authority.IssueServer(ServerName, [.. names, .. covered], now);
            _files.Write("server", issued);
            Server = issued;
            Certificate?.Replace(issued.ToCertificate(), ChainOf(keys));
        }

        using var rsa = admin?.GetRSAPublicKey();
        var isAdminDue = IsDue("admin", admin) || rsa is null;
        if (isAdminDue)
        {
            var issued = authority.IssueRsaClient(AdminName, Caller.Masters, now);
            _files.Write("admin", issued);
            Admin = issued;
            SignalChange();
        }

        if (_files.ExportAuthority(keys) || isAdminDue) AdminKubeConfig.Update(_kubeconfig, keys.AuthorityPem, Admin!);

        bool IsDue(string name, X509Certificate2? leaf)
        {
            if (leaf is null) return true;
            if (LeafPolicy.ProblemOf(leaf, authority.Certificate, _revoked, now) is not { } problem) return false;
            logger.LogInformation("reissuing {Directory}/{Name}.crt: {Problem}", _files, name, problem);
            return true;
        }
    }

    private void SignalChange()
    {
        var changed = _changed;
        _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        changed.SetResult();
    }
}
