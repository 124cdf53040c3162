using System.Threading.Channels;
using ControlPlane.Etcd.Leases;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Harness;
using ControlPlane.Store;
using Grpc.Core;

namespace ControlPlane.Tests.Etcd.Leases;

/// <summary>Tests one keep-alive stream, with writes that the test completes explicitly.</summary>
public sealed class RenewalStreamTests : IDisposable
{
    private readonly Channel<LeaseKeepAliveRequest> _requests = Channel.CreateUnbounded<LeaseKeepAliveRequest>();
    private readonly Channel<long> _responses = Channel.CreateUnbounded<long>();
    private readonly Channel<Renewal> _renewals = Channel.CreateUnbounded<Renewal>();
    private readonly CancellationTokenSource _ending = TestTimeout.CreateSource();

    public void Dispose() => _ending.Dispose();

    [Fact]
    public async Task Renewals_of_one_stream_run_concurrently_and_respond_in_order()
    {
        var running = RunAsync();
        Send(1, 2, 3);
        var renewals = new[] { await NextAsync(), await NextAsync(), await NextAsync() };

        foreach (var renewal in renewals.Reverse()) renewal.Complete();
        _requests.Writer.Complete();
        await running;

        Assert.Equal([1, 2, 3], await ResponsesAsync());
    }

    [Fact]
    public async Task Reading_pauses_at_the_in_flight_limit_until_a_renewal_completes()
    {
        var running = RunAsync();
        Send([.. Enumerable.Range(1, RenewalStream.InFlightMax + 1).Select(id => (long)id)]);
        var open = new Queue<Renewal>();
        while (open.Count < RenewalStream.InFlightMax) open.Enqueue(await NextAsync());
        Assert.False(_renewals.Reader.TryRead(out _));

        open.Dequeue().Complete();
        (await NextAsync()).Complete();
        foreach (var renewal in open) renewal.Complete();
        _requests.Writer.Complete();
        await running;

        Assert.Equal(RenewalStream.InFlightMax + 1, (await ResponsesAsync()).Count);
    }

    [Fact]
    public async Task A_failed_renewal_is_reported_to_the_client()
    {
        var running = RunAsync();
        Send(1, 2);
        (await NextAsync()).Response.SetException(new RpcException(new Status(StatusCode.Unavailable, "no leader")));

        Assert.Equal("no leader", (await Assert.ThrowsAsync<RpcException>(() => running)).Status.Detail);
    }

    private Task RunAsync() =>
        RenewalStream.RunAsync(new Requests(_requests.Reader), new Responses(_responses.Writer), lease =>
    {
        var renewal = new Renewal(
            lease,
            new TaskCompletionSource<LeaseKeepAliveResponse>(TaskCreationOptions.RunContinuationsAsynchronously));
        Assert.True(_renewals.Writer.TryWrite(renewal));
        return renewal.Response.Task;
    }, _ending);

    private void Send(params long[] leases)
    {
        foreach (var lease in leases) Assert.True(_requests.Writer.TryWrite(new LeaseKeepAliveRequest { ID = lease }));
    }

    private ValueTask<Renewal> NextAsync() => _renewals.Reader.ReadAsync(_ending.Token);

    private async Task<List<long>> ResponsesAsync()
    {
        _responses.Writer.Complete();
        return await _responses.Reader.ReadAllAsync(_ending.Token).ToListAsync(_ending.Token);
    }

    private sealed record Renewal(LeaseId Lease, TaskCompletionSource<LeaseKeepAliveResponse> Response)
    {
        public void Complete() => Response.SetResult(new LeaseKeepAliveResponse { ID = Lease.Value });
    }

    private sealed class Requests(
        ChannelReader<LeaseKeepAliveRequest> requests) : IAsyncStreamReader<LeaseKeepAliveRequest>
    {
        public LeaseKeepAliveRequest Current { get; private set; } = null!;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await requests.WaitToReadAsync(cancellationToken)) return false;
            Current = await requests.ReadAsync(cancellationToken);
            return true;
        }
    }

    private sealed class Responses(ChannelWriter<long> responses) : IServerStreamWriter<LeaseKeepAliveResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public async Task WriteAsync(LeaseKeepAliveResponse message) => await responses.WriteAsync(message.ID);
    }
}
