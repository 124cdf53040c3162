using System.Threading.Channels;
using ControlPlane.Etcd.Leases;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Grpc.Core;
using static ControlPlane.Tests.Etcd.Face;

namespace ControlPlane.Tests.Etcd.Leases;

/// <summary>Tests one keep-alive stream, with writes that the test completes explicitly.</summary>
public sealed class RenewalStreamTests : IDisposable
{
    private readonly Channel<LeaseKeepAliveRequest> _requests = Channel.CreateUnbounded<LeaseKeepAliveRequest>();
    private readonly Channel<long> _answers = Channel.CreateUnbounded<long>();
    private readonly Channel<Renewal> _renewals = Channel.CreateUnbounded<Renewal>();
    private readonly CancellationTokenSource _ending = new(Deadline);

    public void Dispose() => _ending.Dispose();

    [Fact]
    public async Task Renewals_of_one_stream_are_under_way_together_and_answered_in_order()
    {
        var running = RunAsync();
        Ask(1, 2, 3);
        var renewals = new[] { await NextAsync(), await NextAsync(), await NextAsync() };

        foreach (var renewal in renewals.Reverse()) renewal.End();
        _requests.Writer.Complete();
        await running;

        Assert.Equal([1, 2, 3], await AnswersAsync());
    }

    [Fact]
    public async Task A_client_that_asks_for_more_than_the_bound_is_read_on_when_a_renewal_ends()
    {
        var running = RunAsync();
        Ask([.. Enumerable.Range(1, RenewalStream.OpenMax + 1).Select(id => (long)id)]);
        var open = new Queue<Renewal>();
        while (open.Count < RenewalStream.OpenMax) open.Enqueue(await NextAsync());
        Assert.False(_renewals.Reader.TryRead(out _));

        open.Dequeue().End();
        (await NextAsync()).End();
        foreach (var renewal in open) renewal.End();
        _requests.Writer.Complete();
        await running;

        Assert.Equal(RenewalStream.OpenMax + 1, (await AnswersAsync()).Count);
    }

    [Fact]
    public async Task The_client_hears_why_a_renewal_failed()
    {
        var running = RunAsync();
        Ask(1, 2);
        (await NextAsync()).Answer.SetException(new RpcException(new Status(StatusCode.Unavailable, "no leader")));

        Assert.Equal("no leader", (await Assert.ThrowsAsync<RpcException>(() => running)).Status.Detail);
    }

    private Task RunAsync() =>
        RenewalStream.RunAsync(new Requests(_requests.Reader), new Answers(_answers.Writer), lease =>
    {
        var renewal = new Renewal(
            lease,
            new TaskCompletionSource<LeaseKeepAliveResponse>(TaskCreationOptions.RunContinuationsAsynchronously));
        Assert.True(_renewals.Writer.TryWrite(renewal));
        return renewal.Answer.Task;
    }, _ending);

    private void Ask(params long[] leases)
    {
        foreach (var lease in leases) Assert.True(_requests.Writer.TryWrite(new LeaseKeepAliveRequest { ID = lease }));
    }

    private ValueTask<Renewal> NextAsync() => _renewals.Reader.ReadAsync(_ending.Token);

    private async Task<List<long>> AnswersAsync()
    {
        _answers.Writer.Complete();
        return await _answers.Reader.ReadAllAsync(_ending.Token).ToListAsync(_ending.Token);
    }

    private sealed record Renewal(LeaseId Lease, TaskCompletionSource<LeaseKeepAliveResponse> Answer)
    {
        public void End() => Answer.SetResult(new LeaseKeepAliveResponse { ID = Lease.Value });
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

    private sealed class Answers(ChannelWriter<long> answers) : IServerStreamWriter<LeaseKeepAliveResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public async Task WriteAsync(LeaseKeepAliveResponse message) => await answers.WriteAsync(message.ID);
    }
}
