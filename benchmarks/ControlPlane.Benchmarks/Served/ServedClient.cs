using ControlPlane.Etcd.Protocol;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace ControlPlane.Benchmarks.Served;

/// <summary>
/// A regular gRPC client for one member, with several connections. Used for occasional calls and for watches.
/// </summary>
internal sealed class ServedClient : IDisposable
{
    // Watches are spread over these connections.
    private const int ConnectionCount = 8;

    // Only count the bytes of a 200,000-key list. Parsing it would measure the client instead.
    private static readonly Method<RangeRequest, ResponseSize> RangeSize = new(
        MethodType.Unary, "etcdserverpb.KV", "Range",
        Marshallers.Create(static (RangeRequest request) => request.ToByteArray(),
            static bytes => RangeRequest.Parser.ParseFrom(bytes)),
        Marshallers.Create<ResponseSize>(static (_, context) => context.Complete([]),
            static context => new ResponseSize(context.PayloadAsReadOnlySequence().Length)));

    private readonly GrpcChannel[] _channels;
    private readonly KV.KVClient[] _keys;

    public ServedClient(string url)
    {
        _channels =
            [.. Enumerable.Range(0, ConnectionCount).Select(_ => GrpcChannel.ForAddress(url, new GrpcChannelOptions
        {
            HttpHandler = new SocketsHttpHandler { EnableMultipleHttp2Connections = true },
            DisposeHttpClient = true,
            MaxReceiveMessageSize = null,
            InitialReconnectBackoff = TimeSpan.FromMilliseconds(20),
            MaxReconnectBackoff = TimeSpan.FromMilliseconds(50),
        }))];
        _keys = [.. _channels.Select(channel => new KV.KVClient(channel))];
        Maintenance = new Maintenance.MaintenanceClient(_channels[0]);
    }

    public KV.KVClient Keys => _keys[0];

    public Maintenance.MaintenanceClient Maintenance { get; }

    public static RangeRequest KeyOf(string key) => new() { Key = ByteString.CopyFromUtf8(key) };

    public KV.KVClient KeysOf(int client) => _keys[client % ConnectionCount];

    public Watch.WatchClient WatchesOf(int client) => new(_channels[client % ConnectionCount]);

    /// <summary>Lists all keys with <paramref name="prefix"/> and returns the response size in bytes.</summary>
    public async Task<long> ListAsync(string prefix)
    {
        var end = prefix[..^1] + (char)(prefix[^1] + 1);
        using var call = _channels[0]
            .CreateCallInvoker().AsyncUnaryCall(RangeSize, null, new CallOptions(), new RangeRequest
            {
                Key = ByteString.CopyFromUtf8(prefix),
                RangeEnd = ByteString.CopyFromUtf8(end),
            });
        return (await call).Bytes;
    }

    public void Dispose()
    {
        foreach (var channel in _channels) channel.Dispose();
    }

    private sealed record ResponseSize(long Bytes);
}
