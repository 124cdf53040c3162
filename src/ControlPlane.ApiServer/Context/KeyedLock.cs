namespace ControlPlane.ApiServer.Context;

/// <summary>An asynchronous lock per key, which exists only while it is held or awaited. Thread-safe.</summary>
internal sealed class KeyedLock
{
    private readonly Dictionary<string, Gate> _gates = new(StringComparer.Ordinal);

    /// <summary>Acquires the lock for a key.</summary>
    /// <returns>The lock, which the caller must release once.</returns>
    public async Task<Gate> AcquireAsync(string name, CancellationToken cancellationToken)
    {
        Gate? gate;
        lock (_gates)
        {
            if (!_gates.TryGetValue(name, out gate)) _gates.Add(name, gate = new Gate(this, name));
            gate.UserCount++;
        }

        try
        {
            await gate.Semaphore.WaitAsync(cancellationToken);
            return gate;
        }
        catch (OperationCanceledException)
        {
            Leave(name, gate);
            throw;
        }
    }

    private void Leave(string name, Gate gate)
    {
        lock (_gates)
        {
            if (--gate.UserCount == 0) _gates.Remove(name);
        }
    }

    internal sealed class Gate(KeyedLock owner, string name)
    {
        public SemaphoreSlim Semaphore { get; } = new(1);

        /// <summary>The holder and the waiters. Guarded by the owner's lock.</summary>
        public int UserCount { get; set; }

        public void Release()
        {
            Semaphore.Release();
            owner.Leave(name, this);
        }
    }
}
