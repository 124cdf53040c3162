using System.Text;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;

namespace ControlPlane.PluginHosting;

/// <summary>A part of a plug-in's log. It only grows, and ends with a line break.</summary>
/// <param name="Sequence">Orders the segments.</param>
internal sealed record PluginLogSegment(long Sequence, string Text)
{
    public const string SecretType = "controlplane.dev/plugin-log";

    /// <summary>Selects the Secrets of a plug-in's log.</summary>
    public static ListQuery QueryFor(string plugin) =>
        new(PluginArchive.Namespace, $"{PluginArchive.Label}={plugin}", $"type={SecretType}");

    /// <summary>Returns null for any other Secret.</summary>
    public static PluginLogSegment? Of(ResourceObject item) =>
        item.As<Secret>() is { Type: SecretType, Data: { } data } && data.TryGetValue("text", out var text)
            && long.TryParse(data.GetValueOrDefault("sequence"), out var sequence)
            ? new(sequence, Encoding.UTF8.GetString(text))
            : null;

    /// <summary>Returns the segments among some Secrets, oldest first.</summary>
    public static List<PluginLogSegment> In(IEnumerable<ResourceObject> items) =>
        [.. items.Select(Of).OfType<PluginLogSegment>().OrderBy(segment => segment.Sequence)];
}

/// <summary>
/// Writes a plug-in's output to a ring of Secrets, so that every server can serve it and it survives a change of leader
/// (ADR 43). Lines may be added from any thread, but flushes must not overlap.
/// </summary>
internal sealed class PluginLog(IResourceClient client, string plugin, TimeProvider time)
{
    // Lengths are in characters. Each flush rewrites a segment, and the store keeps ten minutes of history.
    private const int SegmentLengthMax = 16 << 10, SegmentCount = 16, LineLengthMax = 4 << 10;

    // A token bucket, with a burst that is enough for a crash report.
    private const int BurstLength = 64 << 10, LengthPerSecond = 4 << 10;

    // While the store is unavailable, more is dropped.
    private const int PendingLinesMax = 10_000;

    private readonly Lock _lock = new();
    private readonly Queue<string> _pending = new();
    private double _budget = BurstLength;
    private long _refilledAt = time.GetTimestamp();
    private long _dropped;
    private PluginLogSegment? _segment;
    private bool _isSegmentStored = true;

    /// <summary>Adds a line of the plug-in's output, unless that exceeds the rate limit.</summary>
    public void Append(string line)
    {
        line = Excerpt.Of(line, LineLengthMax);
        lock (_lock)
        {
            var now = time.GetTimestamp();
            _budget = Math.Min(
                BurstLength, _budget + (time.GetElapsedTime(_refilledAt, now).TotalSeconds * LengthPerSecond));
            _refilledAt = now;
            // After a drop, wait for the next flush, which reports it. That keeps a flood to one gap a second.
            if (_dropped > 0 || _budget <= line.Length || _pending.Count >= PendingLinesMax)
            {
                _dropped++;
                return;
            }

            _budget -= line.Length + 1;
            _pending.Enqueue(line);
        }
    }

    /// <summary>Adds a line from the server, such as the exit code.</summary>
    public void Note(string text)
    {
        lock (_lock)
        {
            ReportDropped();
            if (_pending.Count >= PendingLinesMax) return;
            _pending.Enqueue($"-- {Timestamps.Format(time.GetUtcNow())} {Excerpt.Of(text, LineLengthMax)}");
        }
    }

    /// <summary>Stores the added lines. After a failure, the next call stores them.</summary>
    public async Task FlushAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_pending.Count < PendingLinesMax) ReportDropped();
            if (_pending.Count == 0 && _isSegmentStored) return;
        }

        if (_segment is null)
        {
            // Start a new segment, because the previous leader may still write its last one.
            var stored = await client.ListAsync(Secret.Resource, PluginLogSegment.QueryFor(plugin), cancellationToken);
            _segment = new(PluginLogSegment.In(stored.Items) is [.., var last] ? last.Sequence + 1 : 0, "");
        }

        while (true)
        {
            var text = new StringBuilder(_segment.Text);
            bool isFull;
            lock (_lock)
            {
                while (_pending.TryPeek(out var line) && text.Length + line.Length < SegmentLengthMax)
                {
                    text.Append(_pending.Dequeue()).Append('\n');
                    _isSegmentStored = false;
                }

                isFull = _pending.Count > 0;
            }

            _segment = _segment with { Text = text.ToString() };
            if (!_isSegmentStored) await StoreAsync(_segment, cancellationToken);
            _isSegmentStored = true;
            if (!isFull) return;
            _segment = new(_segment.Sequence + 1, "");
        }
    }

    private void ReportDropped()
    {
        if (_dropped == 0) return;
        _pending.Enqueue($"-- lines dropped: {_dropped} (the limit is {LengthPerSecond >> 10} KiB a second)");
        _dropped = 0;
    }

    private Task<ResourceObject> StoreAsync(PluginLogSegment segment, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(
            Secret.Resource, PluginArchive.Namespace, $"plugin.{plugin}.log.{segment.Sequence % SegmentCount}");
        var body = PluginArchive.Encode(key, plugin, PluginLogSegment.SecretType, new()
        {
            ["sequence"] = Encoding.UTF8.GetBytes($"{segment.Sequence}"),
            ["text"] = Encoding.UTF8.GetBytes(segment.Text),
        });
        return client.PatchAsync(
            key, null, PatchKind.Apply, body, new("controlplane-plugin") { Force = true }, cancellationToken);
    }
}
