using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;

namespace ControlPlane.Server.Security;

/// <summary>
/// Keeps one server's keys and revocations in step with the others' (ADR 87). Each server reports the version of its
/// keyring in the store, and any server with a newer one delivers it.
/// </summary>
internal sealed class KeySync(string name, PkiDirectory identity, IReplicatedStore store)
{
    // Also the time for which a server can lag in enforcing a revocation that it has replicated.
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly KeyRecords _deliveries = new(store, KeyRecords.Deliveries);
    private readonly KeyRecords _reports = new(store, KeyRecords.Servers);
    private readonly KeyRecords _revoked = new(store, KeyRecords.Revoked);
    private (long Revision, Keyring? Keys, string? EncryptedWith) _synced;

    private ReplicaHost? Member => store as ReplicaHost;

    public void Start(TaskSupervisor tasks)
    {
        tasks.Run("key-sync", async stopping =>
        {
            using var delivery = new KeyDelivery();
            await RepeatAsync(tasks, "key-sync", () => SyncAsync(delivery, stopping));
        });
        if (Member is not { } member) return;
        tasks.Run("reencrypt", stopping => RepeatAsync(tasks, "reencrypt", () => member.ReencryptAsync(stopping)));
    }

    // A restart of the task would lose the key that deliveries are encrypted to, and its backoff would delay
    // revocations.
    private static async Task RepeatAsync(TaskSupervisor tasks, string task, Func<Task> work)
    {
        await Task.Yield();
        while (true)
        {
            var pause = Interval;
            try
            {
                await work();
            }
            catch (Exception failure)
            {
                // The store reports a lost quorum itself.
                if (failure is not (StoreUnavailableException or OperationCanceledException))
                {
                    tasks.Report(task, failure);
                }

                pause = RetryInterval;
            }

            await TimeProvider.System.WaitForRoundAsync(pause, tasks.Stopping);
        }
    }

    private async Task SyncAsync(KeyDelivery own, CancellationToken stopping)
    {
        var state = (_reports.Revision, identity.Keys, Member?.EncryptedWith);
        if (state == _synced) return;
        var revoked = _revoked.Names;
        identity.Revoke(revoked);
        if (store.Leadership.Leader is null) return;
        Receive(own);
        var keys = identity.Keys;
        await _reports.PutAsync(name, new()
        {
            ["version"] = keys.Version,
            ["ca"] = keys.Active.Authority.Fingerprint,
            ["publicKey"] = own.PublicKey,
            ["encryptedWith"] = Member?.EncryptedWith,
            ["revoked"] = revoked.Count,
        }, stopping);

        // The store lacks some after an older snapshot was restored.
        foreach (var entry in identity.Revoked.Entries.Except(revoked)) await _revoked.PutAsync(entry, [], stopping);
        foreach (var member in store.Members.Where(member => member.Name != name))
        {
            await DeliverAsync(member.Name, keys, stopping);
        }

        _synced = state;
    }

    private void Receive(KeyDelivery own)
    {
        var keys = identity.Keys;
        if (_deliveries.Find(name) is not { } delivery || delivery.Text("to") != own.PublicKey
            || delivery.Text("replaces") != keys.Version)
        {
            return;
        }

        var content = own.Open(delivery, keys.Active.Authority);
        var received = Keyring.Parse(content);
        if (!received.IsNewerThan(keys.Version)) return;
        identity.TryReplace(keys, received, EncryptionKeyFile.Parse(content.Text("encryptionKeys")));
    }

    private async Task DeliverAsync(string server, Keyring keys, CancellationToken stopping)
    {
        if (_reports.Find(server) is not { } report || !keys.IsNewerThan(report.Text("version"))) return;
        var recipient = report.Text("publicKey");
        var version = report.Text("version");
        var sent = _deliveries.Find(server);
        if (sent.Text("to") == recipient && sent.Text("replaces") == version) return;

        // A retired CA's key proves nothing. An operator must copy the files to such a server.
        if (keys.Authorities.FirstOrDefault(one => one.Fingerprint == report.Text("ca")) is not { } shared) return;
        var content = keys.ToJson();
        content["encryptionKeys"] = EncryptionKeyFile.Format(identity.Encryption.Keys);
        var delivery = KeyDelivery.Seal(content, recipient, shared);
        delivery["replaces"] = version;
        await _deliveries.PutAsync(server, delivery, stopping);
    }
}
