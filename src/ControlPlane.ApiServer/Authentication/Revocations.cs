using System.Collections.Concurrent;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Detects that an identity was revoked, which is when its user, its ServiceAccount or the object that its token is
/// bound to is deleted, or its certificate is revoked. Thread-safe.
/// </summary>
public sealed class Revocations(IReplicatedStore store, CertificateTrust certificates, TimeProvider time)
{
    /// <summary>Precedes a certificate's ID in <see cref="Caller.Credential"/>.</summary>
    internal const string CertificatePrefix = "x509:";

    // The pause between two checks of all watchers. It keeps them below about 2 % of a core under constant writes.
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan PausePerWatcher = TimeSpan.FromMicroseconds(50);

    private readonly ConcurrentDictionary<Watcher, bool> _watchers = new();
    private readonly TaskCompletionSource _firstWatcher = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Returns whether a caller who once authenticated has since been revoked.</summary>
    /// <exception cref="StoreUnavailableException">The result needs a quorum, and there is none.</exception>
    public ValueTask<bool> IsRevokedAsync(Caller caller, CancellationToken cancellationToken)
    {
        if (caller.Credential.Length == 0) return ValueTask.FromResult(false);
        if (CertificateOf(caller) is { } id) return ValueTask.FromResult(certificates.IsRevoked(id));
        return IsRevokedAsync(Credential.Parse(caller.Credential), cancellationToken);
    }

    /// <summary>
    /// Calls <paramref name="onRevoked"/> once, on any thread, when the caller is revoked, or immediately if it already
    /// is. Call <see cref="IsRevokedAsync(Caller, CancellationToken)"/> first, so that this server has caught up with
    /// the identity's creation. The callback must not block or throw.
    /// </summary>
    /// <returns>Stops watching; no callback runs afterwards. Null if the caller cannot be revoked.</returns>
    public IDisposable? Watch(Caller caller, Action onRevoked)
    {
        if (caller.Credential.Length == 0) return null;
        if (CertificateOf(caller) is { } id) return certificates.Watch(() => certificates.IsRevoked(id), onRevoked);
        return Watch(Credential.Parse(caller.Credential), onRevoked);
    }

    internal ValueTask<bool> IsRevokedAsync(Credential credential, CancellationToken cancellationToken)
    {
        if (credential.IsRevoked) return new(true);

        // A user's requests always take a linearizable read, so that no server accepts one after `user revoke` has
        // returned. For the far more frequent ServiceAccounts, only a miss is confirmed: this server may lag.
        return !credential.IsOfUser && credential.IsValidIn(store.Latest, time)
            ? new(false) : ConfirmAsync(credential, cancellationToken);
    }

    internal IDisposable Watch(Credential credential, Action onRevoked)
    {
        var watcher = new Watcher(this, credential, onRevoked);
        _watchers[watcher] = true;
        _firstWatcher.TrySetResult();
        Check(watcher);
        return watcher;
    }

    /// <summary>Starts to notify watchers.</summary>
    internal void Start(TaskSupervisor tasks)
    {
        const string Name = "revocations";
        tasks.Run(Name, async stopping =>
        {
            await _firstWatcher.Task.WaitAsync(stopping);
            while (true)
            {
                var revision = store.Latest.Revision;
                tasks.ForEach(Name, _watchers, _ => "a stream", watcher => Check(watcher.Key));
                await Task.Delay(PauseMin + (PausePerWatcher * _watchers.Count), stopping);
                await store.WaitForChangeAsync(revision, stopping);
            }
        });
    }

    private static string? CertificateOf(Caller caller) =>
        caller.Credential.StartsWith(CertificatePrefix, StringComparison.Ordinal)
            ? caller.Credential[CertificatePrefix.Length..] : null;

    private async ValueTask<bool> ConfirmAsync(Credential credential, CancellationToken cancellationToken)
    {
        if (credential.IsValidIn(await store.ReadAsync(cancellationToken), time)) return false;
        credential.IsRevoked = true;
        return true;
    }

    private void Check(Watcher watcher)
    {
        // A server reports each change of its keys in the store, which triggers this check.
        if (watcher.Credential.IsKeyRetired() || !watcher.Credential.IsValidIn(store.Latest, time)) watcher.Notify();
    }

    private sealed class Watcher(Revocations owner, Credential credential, Action onRevoked) : IDisposable
    {
        // Held during the callback, because Kestrel reuses a request's objects once it has disposed the watcher.
        private readonly Lock _gate = new();

        public Credential Credential => credential;

        public void Notify()
        {
            lock (_gate)
            {
                if (owner._watchers.TryRemove(this, out _)) onRevoked();
            }
        }

        public void Dispose()
        {
            lock (_gate) owner._watchers.TryRemove(this, out _);
        }
    }
}
