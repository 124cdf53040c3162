using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;
using static ControlPlane.ApiServer.Administration.AdministrationBodies;

namespace ControlPlane.Server.Security;

/// <summary>The server's side of <c>controlplane keys</c>. Any server takes any step. Thread-safe.</summary>
internal sealed class KeyAdministration(PkiDirectory identity, IReplicatedStore store, TimeProvider time)
    : IKeyAdministration
{
    private const int NameLengthMax = 300, SerialDigitsMax = 40;

    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromSeconds(10);

    private readonly KeyRecords _agents = new(store, KeyRecords.Agents);
    private readonly KeyRecords _reports = new(store, KeyRecords.Servers);
    private readonly KeyRecords _revoked = new(store, KeyRecords.Revoked);

    public async Task<JsonObject> RunAsync(string action, JsonObject document, Caller caller,
        X509Certificate2? certificate, CancellationToken cancellationToken)
    {
        var body = ReadRequest<KeysRequest>(document);
        if (action == IKeyAdministration.AgentAction)
        {
            return ToDocument(await ServeAgentAsync(body, caller, certificate, cancellationToken));
        }

        await _revoked.CatchUpAsync(cancellationToken);
        try
        {
            // These requests are not aborted by a revocation, so that administrators can revoke their own certificate.
            identity.Revoke(_revoked.Names);
            if (certificate is not null && identity.Trust.RejectionOf(certificate)()) throw ApiErrors.Unauthorized();
            return action switch
            {
                "status" => ToDocument(Status()),
                "prepare" => ToDocument(Prepare(body)),
                "activate" => ToDocument(Activate(body)),
                "retire" => ToDocument(Retire(body, certificate)),
                "credentials" => ToDocument(IssueCredentials(caller)),
                "revoke" => ToDocument(await RevokeAsync(body, certificate, cancellationToken)),
                _ => throw ApiErrors.NotServed(),
            };
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or UserException)
        {
            throw ApiErrors.NotNow($"the server cannot update its key files: {failure.Message}");
        }
    }

    /// <summary>Takes the steps of <c>keys rotate encryption</c> that are left, unless there is a key.</summary>
    /// <exception cref="ApiException">A server lacks the keys, or another rotation is not finished.</exception>
    public async Task EnsureEncryptionAsync(CancellationToken cancellationToken)
    {
        await _reports.CatchUpAsync(cancellationToken);
        if (identity.Keys.Active.EncryptionKeyId is not null) return;
        if (identity.Keys.Next is null) Prepare(new KeysRequest(Version: identity.Keys.Version, Kinds: ["encryption"]));
        var keys = identity.Keys;
        if (keys.Next?.EncryptionKeyId is null || keys.Next.Epoch != keys.Active.Epoch)
        {
            throw ApiErrors.NotNow("a rotation was interrupted; repeat `controlplane keys rotate`");
        }

        Activate(new KeysRequest(Version: keys.Version));
    }

    private async Task<AgentKeys> ServeAgentAsync(
        KeysRequest body, Caller caller, X509Certificate2? certificate, CancellationToken cancellationToken)
    {
        var keys = identity.Keys;
        if (keys.Previous is not null && NodeScope.Of(caller) is { } scope && body.TokenKey == keys.TokenKeyId
            && certificate?.Issuer == keys.Active.Authority.Certificate.Subject)
        {
            await _agents.PutAsync(scope.Pattern, new() { ["epoch"] = keys.Active.Epoch }, cancellationToken);
        }

        return new(keys.AuthorityPem, keys.TokenKeyId);
    }

    private KeysStatus Status()
    {
        var keys = identity.Keys;
        var encryptionKey = store is IMemberOperations ? keys.Active.EncryptionKeyId : null;
        var phase = keys switch
        {
            { Next: not null } => KeysStatus.Prepared,
            { Previous: not null } => KeysStatus.Activated,
            _ => KeysStatus.Idle,
        };
        var authority = keys.Active.Authority.Certificate;
        var servers = store.Members.Select(member => new ServerKeys(member.Name,
            Reachable: member.UnreachableSince is null,
            Current: _reports.Find(member.Name).Text("version") == keys.Version,
            Encrypted: _reports.Find(member.Name).Text("encryptedWith") == encryptionKey));
        return new(keys.Version, phase, authority.Subject, Timestamps.Format(authority.NotAfter.ToUniversalTime()),
            keys.TokenKeyId, encryptionKey, [.. servers], [.. PendingNodes(keys)], [.. identity.Revoked.Entries]);
    }

    private KeysStatus Prepare(KeysRequest body)
    {
        var kinds = body.Kinds ?? [];
        if (kinds.Count == 0 || kinds.Except(["ca", "token", "encryption"]).Any())
        {
            throw ApiErrors.BadRequest($"kinds: [{string.Join(", ", kinds)}] must list ca, token or encryption");
        }

        var keys = RequireAgreement(body);
        if (keys.Previous is not null)
        {
            throw ApiErrors.NotNow("the last rotation is not finished; run `controlplane keys retire` first");
        }

        var next = keys.Active;
        if (kinds.Contains("ca")) next = next.WithNewAuthority(time.GetUtcNow());
        else if (kinds.Contains("token")) next = next.WithNewTokenKey();
        if (!kinds.Contains("encryption")) return Replace(keys, keys.Prepare(next));
        if (store is not IMemberOperations)
        {
            throw ApiErrors.NotNow("Secrets in an external etcd cannot be encrypted; encrypt its disks instead");
        }

        var key = EncryptionKey.Generate();
        return Replace(keys, keys.Prepare(next with { EncryptionKeyId = key.Id }), key);
    }

    private KeysStatus Activate(KeysRequest body) => RequireAgreement(body) is { Next: not null } keys
        ? Replace(keys, keys.Activate())
        : throw ApiErrors.NotNow("no keys are prepared; run `controlplane keys rotate`");

    private KeysStatus Retire(KeysRequest body, X509Certificate2? certificate)
    {
        var keys = RequireAgreement(body);
        if (keys.Previous is null) throw ApiErrors.NotNow("there are no old keys; run `controlplane keys rotate`");
        if (certificate is not null && certificate.Issuer != keys.Active.Authority.Certificate.Subject)
        {
            throw ApiErrors.NotNow("this would lock you out, because your certificate is from the old CA. Run "
                + "`controlplane keys kubeconfig FILE`, and retire the keys with that file");
        }

        if (body.DryRun == true) return Status();
        if (body.Force != true && PendingNodes(keys).FirstOrDefault() is { } node)
        {
            throw ApiErrors.NotNow($"node {node} still uses the old keys; start or upgrade its agent, or use --force");
        }

        return Replace(keys, keys.Retire());
    }

    private AdminCredentials IssueCredentials(Caller caller)
    {
        var issued = identity.Keys.Active.Authority.IssueRsaClient(caller.Name, Caller.Masters, time.GetUtcNow());
        return new(caller.Name, identity.AuthorityPem, issued.CertificatePem, issued.KeyPem);
    }

    private async Task<RevocationResult> RevokeAsync(
        KeysRequest body, X509Certificate2? certificate, CancellationToken cancellationToken)
    {
        var entry = (body.Serial?.Replace(":", ""), body.User) switch
        {
            ({ Length: > 0 and <= SerialDigitsMax } serial, null) when serial.All(char.IsAsciiHexDigit) =>
                RevocationList.EntryForSerial(serial),
            (not null, null) => throw ApiErrors.BadRequest($"serial: {Fields.Show(body.Serial)} is not hexadecimal"
                + $" with at most {SerialDigitsMax} digits, as `openssl x509 -serial` prints it"),
            (null, PkiDirectory.PeerName) => throw ApiErrors.BadRequest(
                $"user: revoking {PkiDirectory.PeerName} would disconnect the servers; rotate the CA instead"),
            (null, { Length: > 0 and <= NameLengthMax } user) when !user.Any(char.IsControl) =>
                identity.Revoked.EntryForUser(user),
            _ => throw ApiErrors.BadRequest(
                $"specify either serial, or user with 1 to {NameLengthMax} printable characters"),
        };
        await _revoked.PutAsync(entry, [], cancellationToken);

        // Entries are only added, so a server that has applied as many has this one.
        var count = _revoked.Names.Count;
        var started = time.GetTimestamp();
        while (true)
        {
            var pending = store.Members
                .Where(member => (_reports.Find(member.Name).Number("revoked") ?? 0) < count).ToList();
            if (pending.All(member => member.UnreachableSince is not null)
                || time.GetElapsedTime(started) > ConfirmationTimeout)
            {
                return new([.. pending.Select(member => member.Name)],
                    IsOwn: certificate is not null && identity.Trust.RejectionOf(certificate)());
            }

            await Task.Delay(KeySync.Interval / 4, time, cancellationToken);
        }
    }

    /// <summary>Returns the keyring if the caller expects it and all servers have it.</summary>
    private Keyring RequireAgreement(KeysRequest body)
    {
        var keys = identity.Keys;
        if (body.Version != keys.Version) throw Changed();
        foreach (var member in store.Members)
        {
            if (_reports.Find(member.Name).Text("version") == keys.Version) continue;
            if (body.Force == true && member.UnreachableSince is not null) continue;
            throw ApiErrors.NotNow($"server {member.Name} has other keys; see `controlplane keys status`");
        }

        return keys;
    }

    private KeysStatus Replace(Keyring present, Keyring next, params EncryptionKey[] added) =>
        identity.TryReplace(present, next, added) ? Status() : throw Changed();

    private static ApiException Changed() =>
        ApiErrors.NotNow("another command has changed the keys; see `controlplane keys status`");

    private IEnumerable<string> PendingNodes(Keyring keys)
    {
        if (keys.Previous is null) return [];
        var done = _agents.Names.Where(scope => _agents.Find(scope).Text("epoch") == keys.Active.Epoch).ToHashSet();
        var simulated = done.Select(scope => new NodeScope(scope)).Where(scope => scope.IsNumbered).ToList();
        return KeyRecords.NodesIn(store)
            .Where(node => !done.Contains(node) && !simulated.Any(scope => scope.Covers(node)));
    }
}
