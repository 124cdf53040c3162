using System.Collections.Immutable;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Grpc.Core;
using StoreLease = ControlPlane.Store.Leases.Lease;

namespace ControlPlane.Etcd.Client;

/// <summary>Executes commands on etcd and waits until the mirror reflects them.</summary>
internal sealed class EtcdCommands(
    EtcdEndpoints endpoints, KeyLayout layout, Mirror mirror, RevisionWaiter revisionWaiter, LeaseClock leases,
    EtcdStoreOptions options)
{
    // Large enough to amortize etcd's fsync, and small enough that one batch does not starve other calls.
    private const int BatchCallsMax = 64;

    /// <param name="term">If set, transactions run only while the leader key has this create revision.</param>
    public async Task<ProposalOutcome> ProposeAsync(Command command, long? term = null) => command switch
    {
        Transaction transaction => await ProposeAsync(transaction, term),
        Batch batch => await ProposeAsync(batch, term),
        GrantLease grant => await GrantAsync(grant),
        RenewLeases renew => await RenewAsync(renew),
        RevokeLease revoke => await RevokeAsync(revoke),
        Compact compact => await CompactAsync(compact),
        _ => new ProposalOutcome.Rejected(
            $"etcd handles this itself: {command.GetType().Name} applies only to the embedded store"),
    };

    private async Task<ProposalOutcome> ProposeAsync(Transaction transaction, long? term)
    {
        if (TransactionRules.Validate(transaction) is { } malformed) return new ProposalOutcome.Committed(malformed);
        if (TransactionMessage.IsTooLenient(transaction))
        {
            return new ProposalOutcome.Rejected(
                $"more than {TransactionMessage.LenientMax} comparisons of values that hold for a missing key; " +
                "compare versions as well, or split the transaction");
        }

        var message = new TransactionMessage(layout, transaction);
        var request = term is { } created ? Fence(message.Request, created) : message.Request;
        return await CallAsync(
            async connection => await connection.Keys.TxnAsync(request, deadline: Deadline()),
            async response =>
            {
                if (term is not null)
                {
                    if (!response.Succeeded) return new ProposalOutcome.Fenced();
                    response.Responses[0].ResponseTxn.Header = response.Header;
                    response = response.Responses[0].ResponseTxn;
                }

                var result = message.Result(response);
                if (HasChanged(result.Operations)) revisionWaiter.Expect(result.Revision);
                return await CommitWhenMirroredAsync(result, result.Revision);
            });
    }

    private TxnRequest Fence(TxnRequest request, long term) => new()
    {
        Compare =
        {
            new Protocol.Compare
            {
                Key = layout.Leader,
                Target = Protocol.Compare.Types.CompareTarget.Create,
                Result = Protocol.Compare.Types.CompareResult.Equal,
                CreateRevision = term,
            },
        },
        Success = { new RequestOp { RequestTxn = request } },
    };

    /// <summary>Runs transactions on disjoint keys concurrently, and the others in order.</summary>
    private async Task<ProposalOutcome> ProposeAsync(Batch batch, long? term)
    {
        var outcomes = new ProposalOutcome[batch.Transactions.Length];
        foreach (var group in BatchPartitioner.Of(batch.Transactions))
        {
            var indexes = Enumerable.Range(group.Start.Value, group.End.Value - group.Start.Value);
            foreach (var part in indexes.Chunk(BatchCallsMax))
            {
                await Task.WhenAll(
                    part.Select(async index => outcomes[index] = await ProposeAsync(batch.Transactions[index], term)));
            }
        }

        return Combine(outcomes);
    }

    // Each transaction has its own outcome in etcd. A combined outcome is valid only if all share it or all are
    // definite.
    private static ProposalOutcome Combine(ProposalOutcome[] outcomes)
    {
        if (outcomes.FirstOrDefault(outcome => outcome is ProposalOutcome.Unknown) is { } unknown) return unknown;
        var skippedCount = outcomes.Count(outcome => outcome is ProposalOutcome.NotLeader or ProposalOutcome.Fenced);
        if (outcomes.Length > 0 && skippedCount == outcomes.Length) return outcomes[0];
        if (skippedCount > 0)
        {
            return new ProposalOutcome.Unknown(
                "etcd or the leadership was lost in the middle of a batch; it was partially applied");
        }

        return new ProposalOutcome.Committed(new BatchResult([.. outcomes.Select(outcome => outcome switch
        {
            ProposalOutcome.Committed committed => committed.Result,
            ProposalOutcome.Rejected rejected => new RejectedResult(rejected.Reason),
            _ => throw new InvariantViolationException($"no such outcome: {outcome}"),
        })]));
    }

    private async Task<ProposalOutcome> GrantAsync(GrantLease grant)
    {
        if (grant.Lease == LeaseId.None) return Rejected("a lease id must not be 0");
        if (grant.TimeToLiveSeconds <= 0)
        {
            return Rejected($"the lease TTL must be at least 1 second, not {grant.TimeToLiveSeconds}");
        }

        if (grant.TimeToLiveSeconds > StoreLease.TimeToLiveSecondsMax)
        {
            return Rejected(
                $"the lease TTL must be at most {StoreLease.TimeToLiveSecondsMax} seconds, "
                + $"not {grant.TimeToLiveSeconds}");
        }

        return await CallAsync(
            async connection =>
            {
                try
                {
                    return await connection.Leases.LeaseGrantAsync(
                        new LeaseGrantRequest { ID = grant.Lease.Value, TTL = grant.TimeToLiveSeconds },
                        deadline: Deadline());
                }
                catch (RpcException exists) when (exists.StatusCode == StatusCode.FailedPrecondition
                    && exists.Status.Detail.Contains("already exists"))
                {
                    return null;
                }
            },
            granted =>
            {
                if (granted is null) return Committed(new LeaseResult([grant.Lease], mirror.Revision));
                // etcd may have raised the TTL to its minimum.
                mirror.RecordLease(grant.Lease, granted.TTL);
                leases.Renewed(grant.Lease, TimeSpan.FromSeconds(granted.TTL));
                return Committed(new LeaseResult([], new Revision(granted.Header.Revision)));
            });
    }

    private Task<ProposalOutcome> RenewAsync(RenewLeases renew) => CallAsync(
        async connection =>
        {
            var unknown = ImmutableArray.CreateBuilder<LeaseId>();
            var revision = mirror.Revision;
            using var call = connection.Leases.LeaseKeepAlive(EtcdConnection.RequireLeader(), deadline: Deadline());
            foreach (var lease in renew.Leases)
            {
                await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease.Value });
                if (!await call.ResponseStream.MoveNext())
                {
                    throw new RpcException(new Status(StatusCode.Unavailable, "etcd closed the keep-alive stream"));
                }

                var response = call.ResponseStream.Current;
                revision = new Revision(response.Header.Revision);
                if (response.TTL <= 0)
                {
                    unknown.Add(lease);
                    continue;
                }

                mirror.RecordLease(lease, response.TTL);
                leases.Renewed(lease, TimeSpan.FromSeconds(response.TTL));
            }

            await call.RequestStream.CompleteAsync();
            return new LeaseResult(unknown.DrainToImmutable(), revision);
        },
        Committed);

    private Task<ProposalOutcome> RevokeAsync(RevokeLease revoke) => CallAsync(
        async connection =>
        {
            try
            {
                return await connection.Leases.LeaseRevokeAsync(
                    new LeaseRevokeRequest { ID = revoke.Lease.Value }, deadline: Deadline());
            }
            catch (RpcException missing) when (missing.StatusCode == StatusCode.NotFound)
            {
                return null;
            }
        },
        async revoked =>
        {
            if (revoked is null) return new ProposalOutcome.Committed(new LeaseResult([revoke.Lease], mirror.Revision));
            var revision = new Revision(revoked.Header.Revision);
            var shown = await CommitWhenMirroredAsync(new LeaseResult([], revision), revision);
            if (mirror.TryRemoveLease(revoke.Lease)) leases.Remove(revoke.Lease);
            return shown;
        });

    private Task<ProposalOutcome> CompactAsync(Compact compact) => CallAsync(
        async connection =>
        {
            // Revision 0 does not exist in etcd, so there is nothing to compact.
            if (compact.Floor <= Revision.Zero) return false;
            try
            {
                await connection.Keys.CompactAsync(
                    new CompactionRequest { Revision = compact.Floor.Value }, deadline: Deadline());
                return true;
            }
            catch (RpcException compacted) when (compacted.StatusCode == StatusCode.OutOfRange
                && compacted.Status.Detail.Contains("has been compacted"))
            {
                return false;
            }
        },
        async hasMoved =>
        {
            if (hasMoved && await WaitForMirrorAsync(compact.Floor) is { } unknown) return unknown;
            return new ProposalOutcome.Committed(new CompactResult(mirror.RecordCompaction(compact.Floor), hasMoved));
        });

    private async Task<ProposalOutcome> CallAsync<T>(
        Func<EtcdConnection, Task<T>> call, Func<T, Task<ProposalOutcome>> handle)
    {
        var connection = endpoints.Current;
        T response;
        try
        {
            response = await call(connection);
        }
        catch (RpcException failed)
        {
            if (CallFailure.ShouldFailOver(failed)) endpoints.FailOver(connection);
            return CallFailure.Of(failed) switch
            {
                CallFailure.NotExecuted => new ProposalOutcome.NotLeader(null),
                CallFailure.Rejected { Rejection: { } rejection } rejected =>
                    new ProposalOutcome.Committed(new RejectedResult(rejected.Reason) { Rejection = rejection }),
                CallFailure.Rejected rejected => new ProposalOutcome.Rejected(rejected.Reason),
                var unknown => new ProposalOutcome.Unknown(unknown.Reason),
            };
        }
        catch (ObjectDisposedException)
        {
            return new ProposalOutcome.NotLeader(null);
        }

        return await handle(response);
    }

    private async Task<ProposalOutcome> CommitWhenMirroredAsync(Result result, Revision revision) =>
        await WaitForMirrorAsync(revision) is { } unknown ? unknown : new ProposalOutcome.Committed(result);

    /// <returns>Null once the mirror has reached the revision.</returns>
    private async Task<ProposalOutcome.Unknown?> WaitForMirrorAsync(Revision revision)
    {
        using var timeout = new CancellationTokenSource(options.RequestTimeout);
        try
        {
            await revisionWaiter.WaitAsync(revision, timeout.Token);
            return null;
        }
        catch (OperationCanceledException)
        {
            return new ProposalOutcome.Unknown(
                $"etcd responded with revision {revision}, but its watch did not deliver it within " +
                $"{options.RequestTimeout.TotalSeconds} s");
        }
    }

    private static Task<ProposalOutcome> Committed(Result result) =>
        Task.FromResult<ProposalOutcome>(new ProposalOutcome.Committed(result));

    private static ProposalOutcome.Committed Rejected(string reason) => new(new RejectedResult(reason));

    private static bool HasChanged(
        ImmutableArray<OperationResult> operations) => operations.Any(operation => operation switch
    {
        OperationResult.Put => true,
        OperationResult.Delete delete => !delete.Deleted.IsEmpty,
        OperationResult.Nested nested => HasChanged(nested.Operations),
        _ => false,
    });

    private DateTime Deadline() => EtcdDeadlines.Deadline(options.RequestTimeout);
}
