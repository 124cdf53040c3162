using System.Net;
using ControlPlane.Etcd.Protocol;
using DotNext.Net.Cluster.Consensus.Raft;
using Grpc.Core;

namespace ControlPlane.Nemesis.DotNext;

/// <summary>Reports the leader and a state hash. A member's ID is its peer port.</summary>
internal sealed class DotNextMaintenanceService(RaftCluster cluster, DotNextState state, DotNextAddress address)
    : Maintenance.MaintenanceBase
{
    public override Task<StatusResponse> Status(
        StatusRequest request, ServerCallContext context) => Task.FromResult(new StatusResponse
        {
            Header = new ResponseHeader { MemberId = (ulong)address.Port, Revision = state.Revision },
            Leader = cluster.Leader?.EndPoint is IPEndPoint leader ? (ulong)leader.Port : 0,
            RaftTerm = (ulong)cluster.Term,
            RaftAppliedIndex = (ulong)cluster.AuditTrail.LastCommittedEntryIndex,
        });

    public override Task<HashKVResponse> HashKV(HashKVRequest request, ServerCallContext context) =>
        Task.FromResult(new HashKVResponse
        {
            Header = new ResponseHeader { Revision = state.Revision },
            Hash = state.Hash(),
        });
}

/// <param name="Port">The port of the proxy in front of this member.</param>
internal sealed record DotNextAddress(int Port);
