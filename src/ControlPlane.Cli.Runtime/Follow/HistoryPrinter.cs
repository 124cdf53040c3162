using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Prints the log history, each line after its pod's name. Notices go to standard error.</summary>
/// <param name="read">Returns lines oldest first.</param>
internal sealed class HistoryPrinter(
    Terminal terminal, Func<HistoryQuery, CancellationToken, IAsyncEnumerable<HistoryLine>> read, LogFormat format)
{
    private const int FlushChars = 32 << 10;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    // Polls overlap, because a node's clock may be behind the server's.
    private static readonly TimeSpan Overlap = TimeSpan.FromSeconds(5);

    // While a node is missing, polls reach back this far, so that its agent's restart loses no line.
    private static readonly TimeSpan CatchUpMax = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, PrintedLog> _printed = [];
    private readonly StringBuilder _unwritten = new();
    private readonly HashSet<string> _warned = [];
    private int _missingNodeCount;
    private DateTimeOffset _readAt;
    private DateTimeOffset? _firstLineAt;
    private DateTimeOffset? _since;

    /// <summary>False for the output of a single program, which is printed without its pod's name.</summary>
    public bool HasLabels { get; init; } = true;

    public long LineCount { get; private set; }

    /// <summary>Called if the first read finds no line. It may throw to reject a misspelled name.</summary>
    public Func<Task>? OnEmpty { get; init; }

    /// <exception cref="UserException">No node responded, and the log is not followed.</exception>
    public async Task PrintAsync(HistoryQuery query, bool follows, CancellationToken stop)
    {
        var isSearched = await ReadAsync(query, stop);

        // The servers store the deploys.
        if (!isSearched && !follows && query.Source != HistoryQuery.Deploy)
        {
            throw new UserException("no node responded, so no log was read; try again, or run `controlplane doctor`");
        }

        if (LineCount == 0 && OnEmpty is not null) await OnEmpty();
        _since = LineCount >= query.Tail ? _firstLineAt ?? _readAt : query.Since;
        while (follows && !(_readAt - Overlap > query.Until))
        {
            await Task.Delay(PollInterval, TimeProvider.System, stop);
            await TryPrintNewAsync(query, stop);
        }
    }

    /// <summary>Prints the lines since the last read. Returns false, after a warning, if no server responds.</summary>
    public async Task<bool> TryPrintNewAsync(HistoryQuery query, CancellationToken stop)
    {
        _since ??= query.Since;
        if (_readAt != default)
        {
            var earliest = _readAt - (_missingNodeCount > 0 ? CatchUpMax : Overlap);
            if (_since is null || _since < earliest) _since = earliest;
        }

        var lastReadAt = _readAt;
        try
        {
            await ReadAsync(query with { Since = _since, Tail = null }, stop);
            return true;
        }
        catch (Exception lost)
            when (lost is IOException or HttpRequestException or ApiException { Status.Code: >= 500 })
        {
            stop.ThrowIfCancellationRequested();
            _readAt = lastReadAt;
            Warn(lost.Message, $"the log was interrupted: {lost.Message}; retrying");
            return false;
        }
    }

    // Returns false if every node is missing.
    private async Task<bool> ReadAsync(HistoryQuery query, CancellationToken stop)
    {
        _missingNodeCount = 0;
        int? agentCount = null;
        var hasNodeLines = false;
        await using var lines = read(query, stop).GetAsyncEnumerator(stop);
        while (await FlushUnlessReadyAsync(lines.MoveNextAsync()))
        {
            var line = lines.Current;
            switch (line.Kind)
            {
                case HistoryKind.Start:
                    _readAt = line.Time;
                    agentCount = line.AgentCount;
                    break;
                case HistoryKind.MissingNode:
                    _missingNodeCount++;
                    Warn(line.Label, line.Describe());
                    break;
                case HistoryKind.Gap:
                    Warn($"{line.Node}/{line.Log}", line.Describe());
                    break;
                default:
                    hasNodeLines |= line.Node is not null;
                    Print(line);
                    break;
            }
        }

        return hasNodeLines || _missingNodeCount == 0 || _missingNodeCount != agentCount;
    }

    // Output is held back only while the next line is at hand: not during a wait, at the end, or after an error.
    private async ValueTask<bool> FlushUnlessReadyAsync(ValueTask<bool> next)
    {
        bool hasLine;
        try
        {
            if (!next.IsCompletedSuccessfully) Flush();
        }
        finally
        {
            // An enumerator cannot be disposed while it moves.
            hasLine = await next;
        }

        if (!hasLine || _unwritten.Length >= FlushChars) Flush();
        return hasLine;
    }

    private void Flush()
    {
        if (_unwritten.Length == 0) return;
        var lines = _unwritten.ToString();
        _unwritten.Clear();
        terminal.WriteLog(lines);
    }

    private void Warn(string subject, string message)
    {
        Flush();
        if (_warned.Add(subject)) terminal.Error.WriteLine($"warning: {message}");
    }

    private void Print(HistoryLine line)
    {
        ref var log = ref CollectionsMarshal.GetValueRefOrAddDefault(_printed, line.Log ?? "", out var isKnown);
        if (isKnown && line.Offset <= log.Offset) return;
        log = new(line.Offset, line.Label, line.Label == log.Label ? log.Prefix : PrefixOf(line, '|'));
        _firstLineAt ??= line.Time;
        LineCount++;
        if (format.IsJson)
        {
            _unwritten.AppendLine(PrintableText.EscapeJson(LogFormat.ToJson(line).ToJsonString()));
            return;
        }

        var isEvent = line.Kind == HistoryKind.Event;
        _unwritten.Append(isEvent ? PrefixOf(line, '*') : log.Prefix);
        if (format.HasTimestamps) _unwritten.Append(Timestamps.FormatNano(line.Time)).Append(' ');

        // Only a container's output passes unchanged. The proxy's lines quote visitors.
        _unwritten.AppendLine(isEvent || line.Pod is null ? PrintableText.Escape(line.Text) : line.Text);
    }

    private string PrefixOf(HistoryLine line, char mark) =>
        HasLabels ? $"{terminal.Colorize($"{line.Label} {mark}", Color.Cyan)} " : "";

    private readonly record struct PrintedLog(long Offset, string Label, string Prefix);
}
