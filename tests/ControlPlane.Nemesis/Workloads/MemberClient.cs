using ControlPlane.Etcd.Protocol;
using ControlPlane.Harness.Histories;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using EtcdCompare = ControlPlane.Etcd.Protocol.Compare;

namespace ControlPlane.Nemesis.Workloads;

/// <summary>A client for one member. Classifies each call as succeeded, definitely failed, or unknown.</summary>
internal sealed class MemberClient : IDisposable
{
    private readonly GrpcChannel _channel;
    private readonly KV.KVClient _keys;

    public MemberClient(string url)
    {
        _channel = GrpcChannel.ForAddress(url, new GrpcChannelOptions
        {
            HttpHandler = new SocketsHttpHandler
            {
                ConnectTimeout = TimeSpan.FromSeconds(1),
                // Watchers must also detect a member that is paused or unreachable.
                KeepAlivePingDelay = TimeSpan.FromSeconds(2),
                KeepAlivePingTimeout = TimeSpan.FromSeconds(3),
                EnableMultipleHttp2Connections = true,
            },
            DisposeHttpClient = true,
            MaxReceiveMessageSize = null,
            // The history must record every failure, so nothing is retried transparently.
            InitialReconnectBackoff = TimeSpan.FromMilliseconds(50),
            MaxReconnectBackoff = TimeSpan.FromMilliseconds(200),
        });
        _keys = new(_channel);
        Watches = new(_channel);
        Maintenance = new(_channel);
        Cluster = new(_channel);
    }

    public Watch.WatchClient Watches { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    public Cluster.ClusterClient Cluster { get; }

    /// <summary>Returns the first key after all keys with <paramref name="prefix"/>.</summary>
    public static ByteString EndOf(string prefix) => ByteString.CopyFromUtf8(prefix[..^1] + (char)(prefix[^1] + 1));

    public Task<Answer> WriteAsync(string key, string? value, TimeSpan patience) => AnswerAsync(async deadline =>
    {
        if (value is null)
        {
            var deleted = await _keys.DeleteRangeAsync(
                new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) }, deadline: deadline);
            return new Answer(new Outcome.Done(), deleted.Deleted > 0 ? deleted.Header.Revision : null);
        }

        var put = await _keys.PutAsync(PutOf(key, value), deadline: deadline);
        return new Answer(new Outcome.Done(), put.Header.Revision);
    }, patience);

    public Task<Answer> CompareAndSetAsync(
        string key, string? expected, string value, TimeSpan patience) => AnswerAsync(async deadline =>
    {
        var bytes = ByteString.CopyFromUtf8(key);
        var request = new TxnRequest
        {
            Compare =
            {
                expected is null
                    ? new EtcdCompare
                    {
                        Key = bytes,
                        Target = EtcdCompare.Types.CompareTarget.Create,
                        Result = EtcdCompare.Types.CompareResult.Equal,
                        CreateRevision = 0,
                    }
                    : new EtcdCompare
                    {
                        Key = bytes,
                        Target = EtcdCompare.Types.CompareTarget.Value,
                        Result = EtcdCompare.Types.CompareResult.Equal,
                        Value = ByteString.CopyFromUtf8(expected),
                    },
            },
            Success = { new RequestOp { RequestPut = PutOf(key, value) } },
            Failure = { new RequestOp { RequestRange = new RangeRequest { Key = bytes } } },
        };
        var answer = await _keys.TxnAsync(request, deadline: deadline);
        return answer.Succeeded
            ? new Answer(new Outcome.Done(), answer.Header.Revision)
            : new Answer(
                new Outcome.Found(answer.Responses[0].ResponseRange.Kvs.FirstOrDefault()?.Value.ToStringUtf8()), null);
    }, patience);

    public Task<Answer> ReadAsync(string key, TimeSpan patience) => AnswerAsync(async deadline =>
    {
        var range = await _keys.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8(key) }, deadline: deadline);
        return new Answer(new Outcome.Found(range.Kvs.FirstOrDefault()?.Value.ToStringUtf8()), null);
    }, patience);

    /// <summary>Reads a list, which is a key range whose elements are ordered by revision.</summary>
    public Task<Answer> ListAsync(string prefix, TimeSpan patience) => AnswerAsync(async deadline =>
    {
        var range = await RangeAsync(prefix, deadline);
        return new Answer(new Outcome.Listed(
            [.. range.Kvs.OrderBy(pair => pair.ModRevision).Select(pair => pair.Value.ToStringUtf8())]), null);
    }, patience);

    /// <summary>Writes one value to all keys in one revision.</summary>
    /// <returns>The confirmed changes: all of them, or none if there was no response.</returns>
    public Task<IReadOnlyList<KeyChange>> PutAllAsync(
        IReadOnlyList<string> keys, string value, TimeSpan patience) => ChangesAsync(async deadline =>
    {
        var request = new TxnRequest();
        request.Success.AddRange(keys.Select(key => new RequestOp { RequestPut = PutOf(key, value) }));
        var revision = (await _keys.TxnAsync(request, deadline: deadline)).Header.Revision;
        return [.. keys.Select(key => new KeyChange(revision, key, value))];
    }, patience);

    /// <summary>Deletes all keys with <paramref name="prefix"/> in one revision.</summary>
    /// <returns>See <see cref="PutAllAsync"/>.</returns>
    public Task<IReadOnlyList<KeyChange>> DeleteAllAsync(
        string prefix, TimeSpan patience) => ChangesAsync(async deadline =>
    {
        var deleted = await _keys.DeleteRangeAsync(new DeleteRangeRequest
        {
            Key = ByteString.CopyFromUtf8(prefix),
            RangeEnd = EndOf(prefix),
            PrevKv = true
        }, deadline: deadline);
        return [.. deleted.PrevKvs.Select(
            pair => new KeyChange(deleted.Header.Revision, pair.Key.ToStringUtf8(), null))];
    }, patience);

    /// <summary>Saves a snapshot of the member to a file.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public async Task SaveAsync(string path)
    {
        await using var file = File.Create(path);
        using var call = Maintenance.Snapshot(new SnapshotRequest());
        await foreach (var piece in call.ResponseStream.ReadAllAsync()) await file.WriteAsync(piece.Blob.Memory);
    }

    /// <summary>Performs a linearizable read of all keys with <paramref name="prefix"/>.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public async Task<RangeResponse> RangeAsync(string prefix, DateTime deadline) =>
        await _keys.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8(prefix), RangeEnd = EndOf(prefix) }, deadline: deadline);

    public async Task CompactAsync(long revision, TimeSpan patience) =>
        await _keys.CompactAsync(new CompactionRequest { Revision = revision }, deadline: DateTime.UtcNow + patience);

    /// <summary>Returns the member's status, or null if it does not respond.</summary>
    public async Task<StatusResponse?> StatusAsync(TimeSpan patience)
    {
        try
        {
            return await Maintenance.StatusAsync(new StatusRequest(), deadline: DateTime.UtcNow + patience);
        }
        catch (RpcException)
        {
            return null;
        }
    }

    public void Dispose() => _channel.Dispose();

    private static PutRequest PutOf(string key, string value) => new()
    {
        Key = ByteString.CopyFromUtf8(key),
        Value = ByteString.CopyFromUtf8(value),
    };

    private static async Task<IReadOnlyList<KeyChange>> ChangesAsync(
        Func<DateTime, Task<IReadOnlyList<KeyChange>>> ask, TimeSpan patience)
    {
        try
        {
            return await ask(DateTime.UtcNow + patience);
        }
        catch (RpcException)
        {
            return [];
        }
    }

    private static async Task<Answer> AnswerAsync(Func<DateTime, Task<Answer>> ask, TimeSpan patience)
    {
        try
        {
            return await ask(DateTime.UtcNow + patience);
        }
        catch (RpcException failure)
        {
            return new Answer(IsRefusal(failure) ? new Outcome.Refused() : new Outcome.Unknown(), null);
        }
    }

    // Only errors that guarantee no effect, or requests that were never sent. Unavailable and DeadlineExceeded
    // guarantee nothing.
    private static bool IsRefusal(RpcException failure) =>
        failure.StatusCode is StatusCode.InvalidArgument or StatusCode.FailedPrecondition
            or StatusCode.ResourceExhausted or StatusCode.OutOfRange or StatusCode.Unimplemented
        || failure.Status.DebugException is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError }
        || failure.Status.Detail.StartsWith("Error connecting to subchannel", StringComparison.Ordinal);
}

/// <param name="Outcome">The known outcome.</param>
/// <param name="Revision">The revision of the change, or null if none is confirmed.</param>
internal sealed record Answer(Outcome Outcome, long? Revision);
