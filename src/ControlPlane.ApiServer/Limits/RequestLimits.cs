using ControlPlane.ApiServer.Security;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Limits;

/// <summary>Keeps clients from taking the server away from others: a time limit for each request, and seats for reads,
/// writes and large bodies. Watches, logs and other streams have no limit here; what they hold in memory is bounded
/// where they write.</summary>
internal sealed class RequestLimits
{
    // A document of some megabytes takes twenty times its size while it is checked: as many at once as the memory can
    // bear.
    private const int LargeBodyCountMax = 32;

    // Long enough for a burst to pass; a client that waits longer had better see why.
    private static readonly TimeSpan SeatPatience = TimeSpan.FromSeconds(5);

    private readonly TimeSpan _durationMax;
    private readonly TimeProvider _time;
    private readonly SeatGate _reads;
    private readonly SeatGate _writes;
    private readonly SeatGate _agentReads;
    private readonly SeatGate _agentWrites;
    private readonly SeatGate _largeBodies;
    private readonly SeatGate _largeDocuments;

    public RequestLimits(TimeSpan durationMax, int readCountMax, int writeCountMax, TimeProvider time)
    {
        _durationMax = durationMax;
        _time = time;
        _reads = new SeatGate(readCountMax, SeatPatience, time);
        _writes = new SeatGate(writeCountMax, SeatPatience, time);
        // Agents have seats of their own: a node whose heartbeat waits behind the lists of other clients is taken for
        // dead.
        _agentReads = new SeatGate(readCountMax, SeatPatience, time);
        _agentWrites = new SeatGate(writeCountMax, SeatPatience, time);
        _largeBodies = new SeatGate(LargeBodyCountMax, durationMax / 2, time);
        // One processor is left for all other requests.
        _largeDocuments = new SeatGate(Math.Max(1, Environment.ProcessorCount - 1), durationMax / 2, time);
    }

    /// <summary>Serves a request that is no stream: it waits for its seat, and after the time limit
    /// <see cref="HttpContext.RequestAborted"/> is cancelled.</summary>
    public async Task ServeAsync(HttpContext http, Caller caller, Func<Task> serve)
    {
        var gone = http.RequestAborted;
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(gone);
        await using var timer = _time.CreateTimer(
            static state => ((CancellationTokenSource)state!).Cancel(), ending, _durationMax, Timeout.InfiniteTimeSpan);
        http.RequestAborted = ending.Token;
        try
        {
            using var seat = await GateFor(http.Request, caller).TakeAsync(ClientOf(http), ending.Token);
            await serve();
        }
        finally
        {
            // The refusal of a late request still has to reach its client.
            http.RequestAborted = gone;
        }
    }

    /// <summary>Room in memory for a large body; held until its document is done with.</summary>
    public ValueTask<SeatGate.Seat> TakeLargeBodyAsync(HttpContext http) =>
        _largeBodies.TakeAsync(ClientOf(http), http.RequestAborted);

    /// <summary>A processor for a large document, taken once its body has arrived.</summary>
    public ValueTask<SeatGate.Seat> TakeLargeDocumentAsync(HttpContext http) =>
        _largeDocuments.TakeAsync(ClientOf(http), http.RequestAborted);

    private SeatGate GateFor(HttpRequest request, Caller caller)
    {
        var isRead = HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method);
        if (caller.IsIn(Caller.Nodes)) return isRead ? _agentReads : _agentWrites;
        return isRead ? _reads : _writes;
    }

    // Many people share an administrator's credentials, so the machine counts too.
    private static string ClientOf(HttpContext http) =>
        http.Caller().Name + " " + http.Connection.RemoteIpAddress?.ToString();
}
