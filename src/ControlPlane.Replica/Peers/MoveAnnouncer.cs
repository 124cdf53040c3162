using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Peers;

/// <summary>Sends this member's announcement of its move to each target, until all members have accepted it.</summary>
internal sealed class MoveAnnouncer : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan ExchangeTimeout = TimeSpan.FromSeconds(3);

    // Once the move is recorded, only peers that are down or of an earlier release remain.
    private static readonly TimeSpan RecordedInterval = TimeSpan.FromSeconds(2);

    private readonly TaskSupervisor _tasks;
    private readonly PeerConnector _connector;
    private readonly AddressBook _book;
    private readonly ReplicaOptions _options;
    private readonly Action<MoveResponse> _responded;
    private readonly Action<string> _expel;

    /// <param name="expel">Called if a peer rejects this member permanently.</param>
    public MoveAnnouncer(PeerConnector connector, AddressBook book, ReplicaOptions options,
        Action<MoveResponse> responded, Action<string> expel)
    {
        _connector = connector;
        _book = book;
        _options = options;
        _responded = responded;
        _expel = expel;
        _tasks = new(options.Logger, options.TimeProvider);
        if (book.Progress is not null) _tasks.Run("move-announcer", RunAsync);
    }

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private async Task RunAsync(CancellationToken stopping)
    {
        // One exchange for each target at a time, so that an address without a host delays no other.
        var exchanges = new Dictionary<string, Task>();
        while (_book.Progress is { } progress)
        {
            foreach (var target in progress.Targets)
            {
                if (exchanges.GetValueOrDefault(target) is { IsCompleted: false }) continue;
                exchanges[target] = ExchangeAsync(target, progress.Announcement, stopping);
                _tasks.Adopt("move-announcement", exchanges[target]);
            }

            var pause = progress.Announcement.IsRecorded ? RecordedInterval : Interval;
            await Task.Delay(pause, _options.TimeProvider, stopping);
        }
    }

    private async Task ExchangeAsync(string target, MoveAnnouncement move, CancellationToken stopping)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        timeout.CancelAfter(ExchangeTimeout);
        try
        {
            await using var stream = await _connector.ConnectAsync(target, default, ConnectionKind.Move, timeout.Token);
            await Frame.WriteAsync(stream, MoveCodec.Encode(move), timeout.Token);
            await stream.FlushAsync(timeout.Token);
            if (await Frame.ReadAsync(stream, timeout.Token) is { } frame) _responded(MoveCodec.DecodeResponse(frame));
        }
        catch (RejectedException rejection) when (rejection.IsFinal)
        {
            _expel(rejection.Message);
        }
        catch (Exception problem) when (problem is IOException or InvalidDataException or OperationCanceledException)
        {
            _options.Logger.LogDebug("cannot announce the move to {Target}: {Problem}", target, problem.Message);
        }
    }
}
