using System.Runtime.CompilerServices;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Replica;
using Microsoft.AspNetCore.SignalR;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// The SignalR hub at <c>/hubs/watch</c>. <c>Watch</c> streams object changes, <c>Logs</c> streams the logs of a
/// workload's pods, <c>Scheduling</c> streams scheduling decisions, and <c>Problems</c> what needs attention.
/// </summary>
internal sealed class LiveHub(LiveContext context) : Hub
{
    public const string Path = "/hubs/watch";

    private const string Stopped = "ServiceUnavailable: this server is stopping; watch again, on any server";

    // The number of streams that one log counts as, because it follows several containers.
    private const int LogsWeight = 8;

    private Caller Caller => Context.GetHttpContext() is { } http ? http.Caller() : Caller.Anonymous;

    public IAsyncEnumerable<LiveEvent> Watch(
        HubArgument<LiveRequest>? request, CancellationToken cancellationToken) => SendAsync(
        weight: 1,
        (guard, ending) => new LiveWatch(context, guard).Follow(request?.Bind(), Caller, ending),
        cancellationToken);

    public IAsyncEnumerable<LiveLogLine> Logs(
        HubArgument<LiveLogRequest>? request, CancellationToken cancellationToken) => SendAsync(
        LogsWeight,
        (guard, ending) => new LiveLogs(context, guard).FollowAsync(request?.Bind() ?? new(), Caller, ending),
        cancellationToken);

    public IAsyncEnumerable<SchedulingEvent> Scheduling(
        HubArgument<SchedulingRequest>? request, CancellationToken cancellationToken) => SendAsync(
        weight: 1,
        (guard, ending) => new LiveScheduling(context, guard).Follow(request?.Bind(), Caller, ending),
        cancellationToken);

    public IAsyncEnumerable<ProblemReport> Problems(
        HubArgument<ProblemRequest>? request, CancellationToken cancellationToken) => SendAsync(
        weight: 1,
        (guard, ending) => new LiveProblems(context, guard).FollowAsync(request?.Bind() ?? new(), Caller, ending),
        cancellationToken);

    private IDisposable? AcquireSlot(int weight)
    {
        try
        {
            var address = Context.GetHttpContext()?.Connection.RemoteIpAddress;
            return context.Pipeline.Streams.Acquire(Caller, address, weight);
        }
        catch (ApiException rejection)
        {
            throw new HubException($"{rejection.Status.Reason}: {rejection.Message}", rejection);
        }
    }

    private async IAsyncEnumerable<T> SendAsync<T>(
        int weight,
        Func<AccessGuard, CancellationToken, IAsyncEnumerable<T>> open,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken, Context.ConnectionAborted, context.Stopping);
        using var guard = context.NewGuard(Context.GetHttpContext(), ending.Cancel);
        using var slot = AcquireSlot(weight);
        IAsyncEnumerator<T>? events = null;
        try
        {
            while (await HasNextAsync()) yield return events!.Current;
        }
        finally
        {
            if (events is not null) await events.DisposeAsync();
        }

        // SignalR sends only the message of a HubException to the client.
        async ValueTask<bool> HasNextAsync()
        {
            try
            {
                events ??= open(guard, ending.Token).GetAsyncEnumerator(ending.Token);
                var hasNext = await events.MoveNextAsync();
                if (guard.Denial is { } denial) throw denial;
                if (!hasNext && context.Stopping.IsCancellationRequested) throw new HubException(Stopped);
                return hasNext;
            }
            catch (OperationCanceledException) when (guard.Denial is { } denial)
            {
                throw new HubException($"{denial.Status.Reason}: {denial.Message}", denial);
            }
            catch (OperationCanceledException) when (context.Stopping.IsCancellationRequested)
            {
                throw new HubException(Stopped);
            }
            catch (ApiException exception)
            {
                var remedy = exception.Status.Code == 410 ? "; watch again without resourceVersion" : "";
                throw new HubException($"{exception.Status.Reason}: {exception.Message}{remedy}", exception);
            }
            catch (StoreUnavailableException exception)
            {
                throw new HubException($"ServiceUnavailable: {exception.Message}", exception);
            }
        }
    }
}
