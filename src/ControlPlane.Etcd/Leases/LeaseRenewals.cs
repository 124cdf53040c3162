using ControlPlane.Etcd.Stores;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Etcd.Leases;

/// <summary>
/// Batches the renewals that arrive while a command is in flight into the next command. Keep-alives from 10,000 clients
/// then cost only a few log entries per second.
/// </summary>
internal sealed class LeaseRenewals(ServedStore store)
{
    private readonly Lock _gate = new();
    private Round? _next;
    private Task _current = Task.CompletedTask;

    /// <summary>Renews a lease. Returns false if it does not exist.</summary>
    /// <exception cref="Grpc.Core.RpcException">The outcome is unknown.</exception>
    public async Task<bool> RenewAsync(LeaseId lease)
    {
        Round round;
        lock (_gate)
        {
            if (_next is null)
            {
                _next = new Round();
                _next.Completion = ExecuteAsync(_next, _current);
                _current = _next.Completion;
            }

            round = _next;
            round.Leases.Add(lease);
        }

        return !(await round.Completion).Contains(lease);
    }

    private async Task<IReadOnlySet<LeaseId>> ExecuteAsync(Round round, Task before)
    {
        // Leave the caller's lock first.
        await Task.Yield();
        await before.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate) _next = null;
        var result = await store.ProposeAsync<LeaseResult>(new RenewLeases([.. round.Leases]));
        return result.Unknown.ToHashSet();
    }

    private sealed class Round
    {
        public HashSet<LeaseId> Leases { get; } = [];

        public Task<IReadOnlySet<LeaseId>> Completion { get; set; } = null!;
    }
}
