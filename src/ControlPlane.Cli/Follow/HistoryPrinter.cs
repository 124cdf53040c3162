using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Platform;

namespace ControlPlane.Cli.Follow;

/// <summary>Prints the log history, each line after its pod's name. Notices go to standard error.</summary>
/// <param name="read">Returns lines oldest first.</param>
internal sealed class HistoryPrinter(
    Terminal terminal, Func<HistoryQuery, CancellationToken, IAsyncEnumerable<HistoryLine>> read, bool hasTimestamps)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    // Polls overlap, because a node's clock may be behind the server's.
    private static readonly TimeSpan Overlap = TimeSpan.FromSeconds(5);

    // While a node is missing, polls reach back this far, so that its agent's restart loses no line.
    private static readonly TimeSpan CatchUpMax = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, long> _printedOffsets = [];
    private readonly HashSet<string> _warned = [];
    private bool _lacksNodes;
    private DateTimeOffset _readAt;
    private DateTimeOffset? _firstLineAt;

    public long LineCount { get; private set; }

    /// <summary>Called after each read that lacks nodes because their agents are too old.</summary>
    public Func<IReadOnlySet<string>, Task>? OnOldNodes { get; init; }

    /// <summary>Called if the first read finds no line. It may throw to reject a misspelled name.</summary>
    public Func<Task>? OnEmpty { get; init; }

    /// <summary>Returns whether a server may have rejected the route because it is older than 0.5.</summary>
    public static bool IsUnavailable(ApiException error) => error.Status.Code is 403 or 404 or 405;

    /// <summary>Returns a notice as a sentence that names its node, and the text of any other line.</summary>
    public static string Describe(HistoryLine line) => line.Kind switch
    {
        HistoryKind.MissingNode => $"the log history of node {line.Node} is missing: {line.Text}",
        HistoryKind.Gap => $"lines of {line.Pod ?? line.Source ?? "this namespace"} on node {line.Node} before "
            + $"{Timestamps.Format(line.Time)} may be missing: {line.Text}",
        _ => line.Text,
    };

    public async Task PrintAsync(HistoryQuery query, bool follows, CancellationToken stop)
    {
        await ReadAsync(query, stop);
        if (LineCount == 0 && OnEmpty is not null) await OnEmpty();
        var since = LineCount >= query.Tail ? _firstLineAt ?? _readAt : query.Since;
        while (follows && !(_readAt - Overlap > query.Until))
        {
            var earliest = _readAt - (_lacksNodes ? CatchUpMax : Overlap);
            if (since is null || since < earliest) since = earliest;
            await Task.Delay(PollInterval, TimeProvider.System, stop);
            var lastReadAt = _readAt;
            try
            {
                await ReadAsync(query with { Since = since, Tail = null }, stop);
            }
            catch (Exception lost) when (lost is IOException or ApiException { Status.Code: >= 500 })
            {
                stop.ThrowIfCancellationRequested();
                _readAt = lastReadAt;
                Warn(lost.Message, $"the log was interrupted: {lost.Message}; retrying");
            }
        }
    }

    private async Task ReadAsync(HistoryQuery query, CancellationToken stop)
    {
        _lacksNodes = false;
        var oldNodes = new HashSet<string>();
        await foreach (var line in read(query, stop))
        {
            switch (line.Kind)
            {
                case HistoryKind.Start:
                    _readAt = line.Time;
                    break;
                case HistoryKind.MissingNode:
                    if (line.Text == HistoryLine.OldAgent) oldNodes.Add(line.Label);
                    else _lacksNodes = true;
                    Warn(line.Label, Describe(line));
                    break;
                case HistoryKind.Gap:
                    Warn($"{line.Node}/{line.Log}", Describe(line));
                    break;
                default:
                    Print(line);
                    break;
            }
        }

        if (oldNodes.Count > 0 && OnOldNodes is not null) await OnOldNodes(oldNodes);
    }

    private void Warn(string subject, string message)
    {
        if (_warned.Add(subject)) terminal.Error.WriteLine($"warning: {message}");
    }

    private void Print(HistoryLine line)
    {
        var log = line.Log ?? "";
        if (_printedOffsets.TryGetValue(log, out var printed) && line.Offset <= printed) return;
        _printedOffsets[log] = line.Offset;
        _firstLineAt ??= line.Time;
        LineCount++;
        var time = hasTimestamps ? $"{Timestamps.FormatNano(line.Time)} " : "";
        var isEvent = line.Kind == HistoryKind.Event;
        var prefix = terminal.Colorize(isEvent ? $"{line.Label} *" : $"{line.Label} |", Color.Cyan);

        // Only a container's output passes unchanged. The proxy's lines quote visitors.
        var text = isEvent || line.Pod is null ? PrintableText.Escape(line.Text) : line.Text;
        terminal.Out.Unescaped.WriteLine($"{prefix} {time}{text}");
    }
}
