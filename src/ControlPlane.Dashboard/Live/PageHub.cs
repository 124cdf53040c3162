using System.Runtime.CompilerServices;
using System.Threading.Channels;
using ControlPlane.Dashboard.Login;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.SignalR;

namespace ControlPlane.Dashboard.Live;

/// <summary>What every connection of <see cref="PageHub"/> needs. It is passed in the request's items.</summary>
internal sealed record PageHubContext(
    StreamRouter Streams, DashboardSources Sources, IDashboardLogin Login, TimeProvider Time);

/// <param name="Status">200, or the HTTP status code with which the stream ends.</param>
/// <param name="Text">Whole lines of JSON.</param>
internal sealed record StreamChunk(int Status, string Text);

/// <summary>Carries all streams of one browser tab, since a browser has only six HTTP/1.1 connections.</summary>
internal sealed class PageHub : Hub
{
    // A page has two. Those that it has just canceled take a moment to end.
    public const int StreamsMax = 16;

    private static readonly TimeSpan SessionCheckInterval = TimeSpan.FromSeconds(1);

    private Connection? Current => Context.Items.TryGetValue(nameof(Connection), out var it) ? (Connection?)it : null;

    public override async Task OnConnectedAsync()
    {
        var caller = Context;
        var http = caller.GetHttpContext()!;
        var shared = (PageHubContext)http.Items[nameof(PageHubContext)]!;
        var (session, _) = await DashboardSession.FindAsync(
            PageHubEndpoint.TokenOf(http), shared.Login, shared.Sources, caller.ConnectionAborted);
        if (session is null)
        {
            caller.Abort();
            return;
        }

        var check = shared.Time.CreateTimer(_ =>
        {
            if (!session.IsActive) caller.Abort();
        }, null, SessionCheckInterval, SessionCheckInterval);
        caller.Items[nameof(Connection)] = new Connection(shared, session, check);
    }

    public override Task OnDisconnectedAsync(Exception? exception)
    {
        Current?.Check.Dispose();
        Current?.Session.Dispose();
        return Task.CompletedTask;
    }

    /// <summary>Streams what <c>GET path?at=address&amp;grep=grep</c> returns.</summary>
    public async IAsyncEnumerable<StreamChunk> Follow(
        string? path, string? address, string? grep, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (Current is not { Session.IsActive: true } connection) yield break;

        // With one slot, a slow browser gets fewer updates instead of a backlog.
        var chunks = Channel.CreateBounded<StreamChunk>(1);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var sending = SendAsync(connection, path ?? "", address ?? "/", grep, chunks.Writer, ending.Token);
        int status;
        try
        {
            await foreach (var chunk in chunks.Reader.ReadAllAsync(CancellationToken.None)) yield return chunk;
        }
        finally
        {
            await ending.CancelAsync();
            status = await sending;
        }

        if (status != StatusCodes.Status200OK) yield return new(status, "");
    }

    private static async Task<int> SendAsync(Connection connection, string path, string address, string? grep,
        ChannelWriter<StreamChunk> chunks, CancellationToken ending)
    {
        StreamAudit? audit = null;
        var hasStarted = false;
        var status = StatusCodes.Status500InternalServerError;
        var hasSlot = connection.Slots.Wait(0, CancellationToken.None);
        try
        {
            if (!hasSlot) return StatusCodes.Status429TooManyRequests;
            if (!StreamRouter.Paths.Contains(path)) return StatusCodes.Status404NotFound;
            var query = QueryString.Create("at", address);
            if (grep is not null) query = query.Add("grep", grep);
            audit = connection.Shared.Sources.Audit?.Invoke(connection.Session.Identity, path, query.ToString());
            var output = new StreamOutput(WriteAsync, grep);
            status = await connection.Shared.Streams.RunAsync(path, address, connection.Session, output, ending);
            return status;
        }
        finally
        {
            if (hasSlot) connection.Slots.Release();
            chunks.Complete();
            audit?.OnEnded(status);
        }

        async Task WriteAsync(string text, CancellationToken cancellationToken)
        {
            if (!hasStarted) audit?.OnStarted();
            hasStarted = true;
            await chunks.WriteAsync(new(StatusCodes.Status200OK, text), cancellationToken);
        }
    }

    private sealed record Connection(PageHubContext Shared, DashboardSession Session, ITimer Check)
    {
        public SemaphoreSlim Slots { get; } = new(StreamsMax);
    }
}
