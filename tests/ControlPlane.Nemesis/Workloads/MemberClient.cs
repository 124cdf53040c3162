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

    public Task<CallResult> WriteAsync(string key, string? value, TimeSpan timeout) => ClassifyAsync(async deadline =>
    {
        if (value is null)
        {
            var deleted = await _keys.DeleteRangeAsync(
                new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) }, deadline: deadline);
            return new CallResult(new Outcome.Done(), deleted.Deleted > 0 ? deleted.Header.Revision : null);
        }

        var put = await _keys.PutAsync(PutOf(key, value), deadline: deadline);
        return new CallResult(new Outcome.Done(), put.Header.Revision);
    }, timeout);

    public Task<CallResult> CompareAndSetAsync(
        string key, string? expected, string value, TimeSpan timeout) => ClassifyAsync(async deadline =>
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
        var response = await _keys.TxnAsync(request, deadline: deadline);
        return response.Succeeded
            ? new CallResult(new Outcome.Done(), response.Header.Revision)
            : new CallResult(
                new Outcome.Found(
                    response.Responses[0].ResponseRange.Kvs.FirstOrDefault()?.Value.ToStringUtf8()), null);
    }, timeout);

    public Task<CallResult> ReadAsync(string key, TimeSpan timeout) => ClassifyAsync(async deadline =>
    {
        var range = await _keys.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8(key) }, deadline: deadline);
        return new CallResult(new Outcome.Found(range.Kvs.FirstOrDefault()?.Value.ToStringUtf8()), null);
    }, timeout);

    /// <summary>Reads a list, which is a key range whose elements are ordered by revision.</summary>
    public Task<CallResult> ListAsync(string prefix, TimeSpan timeout) => ClassifyAsync(async deadline =>
    {
        var range = await RangeAsync(prefix, deadline);
        return new CallResult(new Outcome.Listed(
            [.. range.Kvs.OrderBy(pair => pair.ModRevision).Select(pair => pair.Value.ToStringUtf8())]), null);
    }, timeout);

    /// <summary>Writes one value to all keys in one revision.</summary>
    /// <returns>The confirmed changes: all of them, or none if there was no response.</returns>
    public Task<IReadOnlyList<KeyChange>> PutAllAsync(
        IReadOnlyList<string> keys, string value, TimeSpan timeout) => ChangesAsync(async deadline =>
    {
        var request = new TxnRequest();
        request.Success.AddRange(keys.Select(key => new RequestOp { RequestPut = PutOf(key, value) }));
        var revision = (await _keys.TxnAsync(request, deadline: deadline)).Header.Revision;
        return [.. keys.Select(key => new KeyChange(revision, key, value))];
    }, timeout);

    /// <summary>Deletes all keys with <paramref name="prefix"/> in one revision.</summary>
    /// <returns>See <see cref="PutAllAsync"/>.</returns>
    public Task<IReadOnlyList<KeyChange>> DeleteAllAsync(
        string prefix, TimeSpan timeout) => ChangesAsync(async deadline =>
    {
        var deleted = await _keys.DeleteRangeAsync(new DeleteRangeRequest
        {
            Key = ByteString.CopyFromUtf8(prefix),
            RangeEnd = EndOf(prefix),
            PrevKv = true
        }, deadline: deadline);
        return [.. deleted.PrevKvs.Select(
            pair => new KeyChange(deleted.Header.Revision, pair.Key.ToStringUtf8(), null))];
    }, timeout);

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

    public async Task CompactAsync(long revision, TimeSpan timeout) =>
        await _keys.CompactAsync(new CompactionRequest { Revision = revision }, deadline: DateTime.UtcNow + timeout);

    /// <summary>Returns the member's status, or null if it does not respond.</summary>
    public async Task<StatusResponse?> StatusAsync(TimeSpan timeout)
    {
        try
        {
            return await Maintenance.StatusAsync(new StatusRequest(), deadline: DateTime.UtcNow + timeout);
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
        Func<DateTime, Task<IReadOnlyList<KeyChange>>> call, TimeSpan timeout)
    {
        try
        {
            return await call(DateTime.UtcNow + timeout);
        }
        catch (RpcException)
        {
            return [];
        }
    }

    private static async Task<CallResult> ClassifyAsync(Func<DateTime, Task<CallResult>> call, TimeSpan timeout)
    {
        try
        {
            return await call(DateTime.UtcNow + timeout);
        }
        catch (RpcException failure)
        {
            return new CallResult(IsRejection(failure) ? new Outcome.Rejected() : new Outcome.Unknown(), null);
        }
    }

    // Only errors that guarantee no effect, or requests that were never sent. Unavailable and DeadlineExceeded
    // guarantee nothing.
    private static bool IsRejection(RpcException failure) =>
        failure.StatusCode is StatusCode.InvalidArgument or StatusCode.FailedPrecondition
            or StatusCode.ResourceExhausted or StatusCode.OutOfRange or StatusCode.Unimplemented
        || failure.Status.DebugException is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError }
        || failure.Status.Detail.StartsWith("Error connecting to subchannel", StringComparison.Ordinal);
}

/// <param name="Outcome">The known outcome.</param>
/// <param name="Revision">The revision of the change, or null if none is confirmed.</param>
internal sealed record CallResult(Outcome Outcome, long? Revision);
