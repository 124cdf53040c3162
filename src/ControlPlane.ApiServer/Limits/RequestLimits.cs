using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Limits;

/// <summary>
/// Protects the server from overload with a request timeout and concurrency limits for reads, writes and large bodies.
/// Watches, logs and other streams are exempt; see <see cref="StreamLimiter"/>.
/// </summary>
internal sealed class RequestLimits
{
    // Validating a multi-megabyte document takes about twenty times its size, so this limit bounds memory.
    private static readonly int LargeBodyCountMax = (int)Math.Clamp(ServerMemory.HeapBytes / (128 << 20), 5, 32);

    // Long enough to absorb a burst. Beyond that, an error is more useful to the client than waiting.
    private static readonly TimeSpan SeatTimeout = TimeSpan.FromSeconds(5);

    private readonly TimeSpan _durationMax;
    private readonly TimeProvider _time;
    private readonly ConcurrencyLimiter _reads;
    private readonly ConcurrencyLimiter _writes;
    private readonly ConcurrencyLimiter _agentReads;
    private readonly ConcurrencyLimiter _agentWrites;
    private readonly ConcurrencyLimiter _accountReads;
    private readonly ConcurrencyLimiter _accountWrites;
    private readonly ConcurrencyLimiter _largeBodies;
    private readonly ConcurrencyLimiter _largeDocuments;

    public RequestLimits(TimeSpan durationMax, int readCountMax, int writeCountMax, TimeProvider time)
    {
        _durationMax = durationMax;
        _time = time;
        _reads = new ConcurrencyLimiter(readCountMax, SeatTimeout, time);
        _writes = new ConcurrencyLimiter(writeCountMax, SeatTimeout, time);
        // Agents have separate seats. Otherwise heartbeats could queue behind other clients' lists, and healthy nodes
        // would be marked unreachable.
        _agentReads = new ConcurrencyLimiter(readCountMax, SeatTimeout, time);
        _agentWrites = new ConcurrencyLimiter(writeCountMax, SeatTimeout, time);
        // These limit only each ServiceAccount, before it competes with the others of its namespace.
        _accountReads = new ConcurrencyLimiter(ConcurrencyLimiter.Unlimited, SeatTimeout, time);
        _accountWrites = new ConcurrencyLimiter(ConcurrencyLimiter.Unlimited, SeatTimeout, time);
        _largeBodies = new ConcurrencyLimiter(LargeBodyCountMax, durationMax / 2, time);
        // Leave one CPU for all other requests.
        _largeDocuments = new ConcurrencyLimiter(Math.Max(1, Environment.ProcessorCount - 1), durationMax / 2, time);
    }

    /// <summary>
    /// Serves a non-streaming request once a seat is free. <see cref="HttpContext.RequestAborted"/> is canceled when
    /// the request times out.
    /// </summary>
    public async Task ServeAsync(HttpContext http, Caller caller, Func<Task> serve)
    {
        var aborted = http.RequestAborted;
        using var ending = new CancellationTokenSource(_durationMax, _time);
        using var link = aborted.UnsafeRegister(static state => ((CancellationTokenSource)state!).Cancel(), ending);
        http.RequestAborted = ending.Token;
        try
        {
            var isRead = HttpMethods.IsGet(http.Request.Method) || HttpMethods.IsHead(http.Request.Method);
            var accounts = isRead ? _accountReads : _accountWrites;
            using var accountSeat = ClientShare.OfAccount(caller) is { } account
                ? await accounts.AcquireAsync(account, ending.Token)
                : null;
            using var seat = await AcquireAsync(LimiterFor(isRead, caller), http, caller);
            await serve();
        }
        finally
        {
            // Restore the token, so that the timeout error can still be sent.
            http.RequestAborted = aborted;
        }
    }

    /// <summary>Acquires a memory seat for a large body. Hold it until the document is released.</summary>
    public ValueTask<ConcurrencyLimiter.Seat> AcquireMemorySeatAsync(HttpContext http) =>
        AcquireAsync(_largeBodies, http, http.Caller());

    /// <summary>Acquires a CPU seat for a large document, after its body has arrived.</summary>
    public ValueTask<ConcurrencyLimiter.Seat> AcquireCpuSeatAsync(HttpContext http) =>
        AcquireAsync(_largeDocuments, http, http.Caller());

    private ConcurrencyLimiter LimiterFor(bool isRead, Caller caller)
    {
        if (caller.IsIn(Caller.Nodes)) return isRead ? _agentReads : _agentWrites;
        return isRead ? _reads : _writes;
    }

    private static ValueTask<ConcurrencyLimiter.Seat> AcquireAsync(
        ConcurrencyLimiter limiter, HttpContext http, Caller caller) =>
        limiter.AcquireAsync(ClientShare.Of(caller, http.Connection.RemoteIpAddress), http.RequestAborted);
}
