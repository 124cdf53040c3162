using DotNext.IO.Log;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

namespace ControlPlane.Benchmarks.Members;

/// <summary>
/// A DotNext log that acknowledges an append only after flushing it. Without this, a follower's acknowledgment does not
/// imply durability.
/// </summary>
internal sealed class DurableLog(WriteAheadLog.Options options, IStateMachine state)
    : WriteAheadLog(options, state), IPersistentState
{
    async ValueTask IAuditTrail<IRaftLogEntry>.AppendAsync<TEntry>(
        ILogEntryProducer<TEntry> entries, long startIndex, bool skipCommitted, CancellationToken token)
    {
        await AppendAsync(entries, startIndex, skipCommitted, token);
        await FlushAsync(token);
    }
}
