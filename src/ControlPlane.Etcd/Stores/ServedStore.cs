using ControlPlane.Etcd.Errors;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Grpc.Core;

namespace ControlPlane.Etcd.Stores;

/// <summary>Wraps the store for the gRPC services, and converts its failures to etcd errors.</summary>
/// <param name="store">The underlying store.</param>
/// <param name="operations">The member's operations, or null for a standalone store.</param>
internal sealed class ServedStore(IReplicatedStore store, IMemberOperations? operations)
{
    private readonly ulong _clusterId = operations?.State.ClusterId ?? 1;

    public IReplicatedStore Store => store;

    /// <exception cref="RpcException">The store is standalone.</exception>
    public IMemberOperations Operations => operations ?? throw EtcdErrors.Of(EtcdErrors.NoMemberOperations);

    /// <summary>The member's state, or null for a standalone store.</summary>
    public MemberState? State => operations?.State;

    /// <summary>Returns the response header for a revision.</summary>
    public ResponseHeader Header(Revision revision)
    {
        var leadership = store.Leadership;
        return new ResponseHeader
        {
            ClusterId = _clusterId,
            MemberId = leadership.Self.Value,
            Revision = revision.Value,
            RaftTerm = (ulong)leadership.Term,
        };
    }

    /// <summary>Returns a response header with this member's latest revision.</summary>
    public ResponseHeader Header() => Header(store.Latest.Revision);

    /// <param name="isSerializable">True to read the local state without contacting the quorum.</param>
    /// <exception cref="RpcException">No quorum confirmed the leader.</exception>
    public async ValueTask<StoreView> ReadAsync(bool isSerializable)
    {
        if (isSerializable) return store.Latest;
        try
        {
            return await store.ReadAsync(CancellationToken.None);
        }
        catch (StoreUnavailableException)
        {
            throw EtcdErrors.Of(store.Leadership.Leader is null ? EtcdErrors.NoLeader : EtcdErrors.TimedOut);
        }
    }

    /// <summary>Completes when the command is committed and applied locally.</summary>
    /// <remarks>A client disconnect does not cancel it, because the command may already be in the log.</remarks>
    /// <exception cref="RpcException">The command was rejected, or its outcome is unknown.</exception>
    public async ValueTask<T> ProposeAsync<T>(Command command)
        where T : Result => await store.ProposeAsync(command, CancellationToken.None) switch
        {
            ProposalOutcome.Committed { Result: T result } => result,
            ProposalOutcome.Committed { Result: RejectedResult rejected } => throw EtcdErrors.Of(rejected),
            ProposalOutcome.NotLeader => throw EtcdErrors.Of(EtcdErrors.NoLeader),
            ProposalOutcome.Rejected => throw EtcdErrors.Of(EtcdErrors.TooManyRequests),
            ProposalOutcome.Unknown => throw EtcdErrors.Of(EtcdErrors.TimedOut),
            var other => throw new InvariantViolationException($"a {command.GetType().Name} ended as {other}"),
        };

    /// <summary>Returns the view at <paramref name="revision"/>, or the latest view if it is 0 or negative.</summary>
    /// <exception cref="RpcException">The revision is compacted or in the future.</exception>
    public static StoreView At(StoreView newest, long revision)
    {
        if (revision <= 0) return newest;
        if (revision > newest.Revision.Value) throw EtcdErrors.Of(EtcdErrors.FutureRevision);
        return newest.At(new Revision(revision)) ?? throw EtcdErrors.Of(EtcdErrors.Compacted);
    }
}
