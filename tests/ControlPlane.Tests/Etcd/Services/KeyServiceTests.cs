using ControlPlane.Etcd.Protocol;
using Google.Protobuf;
using Grpc.Core;
using static ControlPlane.Tests.Etcd.TestEndpoint;

namespace ControlPlane.Tests.Etcd.Services;

/// <summary>
/// Tests the etcd <c>KV</c> service over gRPC. The expected responses were compared with those of etcd 3.4.
/// </summary>
public sealed class KeyServiceTests : IAsyncLifetime
{
    private TestEndpoint _endpoint = null!;

    public async ValueTask InitializeAsync() => _endpoint = await StartAsync();

    public ValueTask DisposeAsync() => _endpoint.DisposeAsync();

    [Fact]
    public async Task A_put_returns_its_revision_and_a_historical_range_returns_the_latest()
    {
        Assert.Equal(1, await _endpoint.PutAsync("a", "1"));
        var second = await _endpoint.Keys.PutAsync(
            new PutRequest { Key = Bytes("a"), Value = Bytes("2"), PrevKv = true });
        Assert.Equal((2, "1"), (second.Header.Revision, second.PrevKv.Value.ToStringUtf8()));

        var past = await _endpoint.Keys.RangeAsync(new RangeRequest { Key = Bytes("a"), Revision = 1 });

        Assert.Equal((2, "a=1", 1), (past.Header.Revision, Line(past.Kvs), past.Count));
        Assert.Equal(
            (1L, 2L, 2L),
            (await _endpoint.Keys.RangeAsync(new RangeRequest { Key = Bytes("a") })).Kvs.Select(
                record => (record.CreateRevision, record.ModRevision, record.Version)).Single());
    }

    [Fact]
    public async Task A_range_count_ignores_the_limit()
    {
        foreach (var key in new[] { "a", "b", "c", "d" }) await _endpoint.PutAsync(key, key.ToUpperInvariant());

        var limited = await _endpoint.Keys.RangeAsync(
            new RangeRequest { Key = Bytes("b"), RangeEnd = ByteString.CopyFrom(0), Limit = 2 });
        Assert.Equal(("b=B c=C", true, 3), (Line(limited.Kvs), limited.More, limited.Count));

        var exact = await _endpoint.Keys.RangeAsync(
            new RangeRequest { Key = Bytes("b"), RangeEnd = Bytes("d"), Limit = 2, KeysOnly = true });
        Assert.Equal(("b= c=", false, 2), (Line(exact.Kvs), exact.More, exact.Count));

        var counted = await _endpoint.Keys.RangeAsync(
            new RangeRequest { Key = Bytes("b"), RangeEnd = ByteString.CopyFrom(0), CountOnly = true, Limit = 1 });
        Assert.Equal(("", false, 3), (Line(counted.Kvs), counted.More, counted.Count));
    }

    [Theory]
    [InlineData(RangeRequest.Types.SortTarget.Key, RangeRequest.Types.SortOrder.Descend, "d c b")]
    [InlineData(RangeRequest.Types.SortTarget.Value, RangeRequest.Types.SortOrder.Ascend, "d c b")]
    [InlineData(RangeRequest.Types.SortTarget.Version, RangeRequest.Types.SortOrder.Descend, "c a b")]
    [InlineData(RangeRequest.Types.SortTarget.Create, RangeRequest.Types.SortOrder.Descend, "d c b")]
    [InlineData(RangeRequest.Types.SortTarget.Mod, RangeRequest.Types.SortOrder.None, "a b d")]
    public async Task A_range_is_sorted_before_the_limit_applies(
        RangeRequest.Types.SortTarget target, RangeRequest.Types.SortOrder order, string expected)
    {
        foreach (var (key, value) in new[] { ("a", "9"), ("b", "8"), ("c", "0"), ("d", "1"), ("c", "7") })
        {
            await _endpoint.PutAsync(key, value);
        }

        var response = await _endpoint.Keys.RangeAsync(
            new RangeRequest
            {
                Key = Bytes("a"),
                RangeEnd = ByteString.CopyFrom(0),
                SortTarget = target,
                SortOrder = order,
                Limit = 3,
            });

        Assert.Equal(
            (expected, true, 4),
            (string.Join(' ', response.Kvs.Select(record => record.Key.ToStringUtf8())),
                response.More, response.Count));
    }

    [Fact]
    public async Task A_range_can_be_bounded_by_revisions_and_still_counts_all_keys()
    {
        foreach (var (key, value) in new[] { ("a", "1"), ("b", "2"), ("c", "3"), ("a", "4") })
        {
            await _endpoint.PutAsync(key, value);
        }

        var request = From("a");
        request.MinModRevision = 3;
        request.MaxModRevision = 4;
        Assert.Equal("a=4 c=3", Line((await _endpoint.Keys.RangeAsync(request)).Kvs));

        request = From("a");
        request.MaxCreateRevision = 2;
        request.Limit = 1;
        var response = await _endpoint.Keys.RangeAsync(request);
        Assert.Equal(("a=4", true, 3), (Line(response.Kvs), response.More, response.Count));
    }

    [Fact]
    public async Task A_transaction_compares_values_only_of_keys_that_exist()
    {
        await _endpoint.PutAsync("a", "");
        Assert.True(
            await SucceedsAsync(
                new Compare
                {
                    Key = Bytes("a"),
                    Target = Compare.Types.CompareTarget.Value,
                    Value = ByteString.Empty,
                }));
        Assert.False(
            await SucceedsAsync(
                new Compare
                {
                    Key = Bytes("absent"),
                    Target = Compare.Types.CompareTarget.Value,
                    Value = ByteString.Empty,
                }));
        Assert.False(
            await SucceedsAsync(
                new Compare
                {
                    Key = Bytes("absent"),
                    Target = Compare.Types.CompareTarget.Value,
                    Result = Compare.Types.CompareResult.NotEqual,
                    Value = Bytes("x"),
                }));
        Assert.True(
            await SucceedsAsync(new Compare { Key = Bytes("absent"), Target = Compare.Types.CompareTarget.Create }));
        Assert.True(
            await SucceedsAsync(
                new Compare
                {
                    Key = Bytes("a"),
                    RangeEnd = ByteString.CopyFrom(0),
                    Target = Compare.Types.CompareTarget.Mod,
                    ModRevision = 2,
                    Result = Compare.Types.CompareResult.Less,
                }));
    }

    [Fact]
    public async Task A_transaction_returns_a_result_for_every_operation_including_nested_ones()
    {
        await _endpoint.PutAsync("a", "1");
        var nested = new TxnRequest { Success = { Get(new RangeRequest { Key = Bytes("a") }), Put("c", "3") } };
        var request = new TxnRequest
        {
            Success =
            {
                Get(From("a")),
                Put("b", "2"),
                new RequestOp { RequestTxn = nested },
                Get(new RangeRequest { Key = Bytes("a"), Revision = 1, CountOnly = true }),
            },
        };

        var response = await _endpoint.Keys.TxnAsync(request);

        Assert.Equal((2, true), (response.Header.Revision, response.Succeeded));
        Assert.Equal(
            (1, "a=1"),
            (response.Responses[0].ResponseRange.Header.Revision, Line(response.Responses[0].ResponseRange.Kvs)));
        Assert.Equal(2, response.Responses[1].ResponsePut.Header.Revision);
        Assert.Equal("a=1", Line(response.Responses[2].ResponseTxn.Responses[0].ResponseRange.Kvs));
        Assert.Equal(1, response.Responses[3].ResponseRange.Count);
        Assert.Equal("a=1 b=2 c=3", Line((await _endpoint.Keys.RangeAsync(From("a"))).Kvs));
    }

    [Fact]
    public async Task A_delete_returns_the_deleted_keys_and_an_empty_one_creates_no_revision()
    {
        await _endpoint.PutAsync("a", "1");
        await _endpoint.PutAsync("b", "2");
        var response = await _endpoint.Keys.DeleteRangeAsync(
            new DeleteRangeRequest { Key = Bytes("a"), RangeEnd = ByteString.CopyFrom(0), PrevKv = true });
        Assert.Equal((3, 2, "a=1 b=2"), (response.Header.Revision, response.Deleted, Line(response.PrevKvs)));
        Assert.Equal(3, await _endpoint.DeleteAsync("a"));
    }

    [Fact]
    public async Task A_large_list_and_a_large_value_arrive_whole()
    {
        var large = new string('x', 1 << 20);
        await _endpoint.PutAsync("a", large);
        for (var number = 0; number < 300; number++)
        {
            await _endpoint.PutDirectAsync($"k{number:d4}", new string('y', number * 20));
        }

        var response = await _endpoint.Keys.RangeAsync(From("a"));

        Assert.Equal(301, response.Kvs.Count);
        Assert.Equal(large, response.Kvs[0].Value.ToStringUtf8());
        Assert.Equal(
            Enumerable.Range(0, 300).Select(number => number * 20),
            response.Kvs.Skip(1).Select(record => record.Value.Length));
        var merged = new RangeResponse();
        await foreach (var part in _endpoint.Keys.RangeStream(From("a")).ResponseStream.ReadAllAsync())
        {
            merged.MergeFrom(part.RangeResponse);
        }

        Assert.Equal(response, merged);
    }

    [Fact]
    public async Task Errors_have_etcds_codes_and_messages()
    {
        await _endpoint.PutAsync("a", "1");
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: key is not provided", () => _endpoint.PutAsync("", "1"));
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: key not found",
            async () => await _endpoint.Keys.PutAsync(new PutRequest { Key = Bytes("b"), IgnoreValue = true }));
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: value is provided",
            async () =>
                await _endpoint.Keys.PutAsync(
                    new PutRequest { Key = Bytes("a"), Value = Bytes("2"), IgnoreValue = true }));
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: lease is provided",
            async () =>
                await _endpoint.Keys.PutAsync(new PutRequest { Key = Bytes("a"), Lease = 1, IgnoreLease = true }));
        await RejectedAsync(
            StatusCode.NotFound, "etcdserver: requested lease not found", () => _endpoint.PutAsync("a", "1", lease: 7));
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: request is too large",
            () => _endpoint.PutAsync("a", new string('x', 3 << 19)));
        await RejectedAsync(
            StatusCode.OutOfRange, "etcdserver: mvcc: required revision is a future revision",
            async () => await _endpoint.Keys.RangeAsync(new RangeRequest { Key = Bytes("a"), Revision = 9 }));
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: invalid sort option",
            async () => await _endpoint.Keys.RangeAsync(
                new RangeRequest { Key = Bytes("a"), SortOrder = (RangeRequest.Types.SortOrder)9 }));
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: duplicate key given in txn request",
            async () => await _endpoint.Keys.TxnAsync(new TxnRequest { Success = { Put("a", "1"), Put("a", "2") } }));
        var many = new TxnRequest();
        for (var number = 0; number < 129; number++) many.Failure.Add(Put($"{number}", ""));
        await RejectedAsync(
            StatusCode.InvalidArgument, "etcdserver: too many operations in txn request",
            async () => await _endpoint.Keys.TxnAsync(many));
    }

    [Fact]
    public async Task Compaction_rejects_repeated_and_future_revisions_and_discards_history()
    {
        foreach (var value in new[] { "1", "2", "3" }) await _endpoint.PutAsync("a", value);
        await _endpoint.Keys.CompactAsync(new CompactionRequest { Revision = 2 });

        Assert.Equal(
            "a=2", Line((await _endpoint.Keys.RangeAsync(new RangeRequest { Key = Bytes("a"), Revision = 2 })).Kvs));
        const string compacted = "etcdserver: mvcc: required revision has been compacted";
        await RejectedAsync(
            StatusCode.OutOfRange, compacted,
            async () => await _endpoint.Keys.RangeAsync(new RangeRequest { Key = Bytes("a"), Revision = 1 }));
        await RejectedAsync(
            StatusCode.OutOfRange, compacted,
            async () => await _endpoint.Keys.CompactAsync(new CompactionRequest { Revision = 2 }));
        await RejectedAsync(
            StatusCode.OutOfRange, compacted,
            async () => await _endpoint.Keys.TxnAsync(
                new TxnRequest
                {
                    Success = { Put("b", "1"), Get(new RangeRequest { Key = Bytes("a"), Revision = 1 }) },
                }));
        await RejectedAsync(
            StatusCode.OutOfRange, "etcdserver: mvcc: required revision is a future revision",
            async () => await _endpoint.Keys.CompactAsync(new CompactionRequest { Revision = 4 }));
        Assert.Equal(3, _endpoint.Store.Latest.Revision.Value);
    }

    private async Task<bool> SucceedsAsync(Compare compare) =>
        (await _endpoint.Keys.TxnAsync(new TxnRequest { Compare = { compare } })).Succeeded;

    private static RequestOp Put(string key, string value) => new()
    {
        RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(value) },
    };

    private static RequestOp Get(RangeRequest request) => new() { RequestRange = request };
}
