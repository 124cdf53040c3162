namespace ControlPlane.Client.Http;

/// <summary>
/// Lets one request search for a reachable server while the others wait for its result. Otherwise each of a client's
/// watches would dial every server, which multiplies the TLS handshakes after an outage. Thread-safe.
/// </summary>
internal sealed class FailoverGate
{
    private TaskCompletionSource<HttpRequestException?>? _search;

    /// <summary>The running search, if any. Its result is the last error if no server was reachable.</summary>
    public Task<HttpRequestException?>? Search => Volatile.Read(ref _search)?.Task;

    /// <returns>False if another request is searching. Otherwise the caller must call <see cref="End"/>.</returns>
    public bool TryBegin() =>
        Interlocked.CompareExchange(ref _search, new(TaskCreationOptions.RunContinuationsAsynchronously), null) is null;

    /// <param name="failure">Null to let the waiting requests try for themselves.</param>
    public void End(HttpRequestException? failure) => Interlocked.Exchange(ref _search, null)!.SetResult(failure);
}
