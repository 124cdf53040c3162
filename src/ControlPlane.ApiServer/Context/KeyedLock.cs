using System.Collections.Concurrent;

namespace ControlPlane.ApiServer.Context;

/// <summary>An asynchronous lock per key. Thread-safe.</summary>
internal sealed class KeyedLock
{
    // One entry per namespace with quotas. Entries are small and never removed.
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _gates = new(StringComparer.Ordinal);

    /// <summary>Acquires the lock for a key.</summary>
    /// <returns>The semaphore, which the caller must release.</returns>
    public async Task<SemaphoreSlim> AcquireAsync(string name, CancellationToken cancellationToken)
    {
        var gate = _gates.GetOrAdd(name, static _ => new SemaphoreSlim(1));
        await gate.WaitAsync(cancellationToken);
        return gate;
    }
}
