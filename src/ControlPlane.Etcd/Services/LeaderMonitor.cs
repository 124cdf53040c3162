using ControlPlane.Etcd.Errors;
using ControlPlane.Replica;
using Grpc.Core;

namespace ControlPlane.Etcd.Services;

/// <summary>
/// Closes streams that require a leader (metadata <c>hasleader: true</c>) after there has been none for a while, so
/// that their clients fail over.
/// </summary>
internal sealed class LeaderMonitor
{
    // An election takes up to a second. Disconnecting clients on every election would make it more disruptive.
    private static readonly TimeSpan NoLeaderTimeout = TimeSpan.FromSeconds(3);

    private readonly IReplicatedStore _store;
    private readonly TimeProvider _time;
    private volatile CancellationTokenSource _absence = new();

    public LeaderMonitor(IReplicatedStore store, TaskSupervisor tasks, TimeProvider time)
    {
        _store = store;
        _time = time;
        tasks.RunCritical("etcd-leader-monitor", MonitorAsync);
    }

    /// <summary>
    /// Returns a source that is canceled with the call, with <paramref name="stopping"/>, or when a required leader is
    /// lost.
    /// </summary>
    /// <exception cref="RpcException">The client requires a leader and there is none.</exception>
    public CancellationTokenSource LinkTo(ServerCallContext call, CancellationToken stopping)
    {
        ThrowIfAbsent(call);
        return CancellationTokenSource.CreateLinkedTokenSource(
            call.CancellationToken, stopping, RequiresLeader(call) ? _absence.Token : CancellationToken.None);
    }

    /// <exception cref="RpcException">The client requires a leader and there has been none for a while.</exception>
    public void ThrowIfAbsent(ServerCallContext call)
    {
        if (_absence.IsCancellationRequested && RequiresLeader(call)) throw EtcdErrors.Of(EtcdErrors.NoLeader);
    }

    private static bool RequiresLeader(ServerCallContext call) => call.RequestHeaders.GetValue("hasleader") == "true";

    private async Task MonitorAsync(CancellationToken stopping)
    {
        var leadership = _store.Leadership;
        while (true)
        {
            if (leadership.Leader is null && !await TryWaitForLeaderAsync(stopping))
            {
                await _absence.CancelAsync();
                await WaitForLeaderAsync(stopping);
                _absence = new CancellationTokenSource();
            }

            leadership = await _store.WaitForLeadershipChangeAsync(leadership, stopping);
        }
    }

    private async Task<bool> TryWaitForLeaderAsync(CancellationToken stopping)
    {
        try
        {
            await WaitForLeaderAsync(stopping).WaitAsync(NoLeaderTimeout, _time, stopping);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    private async Task WaitForLeaderAsync(CancellationToken stopping)
    {
        for (var leadership = _store.Leadership; leadership.Leader is null;)
        {
            leadership = await _store.WaitForLeadershipChangeAsync(leadership, stopping);
        }
    }
}
