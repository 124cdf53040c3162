using System.Net;
using ControlPlane.Etcd.Hosting;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace ControlPlane.Tests.Etcd;

/// <summary>An etcd endpoint on an in-memory store, with its clients.</summary>
internal sealed class TestEndpoint : IAsyncDisposable
{
    private readonly EtcdHost _host;
    private readonly GrpcChannel _channel;

    private TestEndpoint(LocalStore store, EtcdHost host)
    {
        Store = store;
        _host = host;
        _channel = GrpcChannel.ForAddress(host.Url, new GrpcChannelOptions { MaxReceiveMessageSize = null });
        Keys = new KV.KVClient(_channel);
        Watches = new ControlPlane.Etcd.Protocol.Watch.WatchClient(_channel);
        Leases = new Lease.LeaseClient(_channel);
        Cluster = new Cluster.ClusterClient(_channel);
        Maintenance = new Maintenance.MaintenanceClient(_channel);
        Auth = new Auth.AuthClient(_channel);
    }

    public LocalStore Store { get; }

    public Uri Url => _host.Url;

    public KV.KVClient Keys { get; }

    public ControlPlane.Etcd.Protocol.Watch.WatchClient Watches { get; }

    public Lease.LeaseClient Leases { get; }

    public Cluster.ClusterClient Cluster { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    public Auth.AuthClient Auth { get; }

    public static async Task<TestEndpoint> StartAsync(
        Func<EtcdHostOptions, EtcdHostOptions>? with = null, StoreState? state = null)
    {
        var store = new LocalStore(state ?? new StoreState());
        var options = new EtcdHostOptions { Listen = new IPEndPoint(IPAddress.Loopback, 0) };
        return new TestEndpoint(
            store, await EtcdHost.StartAsync(with?.Invoke(options) ?? options, store, null, CancellationToken.None));
    }

    public async ValueTask DisposeAsync()
    {
        _channel.Dispose();
        await _host.DisposeAsync();
    }

    public async Task<long> PutAsync(string key, string value, long lease = 0) =>
        (await Keys.PutAsync(new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease })).Header.Revision;

    /// <summary>Writes directly to the store, which is faster for bulk data.</summary>
    public Task PutDirectAsync(string key, string value) =>
        Store.ProposeAsync(
            new Transaction([], [new Operation.Put(Bytes(key).Memory, Bytes(value).Memory, LeaseId.None)], []),
            CancellationToken.None);

    public async Task<long> DeleteAsync(string key) =>
        (await Keys.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes(key) })).Header.Revision;

    /// <summary>Returns a request for all keys from <paramref name="key"/> on.</summary>
    public static RangeRequest From(string key) => new() { Key = Bytes(key), RangeEnd = ByteString.CopyFrom(0) };

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>Formats records on one line: <c>a=1 b=2</c>.</summary>
    public static string Line(IEnumerable<KeyValue> records) =>
        string.Join(' ', records.Select(record => $"{record.Key.ToStringUtf8()}={record.Value.ToStringUtf8()}"));

    /// <summary>Asserts an error with this code and exactly this message, since etcd clients match on both.</summary>
    public static async Task RejectedAsync(StatusCode code, string text, Func<Task> call)
    {
        var rejected = await Assert.ThrowsAsync<RpcException>(call);
        Assert.Equal((code, text), (rejected.StatusCode, rejected.Status.Detail));
    }
}
