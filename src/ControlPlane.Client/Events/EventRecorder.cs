using System.Text.Json.Nodes;
using System.Threading.Channels;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Views;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Client.Events;

/// <summary>
/// Writes Kubernetes Events, with deduplication, aggregation and rate limiting. Events are best effort, so recording
/// never blocks or throws.
/// </summary>
/// <param name="logger">Receives write failures.</param>
/// <param name="host">The node that the events come from, or null for a server.</param>
public sealed partial class EventRecorder(
    IResourceClient client, TimeProvider time, ILogger logger, string? host = null)
{
    // About one second of writes. Further events are dropped, and their number is logged.
    private const int PendingMax = 8192;

    // Repeats within a batch are combined into one write.
    private const int BatchMax = 256;

    // A message can quote a user's object. With this, the limits on pending events and series also bound their bytes.
    private const int MessageLengthMax = 4096;

    private readonly Channel<(string Component, PlanStep.Event Event, DateTimeOffset At)> _pending =
        Channel.CreateBounded<(string, PlanStep.Event, DateTimeOffset)>(
            new BoundedChannelOptions(PendingMax) { SingleReader = true });

    private readonly EventCorrelator _correlator = new(host);
    private long _droppedCount;

    /// <summary>Queues an event to be written.</summary>
    public void Record(string component, PlanStep.Event happened)
    {
        if (happened.Message.Length > MessageLengthMax)
        {
            happened = happened with { Message = Excerpt.Of(happened.Message, MessageLengthMax) };
        }

        if (!_pending.Writer.TryWrite((component, happened, time.GetUtcNow())))
        {
            Interlocked.Increment(ref _droppedCount);
        }
    }

    /// <summary>Writes queued events until canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await _pending.Reader.WaitToReadAsync(cancellationToken)) await WriteBatchAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Shutting down. The next leader records subsequent events.
        }
    }

    /// <summary>Writes one batch of pending events.</summary>
    internal async Task WriteBatchAsync(CancellationToken cancellationToken)
    {
        var batch = new List<EventCorrelator.Series>();
        for (var i = 0; i < BatchMax && _pending.Reader.TryRead(out var next); i++)
        {
            if (_correlator.Correlate(next.Component, next.Event, next.At) is { } series && !batch.Contains(series))
            {
                batch.Add(series);
            }
        }

        foreach (var series in batch) await WriteAsync(series, cancellationToken);
        if (Interlocked.Exchange(ref _droppedCount, 0) is var dropped and > 0)
        {
            LogDropped(logger, dropped);
        }
    }

    private async Task WriteAsync(EventCorrelator.Series series, CancellationToken cancellationToken)
    {
        try
        {
            if (series.IsWritten && await RepeatAsync(series, cancellationToken)) return;
            await CreateAsync(series, cancellationToken);
        }
        catch (ApiException rejection)
        {
            // The events of a namespace are deleted with it anyway.
            if (rejection.Status.IsNamespaceGone) return;
            LogEventRejected(logger, series.Reason, series.Name, rejection.Status.Message);
        }
        catch (Exception error) when (
            error is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            LogNotWritten(logger, error, series.Reason, series.Name);
        }
    }

    private async Task CreateAsync(EventCorrelator.Series series, CancellationToken cancellationToken)
    {
        var document = KindJson.ToDocument(series.ToEvent());
        try
        {
            await client.CreateAsync(
                Event.Resource, series.Namespace, JsonBytes.Of(document), new(FieldManager: series.Component),
                cancellationToken);
        }
        catch (ApiException rejection) when (rejection.IsAlreadyExists)
        {
            // An earlier create succeeded, but its response was lost.
            await RepeatAsync(series, cancellationToken);
        }

        series.IsWritten = true;
    }

    private async Task<bool> RepeatAsync(EventCorrelator.Series series, CancellationToken cancellationToken)
    {
        var patch = new JsonObject
        {
            ["count"] = series.Count,
            ["lastTimestamp"] = Timestamps.Format(series.Last),
            ["message"] = series.Message,
        };
        var key = new ResourceKey(Event.Resource, series.Namespace, series.Name);
        var query = new WriteQuery(FieldManager: series.Component);
        var patched = await client.MergePatchAsync(key, patch, cancellationToken, query: query).OrNullIfNotFound();
        if (patched is not null) return true;

        // The event expired and was deleted, so create it again.
        series.Reset();
        return false;
    }

    [LoggerMessage(LogLevel.Warning, "dropped {Count} events because the write queue was full")]
    private static partial void LogDropped(ILogger logger, long count);

    [LoggerMessage(LogLevel.Information, "event \"{Reason}\" for {Name} was rejected: {Error}")]
    private static partial void LogEventRejected(ILogger logger, string reason, string name, string error);

    [LoggerMessage(LogLevel.Warning, "failed to write event \"{Reason}\" for {Name}")]
    private static partial void LogNotWritten(ILogger logger, Exception error, string reason, string name);
}
