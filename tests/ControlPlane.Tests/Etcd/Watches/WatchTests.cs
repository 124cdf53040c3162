using ControlPlane.Etcd.Protocol;
using ControlPlane.Harness;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using static ControlPlane.Tests.Etcd.TestEndpoint;
using WatchCall = Grpc.Core.AsyncDuplexStreamingCall<ControlPlane.Etcd.Protocol.WatchRequest, ControlPlane.Etcd.Protocol.WatchResponse>;

namespace ControlPlane.Tests.Etcd.Watches;

public sealed class WatchTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _deadline = TestTimeout.CreateSource();
    private TestEndpoint _endpoint = null!;

    public async ValueTask InitializeAsync() =>
        _endpoint = await StartAsync(options => options with { TimeProvider = _time });

    public async ValueTask DisposeAsync()
    {
        await _endpoint.DisposeAsync();
        _deadline.Dispose();
    }

    [Fact]
    public async Task A_watch_sees_what_happens_after_it_was_created_and_a_deletion_without_value()
    {
        await _endpoint.PutAsync("a", "0");
        using var call = _endpoint.Watches.Watch();
        Assert.Equal((1, 0), await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), PrevKv = true }));

        await _endpoint.PutAsync("a", "1");
        await _endpoint.PutAsync("b", "unwatched");
        await _endpoint.DeleteAsync("a");

        Assert.Equal(["put a=1 @2 was 0", "delete a @4 was 1"], await EventsAsync(call, 2));
    }

    [Fact]
    public async Task A_historical_watch_catches_up_without_gaps_or_duplicates()
    {
        for (var number = 1; number <= 1500; number++) await _endpoint.PutDirectAsync("a", $"{number}");
        using var call = _endpoint.Watches.Watch();
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 1 });
        var writing = Task.Run(async () =>
        {
            for (var number = 1501; number <= 2000; number++) await _endpoint.PutDirectAsync("a", $"{number}");
        });

        Assert.Equal(
            Enumerable.Range(1, 2000).Select(number => $"put a={number} @{number}"), await EventsAsync(call, 2000));
        await writing;
    }

    [Fact]
    public async Task A_watch_can_start_at_a_future_revision()
    {
        using var call = _endpoint.Watches.Watch();
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 3 });
        foreach (var value in new[] { "1", "2", "3" }) await _endpoint.PutAsync("a", value);
        Assert.Equal(["put a=3 @3"], await EventsAsync(call, 1));
    }

    [Fact]
    public async Task Several_watches_share_a_stream_and_each_has_its_filters()
    {
        using var call = _endpoint.Watches.Watch();
        Assert.Equal(
            0,
            (await CreateAsync(
                    call,
                    new WatchCreateRequest
                    {
                        Key = Bytes("a"),
                        Filters = { WatchCreateRequest.Types.FilterType.Noput },
                    })).Id);
        Assert.Equal(
            7,
            (await CreateAsync(
                    call,
                    new WatchCreateRequest
                    {
                        Key = Bytes("a"),
                        RangeEnd = Bytes("c"),
                        WatchId = 7,
                        Filters = { WatchCreateRequest.Types.FilterType.Nodelete },
                    })).Id);
        Assert.Equal(1, (await CreateAsync(call, new WatchCreateRequest { Key = Bytes("z") })).Id);

        await _endpoint.PutAsync("a", "1");
        await _endpoint.PutAsync("b", "2");
        await _endpoint.DeleteAsync("a");
        await _endpoint.PutAsync("z", "end");

        var seen = new Dictionary<long, List<string>> { [0] = [], [7] = [], [1] = [] };
        while (seen.Values.Sum(events => events.Count) < 4)
        {
            var response = await NextAsync(call);
            seen[response.WatchId].AddRange(response.Events.Select(Line));
        }

        Assert.Equal(["delete a @3"], seen[0]);
        Assert.Equal(["put a=1 @1", "put b=2 @2"], seen[7]);
        Assert.Equal(["put z=end @4"], seen[1]);
    }

    [Fact]
    public async Task A_revision_is_sent_in_one_response_unless_fragments_are_allowed()
    {
        using var whole = _endpoint.Watches.Watch();
        await CreateAsync(
            whole, new WatchCreateRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) });
        using var split = _endpoint.Watches.Watch();
        await CreateAsync(
            split,
            new WatchCreateRequest
            {
                Key = ByteString.CopyFrom(0),
                RangeEnd = ByteString.CopyFrom(0),
                Fragment = true,
            });
        var large = new ReadOnlyMemory<byte>(new byte[1 << 20]);
        Operation Put(string key) => new Operation.Put(Bytes(key).Memory, large, LeaseId.None);

        await _endpoint.Store.ProposeAsync(
            new Transaction([], [Put("a"), Put("b"), Put("c")], []), CancellationToken.None);

        var response = await NextAsync(whole);
        Assert.Equal((3, false), (response.Events.Count, response.Fragment));
        var parts = new List<WatchResponse>();
        do parts.Add(await NextAsync(split));
        while (parts[^1].Fragment);
        Assert.Equal([1, 1, 1], parts.Select(part => part.Events.Count));
    }

    [Fact]
    public async Task A_watch_that_starts_below_the_floor_is_created_and_cancelled_with_the_floor()
    {
        foreach (var value in new[] { "1", "2", "3" }) await _endpoint.PutAsync("a", value);
        await _endpoint.Keys.CompactAsync(new CompactionRequest { Revision = 2 });
        using var call = _endpoint.Watches.Watch();

        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 1 });
        var cancelled = await NextAsync(call);
        Assert.Equal((true, 2, 0), (cancelled.Canceled, cancelled.CompactRevision, cancelled.Events.Count));

        // The floor itself can be watched, so a client that resumes there must not be canceled again.
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 2 });
        Assert.Equal(["put a=2 @2", "put a=3 @3"], await EventsAsync(call, 2));
    }

    [Fact]
    public async Task A_member_restored_from_a_snapshot_reports_its_revision_as_compacted()
    {
        await _endpoint.PutAsync("a", "1");
        await _endpoint.DeleteAsync("a");
        var view = _endpoint.Store.Latest;
        await using var restored = await StartAsync(state: StoreState.Restore(view.Head, view.Range(default, null)));
        using var call = restored.Watches.Watch();

        // The deletion and the snapshot are both at revision 2. Without a compaction error, the deletion would be lost.
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 2 });
        var cancelled = await NextAsync(call);
        Assert.Equal((true, 3, 0), (cancelled.Canceled, cancelled.CompactRevision, cancelled.Events.Count));

        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 3 });
        await restored.PutAsync("a", "2");
        Assert.Equal(["put a=2 @3"], await EventsAsync(call, 1));
    }

    [Fact]
    public async Task A_canceled_watch_is_acknowledged_and_gets_no_more_events()
    {
        using var call = _endpoint.Watches.Watch();
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a") });
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("b") });
        await call.RequestStream.WriteAsync(
            new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 0 } });
        var cancelled = await NextAsync(call);
        Assert.Equal((0, true), (cancelled.WatchId, cancelled.Canceled));

        await _endpoint.PutAsync("a", "1");
        await _endpoint.PutAsync("b", "2");

        Assert.Equal(["put b=2 @2"], await EventsAsync(call, 1));
    }

    [Fact]
    public async Task An_empty_range_and_a_duplicate_watch_id_are_rejected()
    {
        using var call = _endpoint.Watches.Watch();
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), WatchId = 5 });
        await call.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("b"), WatchId = 5 } });
        Assert.Equal((-1, "mvcc: duplicate watch ID provided on the WatchStream"), await RejectionAsync());
        await call.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("b"), RangeEnd = Bytes("a") } });
        Assert.Equal((-1, "mvcc: watcher range is empty"), await RejectionAsync());

        async Task<(long, string)> RejectionAsync()
        {
            var response = await NextAsync(call);
            Assert.True(response is { Created: true, Canceled: true });
            return (response.WatchId, response.CancelReason);
        }
    }

    [Fact]
    public async Task Requested_progress_follows_every_event_up_to_its_revision()
    {
        using var call = _endpoint.Watches.Watch();
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a") });
        for (var number = 1; number <= 50; number++) await _endpoint.PutAsync(number % 2 == 0 ? "a" : "b", $"{number}");
        await call.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });

        long seen = 0;
        WatchResponse response;
        while ((response = await NextAsync(call)).Events.Count > 0) seen = response.Events[^1].Kv.ModRevision;
        Assert.Equal(-1, response.WatchId);
        Assert.InRange(response.Header.Revision, seen, 50);
        // Even revisions are events of this watch, and must arrive before progress passes them.
        Assert.True(seen >= response.Header.Revision - 1, $"progress {response.Header.Revision} after event {seen}");
    }

    [Fact]
    public async Task An_idle_watch_gets_periodic_progress_notifications()
    {
        using var call = _endpoint.Watches.Watch();
        await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), ProgressNotify = true });
        await _endpoint.PutAsync("b", "1");
        await _endpoint.PutAsync("a", "2");
        Assert.Equal(["put a=2 @2"], await EventsAsync(call, 1));

        _time.Advance(TimeSpan.FromMinutes(10)); // An event was sent in this interval, so there is no notification.
        await call.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        Assert.Equal(-1, (await NextAsync(call)).WatchId);
        _time.Advance(TimeSpan.FromMinutes(10));
        var response = await NextAsync(call);
        Assert.Equal((0, 2, 0), (response.WatchId, response.Header.Revision, response.Events.Count));
    }

    [Fact]
    public async Task A_stalled_reader_loses_no_events_and_blocks_no_other_watch()
    {
        using var slow = _endpoint.Watches.Watch();
        await CreateAsync(slow, new WatchCreateRequest { Key = Bytes("a") });
        using var quick = _endpoint.Watches.Watch();
        await CreateAsync(quick, new WatchCreateRequest { Key = Bytes("a") });
        const int count = 3000;
        var value = new string('x', 2000);
        var reading = EventsAsync(quick, count);
        for (var number = 0; number < count; number++) await _endpoint.PutDirectAsync("a", value);

        Assert.Equal(count, (await reading).Count);
        // 6 MB exceeds the flow-control windows and the pending events, so the rest is read from history.
        Assert.Equal(
            Enumerable.Range(1, count).Select(number => $"put a={value} @{number}"), await EventsAsync(slow, count));
    }

    [Fact]
    public async Task A_client_that_reconnects_to_an_idle_store_gets_the_earlier_events()
    {
        foreach (var value in new[] { "1", "2", "3" }) await _endpoint.PutAsync("a", value);
        for (var time = 0; time < 3; time++)
        {
            using var call = _endpoint.Watches.Watch();
            await CreateAsync(call, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 1 });
            Assert.Equal(["put a=1 @1", "put a=2 @2", "put a=3 @3"], await EventsAsync(call, 3));
        }
    }

    [Theory]
    [InlineData(40)]
    [InlineData(200, Explicit = true, Timeout = TestTimeout.WholeTestMs, Traits = ["Speed", "Slow"])]
    public async Task Busy_watches_of_one_stream_get_every_event_and_the_last_one_without_another_write(
        int transactions)
    {
        // Choose the key count so that the hub's batches end at varying positions. 20 watches keep the stream's loop
        // busy meanwhile.
        const int watches = 20, keys = 300;
        using var call = _endpoint.Watches.Watch();
        for (var id = 1; id <= watches; id++)
        {
            await CreateAsync(call, new WatchCreateRequest { WatchId = id, Key = Bytes("k"), RangeEnd = Bytes("l") });
        }

        var writing = Task.Run(async () =>
        {
            for (var number = 1; number <= transactions; number++)
            {
                var value = Bytes($"{number}").Memory;
                await _endpoint.Store.ProposeAsync(
                    new Transaction(
                        [],
                        [
                            .. Enumerable.Range(0, keys)
                                .Select(key => new Operation.Put(Bytes($"k{key:000}").Memory, value, LeaseId.None))],
                        []),
                    CancellationToken.None);
            }
        });

        var seen = new int[watches + 1, transactions + 1];
        for (var left = watches; left > 0;)
        {
            // The deadline is for a stall. All the events together can take longer on a busy host.
            _deadline.CancelAfter(TestTimeout.Value);
            var response = await NextAsync(call);
            foreach (var one in response.Events) seen[response.WatchId, one.Kv.ModRevision]++;
            // Responses contain complete revisions, so the last revision's response finishes this watch.
            if (response.Events[^1].Kv.ModRevision == transactions) left--;
        }

        await writing;
        Assert.All(
            Enumerable.Range(1, watches),
            id => Assert.All(Enumerable.Range(1, transactions), revision => Assert.Equal(keys, seen[id, revision])));
    }

    private async Task<(long Revision, long Id)> CreateAsync(WatchCall call, WatchCreateRequest request)
    {
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request });
        var created = await NextAsync(call);
        Assert.True(created is { Created: true, Canceled: false }, created.ToString());
        return (created.Header.Revision, created.WatchId);
    }

    private async Task<WatchResponse> NextAsync(WatchCall call)
    {
        Assert.True(await call.ResponseStream.MoveNext(_deadline.Token));
        return call.ResponseStream.Current;
    }

    private async Task<List<string>> EventsAsync(WatchCall call, int count)
    {
        var events = new List<string>();
        while (events.Count < count) events.AddRange((await NextAsync(call)).Events.Select(Line));
        return events;
    }

    private static string Line(Event one) =>
        (one.Type == Event.Types.EventType.Put
            ? $"put {one.Kv.Key.ToStringUtf8()}={one.Kv.Value.ToStringUtf8()}"
            : $"delete {one.Kv.Key.ToStringUtf8()}")
        + $" @{one.Kv.ModRevision}" + (one.PrevKv is null ? "" : $" was {one.PrevKv.Value.ToStringUtf8()}");
}
