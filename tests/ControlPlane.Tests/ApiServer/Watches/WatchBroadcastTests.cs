using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Watches;

/// <summary>Tests the hand-over between a watcher's own task and its feed's broadcaster (ADR 197).</summary>
public sealed class WatchBroadcastTests : IAsyncDisposable
{
    private readonly LocalStore _store = new();
    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly List<Watcher> _watchers = [];
    private readonly WatchFeeds _feeds;

    // The model: each object's label, and every change.
    private readonly Dictionary<string, string> _labels = [];
    private readonly List<(long Revision, string Name, string? Before, string? After)> _history = [];

    public WatchBroadcastTests() => _feeds = new WatchFeeds(_store, new StoredValueValidator(NullLogger.Instance));

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        foreach (var watcher in _watchers)
        {
            await watcher.Running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            watcher.Cursor.Dispose();
        }

        await _feeds.DisposeAsync();
        _stopping.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Events_and_bookmarks_are_exact_through_any_stalls_bursts_and_resumptions(int seed)
    {
        var random = new Random(seed + (1000 * (int)PropertyTest.Seed));
        var reference = Watch(label: null, after: 0, allowsBroadcast: false);
        foreach (var label in (string?[])[null, null, "x", "y"]) Watch(label, after: 0);
        await UntilParkedAsync(_watchers.Skip(1));
        await ChangeAsync(("m0", "x"));
        await UntilDeliveredAsync(_watchers);
        for (var round = 0; round < 25; round++)
        {
            // In the other rounds, changes race with the hand-over.
            if (round % 2 == 0) await UntilParkedAsync(_watchers.Skip(1));
            var stalled = _watchers.FindAll(_ => random.Next(3) == 0);
            foreach (var watcher in stalled) watcher.Output.Stall();
            for (var steps = random.Next(1, 6); steps > 0; steps--) await TakeRandomStepAsync(random);
            await UntilDeliveredAsync(_watchers.Except(stalled));
            foreach (var watcher in stalled) watcher.Output.Resume();
        }

        await UntilDeliveredAsync(_watchers);
        foreach (var watcher in _watchers) AssertExact(watcher);
        Assert.Equal(EventLines(reference), EventLines(_watchers[1]));
        Assert.Equal(0, reference.Output.BroadcastCount);
        Assert.Contains(_watchers, watcher => watcher.Output.BroadcastCount > 0);
    }

    [Fact]
    public async Task A_stalled_watcher_leaves_the_broadcast_and_returns_after_it_has_caught_up_from_history()
    {
        var slow = Watch(label: null, after: 0);
        var quick = Watch(label: null, after: 0);
        await UntilParkedAsync(_watchers);
        slow.Output.Stall();

        await ChangeAsync(("a", "x"));
        await Eventually.UntilAsync(() => !slow.Cursor.IsParked, () => "the stalled watcher is still parked");
        // More than the feed's ring holds.
        for (var burst = 0; burst < 42; burst++) await BurstAsync(100);
        await UntilDeliveredAsync([quick]);
        Assert.Equal(1, slow.Output.EventCount);

        slow.Output.Resume();
        await UntilDeliveredAsync([slow]);
        await UntilParkedAsync([slow]);
        await Eventually.BecomesAsync(async () =>
        {
            await ChangeAsync(("a", "x"));
            return slow.Output.BroadcastCount;
        }, count => count > 1);
        await UntilDeliveredAsync(_watchers);
        AssertExact(slow);
        AssertExact(quick);
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(199, 0)]
    [InlineData(200, 4)]
    [InlineData(5000, 30)]
    public void Only_a_pass_over_many_watchers_is_followed_by_a_pause(int watcherCount, int milliseconds) =>
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), WatchBroadcaster.PauseAfter(watcherCount));

    [Fact]
    public async Task Changes_during_a_pause_reach_every_watcher()
    {
        for (var i = 0; i < 200; i++) Watch(label: null, after: 0);
        await UntilParkedAsync(_watchers);
        for (var round = 0; round < 5; round++)
        {
            await ChangeAsync(("a", "x"));
            await UntilDeliveredAsync([_watchers[0]]);
            await ChangeAsync(("b", "x"));
            await ChangeAsync(("b", null));
        }

        await UntilDeliveredAsync(_watchers);
        foreach (var watcher in _watchers) AssertExact(watcher);
    }

    [Fact]
    public async Task A_parked_watcher_gets_a_bookmark_at_the_latest_revision()
    {
        var watcher = Watch("x", after: 0);
        await UntilParkedAsync(_watchers);
        await ChangeAsync(("a", "x"));
        await ChangeAsync(("b", "y"));
        await Eventually.UntilAsync(() => _feeds.Processed == 2, () => $"processed {_feeds.Processed}");

        _time.Advance(WatchSender.BookmarkInterval);

        await Eventually.UntilAsync(() => watcher.Output.Lines().Length == 2, () => "no bookmark");
        Assert.Equal(["ADDED a 1", "BOOKMARK  2"], watcher.Output.Lines().Select(line => $"{Event.Parse(line)}"));
    }

    [Fact]
    public async Task A_closed_connection_ends_only_its_own_watch()
    {
        var closed = Watch(label: null, after: 0);
        var open = Watch(label: null, after: 0);
        await UntilParkedAsync(_watchers);
        closed.Output.IsClosed = true;

        await ChangeAsync(("a", "x"));

        await Assert.ThrowsAsync<ConnectionAbortedException>(() => closed.Running.OrTimeoutAsync());
        await ChangeAsync(("b", "x"));
        await UntilDeliveredAsync([open]);
    }

    [Fact]
    public async Task Watchers_of_different_formats_get_the_bytes_that_their_own_tasks_would_send()
    {
        ResponseFormat[] forms =
        [
            ResponseFormat.Json, ResponseFormat.Json with { Media = MediaKind.Protobuf },
            ResponseFormat.Json with { Shape = ResponseShape.PartialObjectMetadata },
        ];
        var shared = Array.ConvertAll(forms, form => Watch("x", after: 0, form: form));
        var own = Array.ConvertAll(forms, form => Watch("x", after: 0, allowsBroadcast: false, form: form));
        await UntilParkedAsync(shared);

        await ChangeAsync(("a", "x"));
        await Eventually.UntilAsync(
            () => Array.TrueForAll(shared, watcher => watcher.Output.BroadcastCount > 0), () => "no broadcast");
        foreach (var label in (string?[])["x", "y", "x", null]) await ChangeAsync(("a", label));

        await UntilDeliveredAsync([own[0]]);
        await Eventually.UntilAsync(
            () => _watchers.TrueForAll(watcher => watcher.Cursor.Revision == 5)
                && shared.Zip(own).All(pair => pair.First.Output.Sent().SequenceEqual(pair.Second.Output.Sent())),
            () => "the bytes differ");
    }

    private static IEnumerable<string> EventLines(Watcher watcher) =>
        watcher.Output.Lines().Where(line => !IsBookmark(line));

    private static bool IsBookmark(string line) => line.StartsWith("{\"type\":\"BOOKMARK\"", StringComparison.Ordinal);

    private static Task UntilParkedAsync(IEnumerable<Watcher> watchers) =>
        Eventually.UntilAsync(() => watchers.All(watcher => watcher.Cursor.IsParked), () => "a watcher does not park");

    private Task UntilDeliveredAsync(IEnumerable<Watcher> watchers)
    {
        var counts = watchers.Select(watcher => (watcher.Output, Count: Expected(watcher).Count)).ToList();
        return Eventually.UntilAsync(
            () => counts.TrueForAll(one => one.Output.EventCount >= one.Count),
            () => string.Join(", ", counts.Select(one => $"{one.Output.EventCount} of {one.Count}")));
    }

    private async Task TakeRandomStepAsync(Random random)
    {
        var name = $"m{random.Next(5)}";
        var label = random.Next(2) == 0 ? "x" : "y";
        switch (random.Next(20))
        {
            case 0:
                await BurstAsync(random.Next(50, 150));
                break;
            case 1:
                await ChangeAsync([(name, label)], sizeBytes: 70_000);
                break;
            case 2:
                Watch(label, after: random.NextInt64(_store.Latest.Revision.Value + 1));
                break;
            case < 6:
                _time.Advance(WatchSender.BookmarkInterval);
                break;
            case < 9 when _labels.ContainsKey(name):
                await ChangeAsync((name, null));
                break;
            default:
                await ChangeAsync((name, label));
                break;
        }
    }

    private Task BurstAsync(int count) =>
        ChangeAsync([.. Enumerable.Range(100, count).Select(number => ($"n{number}", (string?)"x"))], sizeBytes: 0);

    private Task ChangeAsync((string Name, string? Label) change) => ChangeAsync([change], sizeBytes: 0);

    /// <summary>Writes one revision. A null label deletes the object.</summary>
    private async Task ChangeAsync(List<(string Name, string? Label)> changes, int sizeBytes)
    {
        var operations = new List<Operation>();
        foreach (var (name, label) in changes)
        {
            _history.Add((_store.Latest.Revision.Value + 1, name, _labels.GetValueOrDefault(name), label));
            if (label is null) _labels.Remove(name);
            else _labels[name] = label;
            var key = ObjectKeys.Of(ConfigMap.Resource, "a", name);
            var json = $$"""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"{{name}}","namespace":"a","""
                + $$$"""
                    "labels":{"l":"{{{label}}}"}},"data":{"d":"{{{new string('d', sizeBytes)}}}"}}
                    """;
            operations.Add(label is null
                ? new Operation.Delete(key, null)
                : new Operation.Put(key, Encoding.UTF8.GetBytes(json), LeaseId.None));
        }

        Assert.IsType<ProposalOutcome.Committed>(
            await _store.ProposeAsync(new Transaction([], [.. operations], []), CancellationToken.None));
    }

    private Watcher Watch(string? label, long after, bool allowsBroadcast = true, ResponseFormat? form = null)
    {
        var selection = Selection.Parse(ConfigMap.Resource, null, label is null ? null : $"l={label}", null);
        var cursor = _feeds.Open(selection, after);
        var output = new RecordingWriter();
        var frames = new WatchFrames(ConfigMap.Resource, form ?? ResponseFormat.Json, _time);
        var sender = new WatchSender(output, frames, cursor, _time, _stopping.Token)
        {
            AllowsBookmarks = true,
            AllowsBroadcast = allowsBroadcast,
        };
        _watchers.Add(new Watcher(label, after, cursor, output, Task.Run(sender.RunAsync)));
        return _watchers[^1];
    }

    private List<Event> Expected(Watcher watcher)
    {
        var events = new List<Event>();
        foreach (var (revision, name, before, after) in _history.Where(change => change.Revision > watcher.After))
        {
            var type = (Matches(before), Matches(after)) switch
            {
                (false, true) => "ADDED",
                (true, true) => "MODIFIED",
                (true, false) => "DELETED",
                _ => null,
            };
            if (type is not null) events.Add(new Event(type, name, revision));
        }

        return events;

        bool Matches(string? label) => label is not null && (watcher.Label ?? label) == label;
    }

    private void AssertExact(Watcher watcher)
    {
        var expected = Expected(watcher);
        var events = new List<Event>();
        foreach (var sent in watcher.Output.Lines().Select(Event.Parse))
        {
            // A client that resumes at a bookmark must get exactly the events that follow it.
            if (sent.Type != "BOOKMARK") events.Add(sent);
            else Assert.Equal(expected.Count(one => one.Revision <= sent.Revision), events.Count);
        }

        Assert.Equal(expected, events);
    }

    private sealed record Watcher(string? Label, long After, WatchCursor Cursor, RecordingWriter Output, Task Running);

    private sealed record Event(string Type, string? Name, long Revision)
    {
        public static Event Parse(string line)
        {
            var sent = JsonNode.Parse(line)!;
            var metadata = sent["object"]!["metadata"]!;
            var revision = long.Parse($"{metadata["resourceVersion"]}");
            return new Event($"{sent["type"]}", (string?)metadata["name"], revision);
        }

        public override string ToString() => $"{Type} {Name} {Revision}";
    }

    /// <summary>A connection whose flushes can stall. It fails the watch if it is used during such a flush.</summary>
    private sealed class RecordingWriter : PipeWriter
    {
        private readonly Lock _lock = new();
        private readonly ArrayBufferWriter<byte> _buffer = new();
        private volatile TaskCompletionSource? _stall;
        private volatile bool _isFlushing;
        private int _sentBytes;
        private int _broadcastCount;

        public bool IsClosed { get; set; }

        /// <summary>The flushes of single events by <see cref="WriteAsync"/>, which only the broadcaster uses.</summary>
        public int BroadcastCount => Volatile.Read(ref _broadcastCount);

        public int EventCount
        {
            get
            {
                var sent = Sent();
                return sent.Count((byte)'\n') - sent.Count("\"BOOKMARK\""u8);
            }
        }

        public override bool CanGetUnflushedBytes => true;

        public override long UnflushedBytes => _buffer.WrittenCount - _sentBytes;

        public ReadOnlySpan<byte> Sent()
        {
            lock (_lock) return _buffer.WrittenSpan[.._sentBytes];
        }

        public string[] Lines() => Encoding.UTF8.GetString(Sent()).Split('\n', StringSplitOptions.RemoveEmptyEntries);

        public void Stall() => _stall = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Resume() => _stall!.SetResult();

        public override void Advance(int bytes)
        {
            lock (_lock) _buffer.Advance(bytes);
        }

        public override Memory<byte> GetMemory(int sizeHint = 0)
        {
            Assert.False(_isFlushing);
            lock (_lock) return _buffer.GetMemory(sizeHint);
        }

        public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

        public override ValueTask<FlushResult> WriteAsync(
            ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default)
        {
            if (source.Span.IndexOf("\"object\":"u8) >= 0 || source.Span is [0, 0, ..])
            {
                Interlocked.Increment(ref _broadcastCount);
            }

            return base.WriteAsync(source, cancellationToken);
        }

        public override async ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            Assert.False(_isFlushing);
            lock (_lock) _sentBytes = _buffer.WrittenCount;
            _isFlushing = true;
            if (_stall is { } stall) await stall.Task.WaitAsync(cancellationToken);
            _isFlushing = false;
            return new FlushResult(isCanceled: false, IsClosed);
        }

        public override void CancelPendingFlush() => throw new NotSupportedException();

        public override void Complete(Exception? exception = null) => throw new NotSupportedException();
    }
}
