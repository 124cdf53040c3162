using System.Net;
using System.Threading.Channels;
using ControlPlane.Etcd.Client;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Tests.Etcd.Client;

/// <summary>
/// A fake etcd server over real HTTP. Implements the subset of the API that the client uses, and injects faults that
/// are rare in a real etcd.
/// </summary>
internal sealed class FakeEtcd : IAsyncDisposable
{
    private readonly WebApplication _app;
    private readonly ServerState _state;

    private FakeEtcd(WebApplication app, ServerState state)
    {
        _app = app;
        _state = state;
    }

    public Uri Url => new(_app.Urls.First());

    public StoreView View => _state.Store.Latest;

    /// <summary>The number of writes received.</summary>
    public int WriteCount => _state.WriteCount;

    public static async Task<FakeEtcd> StartAsync(string version = "3.5.9")
    {
        var state = new ServerState(version);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(
            kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2));
        builder.Services.AddGrpc();
        builder.Services.AddSingleton(state);
        var app = builder.Build();
        app.MapGrpcService<Keys>();
        app.MapGrpcService<Watches>();
        app.MapGrpcService<Health>();
        await app.StartAsync();
        return new FakeEtcd(app, state);
    }

    /// <summary>Writes a key outside the prefix, as another etcd user would.</summary>
    public Task WriteElsewhereAsync() => _state.PutAsync("elsewhere"u8.ToArray(), "x"u8.ToArray());

    /// <summary>Writes a store key, as another server with the same prefix would.</summary>
    public Task WriteAsync(string key, string value) => _state.PutAsync(
        new KeyLayout("/controlplane/").ToEtcdKey(System.Text.Encoding.UTF8.GetBytes(key)).ToByteArray(),
        System.Text.Encoding.UTF8.GetBytes(value));

    public Task CompactAsync(Revision floor) => _state.Store.ProposeAsync(new Compact(floor), CancellationToken.None);

    /// <summary>Closes all watches, and rejects new ones until <see cref="AllowWatches"/>.</summary>
    public void CutWatches() => _state.CutWatches();

    public void AllowWatches() => _state.AllowWatches();

    /// <summary>Discards all data, as a restore of an empty snapshot that keeps the cluster ID does.</summary>
    public void Restore() => _state.Store = new LocalStore();

    /// <summary>Drops the next event from every watch.</summary>
    public void LoseNextEvent() => _state.LosesNextEvent = true;

    /// <summary>Fails the next write with this status, with or without executing it.</summary>
    public void FailNextWrite(Status status, bool isExecuted) => _state.NextFailure = (status, isExecuted);

    public async ValueTask DisposeAsync()
    {
        _state.CutWatches();
        await _app.StopAsync(new CancellationToken(canceled: true));
        await _app.DisposeAsync();
    }

    private sealed class ServerState(string version)
    {
        private readonly Lock _gate = new();
        private CancellationTokenSource _cut = new();

        public LocalStore Store { get; set; } = new();

        public string Version => version;

        public int WriteCount;

        public volatile bool LosesNextEvent;

        public (Status Status, bool IsCarriedOut)? NextFailure { get; set; }

        public bool AcceptsWatches { get; private set; } = true;

        public CancellationToken Cut
        {
            get
            {
                lock (_gate) return _cut.Token;
            }
        }

        public void CutWatches()
        {
            lock (_gate)
            {
                AcceptsWatches = false;
                _cut.Cancel();
                _cut = new CancellationTokenSource();
            }
        }

        public void AllowWatches() => AcceptsWatches = true;

        public ResponseHeader Header(Revision? revision = null) => new()
        {
            ClusterId = 1,
            MemberId = 1,
            Revision = (revision ?? Store.Latest.Revision).Value,
        };

        public Task PutAsync(byte[] key, byte[] value) => Store.ProposeAsync(
            new Transaction([], [new Operation.Put(key, value, LeaseId.None)], []), CancellationToken.None);

        /// <summary>Executes or fails a write, as configured by the test.</summary>
        public async Task<TransactionResult> WriteAsync(Transaction transaction)
        {
            Interlocked.Increment(ref WriteCount);
            var end = NextFailure;
            NextFailure = null;
            if (end is { IsCarriedOut: false } rejected) throw new RpcException(rejected.Status);
            var outcome = (ProposalOutcome.Committed)await Store.ProposeAsync(transaction, CancellationToken.None);
            if (end is { } failed) throw new RpcException(failed.Status);
            return (TransactionResult)outcome.Result;
        }

        public static KeyValue Message(Record record) => new()
        {
            Key = ByteString.CopyFrom(record.Key.Span),
            Value = ByteString.CopyFrom(record.Value.Span),
            CreateRevision = record.Created.Value,
            ModRevision = record.Modified.Value,
            Version = record.Version,
            Lease = record.Lease.Value,
        };
    }

    private sealed class Keys(ServerState state) : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            var latest = state.Store.Latest;
            var view = request.Revision == 0 ? latest : latest.At(new Revision(request.Revision))
                ?? throw new RpcException(new Status(StatusCode.OutOfRange, "required revision has been compacted"));
            var records = request.RangeEnd.IsEmpty ? view.Get(request.Key.Span) is { } one ? [one] : [] : view.Range(
                request.Key.Memory, request.RangeEnd.Memory).ToList();
            var response = new RangeResponse { Header = state.Header(latest.Revision), Count = records.Count };
            if (!request.CountOnly) response.Kvs.AddRange(records.Select(ServerState.Message));
            return Task.FromResult(response);
        }

        public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            var result = await state.WriteAsync(
                new Transaction([], [new Operation.Put(request.Key.Memory, request.Value.Memory, LeaseId.None)], []));
            return new PutResponse { Header = state.Header(result.Revision) };
        }

        /// <summary>Supports only puts without comparisons.</summary>
        public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            var puts = request.Success.Select(operation => operation.RequestPut).OfType<PutRequest>();
            var result = await state.WriteAsync(
                new Transaction(
                    [], [.. puts.Select(put => new Operation.Put(put.Key.Memory, put.Value.Memory, LeaseId.None))],
                    []));
            var response = new TxnResponse { Header = state.Header(result.Revision), Succeeded = true };
            response.Responses.AddRange(result.Operations.OfType<OperationResult.Put>().Select(put => new ResponseOp
            {
                ResponsePut = new PutResponse
                {
                    PrevKv = put.Previous is null ? null
                    : ServerState.Message(put.Previous)
                },
            }));
            return response;
        }
    }

    private sealed class Watches(ServerState state) : Watch.WatchBase
    {
        public override async Task Watch(
            IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses,
            ServerCallContext context)
        {
            if (!state.AcceptsWatches)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, "etcdserver: no leader"));
            }

            var cut = state.Cut;
            using var ending = CancellationTokenSource.CreateLinkedTokenSource(cut, context.CancellationToken);
            await requests.MoveNext(ending.Token);
            var create = requests.Current.CreateRequest;
            var asked = Channel.CreateUnbounded<bool>();
            var asking = Task.Run(async () =>
            {
                while (await requests.MoveNext(ending.Token)) asked.Writer.TryWrite(true);
            });
            await responses.WriteAsync(new WatchResponse { Header = state.Header(), Created = true }, ending.Token);
            var after = new Revision(create.StartRevision - 1);
            try
            {
                while (true)
                {
                    var view = state.Store.Latest;
                    if (view.ReadChanges(after, int.MaxValue) is not ChangesOutcome.Read read)
                    {
                        await responses.WriteAsync(
                            new WatchResponse
                            {
                                Header = state.Header(),
                                Canceled = true,
                                CompactRevision = view.Floor.Value,
                            },
                            ending.Token);
                        return;
                    }

                    after = read.Through;
                    var response = new WatchResponse { Header = state.Header(view.Revision) };
                    foreach (var change in read.Changes)
                    {
                        if (change.Key.Span.SequenceCompareTo(create.Key.Span) < 0
                            || change.Key.Span.SequenceCompareTo(create.RangeEnd.Span) >= 0)
                        {
                            continue;
                        }

                        if (state.LosesNextEvent)
                        {
                            state.LosesNextEvent = false;
                            continue;
                        }

                        response.Events.Add(new Event
                        {
                            Type = change.Current is null ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
                            Kv = change.Current is null
                                ? new KeyValue
                                {
                                    Key = ByteString.CopyFrom(change.Key.Span),
                                    ModRevision = change.Revision.Value,
                                }
                                : ServerState.Message(change.Current),
                        });
                    }

                    if (response.Events.Count > 0) await responses.WriteAsync(response, ending.Token);
                    if (asked.Reader.TryRead(out _))
                    {
                        await responses.WriteAsync(
                            new WatchResponse { Header = state.Header(after), WatchId = -1 }, ending.Token);
                    }

                    var next = state.Store.WaitForChangeAsync(after, ending.Token).AsTask();
                    await Task.WhenAny(next, asked.Reader.WaitToReadAsync(ending.Token).AsTask(), asking);
                    ending.Token.ThrowIfCancellationRequested();
                }
            }
            catch (OperationCanceledException) when (cut.IsCancellationRequested)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, "etcdserver: no leader"));
            }
        }
    }

    private sealed class Health(ServerState state) : Maintenance.MaintenanceBase
    {
        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
            Task.FromResult(new StatusResponse { Header = state.Header(), Version = state.Version });
    }
}
