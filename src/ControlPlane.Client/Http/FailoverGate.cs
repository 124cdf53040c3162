namespace ControlPlane.Client.Http;

/// <summary>
/// Lets one request search for a reachable server while the others wait for its result. Otherwise each of a client's
/// watches would dial every server, which multiplies the TLS handshakes after an outage. Thread-safe.
/// </summary>
internal sealed class FailoverGate
{
    private TaskCompletionSource<HttpRequestException?>? _search;
    private Outage? _outage;

    /// <summary>The running search, if any. Its result is the last error if no server was reachable.</summary>
    public Task<HttpRequestException?>? Search => Volatile.Read(ref _search)?.Task;

    /// <summary>Incomplete from the time that no server was reachable until one responds.</summary>
    public Task WhenReachable => Volatile.Read(ref _outage)?.Ended.Task ?? Task.CompletedTask;

    /// <summary>True during an outage in which dials timed out, so that the servers may be overloaded.</summary>
    public bool IsTimingOut => Volatile.Read(ref _outage) is { HasTimedOut: true };

    /// <returns>False if another request is searching. Otherwise the caller must call <see cref="End"/>.</returns>
    public bool TryBegin() =>
        Interlocked.CompareExchange(ref _search, new(TaskCreationOptions.RunContinuationsAsynchronously), null) is null;

    /// <param name="failure">Null to let the waiting requests try for themselves.</param>
    public void End(HttpRequestException? failure) => Interlocked.Exchange(ref _search, null)!.SetResult(failure);

    public void OnUnreachable(bool hasTimedOut)
    {
        var created = new Outage();
        var outage = Interlocked.CompareExchange(ref _outage, created, null) ?? created;
        if (hasTimedOut) outage.HasTimedOut = true;
    }

    public void OnReached() => Interlocked.Exchange(ref _outage, null)?.Ended.SetResult();

    private sealed class Outage
    {
        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool HasTimedOut { get; set; }
    }
}
