using System.Net;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

namespace ControlPlane.Benchmarks.Members;

/// <summary>
/// The baseline: DotNext.Net.Cluster over TCP with its write-ahead log and a dictionary as the state (ADR 1).
/// </summary>
internal sealed class DotNextMember : IMember
{
    private readonly RaftCluster _cluster;
    private readonly WriteAheadLog _log;
    private readonly DictionaryStateMachine _state;

    private DotNextMember(RaftCluster cluster, WriteAheadLog log, DictionaryStateMachine state)
    {
        _cluster = cluster;
        _log = log;
        _state = state;
    }

    public bool IsLeader => !_cluster.LeadershipToken.IsCancellationRequested;

    /// <param name="isDurable">
    /// True if followers acknowledge only after an fsync, as ControlPlane's do. By default the library acknowledges
    /// from memory.
    /// </param>
    public static async Task<DotNextMember> StartAsync(int self, int[] ports, string directory, bool isDurable)
    {
        var state = new DictionaryStateMachine(Directory.CreateDirectory(Path.Combine(directory, "snapshots")));
        await state.RestoreAsync(CancellationToken.None);
        // Match ControlPlane's segment size. The default of 4 KiB creates a file every few entries.
        var options = new WriteAheadLog.Options
        {
            Location = Directory.CreateDirectory(Path.Combine(directory, "log")).FullName,
            ChunkSize = 16 << 20,
            HashAlgorithm = WriteAheadLog.IntegrityHashAlgorithm.XxHash3,
        };
        var log = isDurable ? new DurableLog(options, state) : new WriteAheadLog(options, state);
        await log.InitializeAsync(CancellationToken.None);
        var configuration = new RaftCluster.TcpConfiguration(new IPEndPoint(IPAddress.Loopback, ports[self]))
        {
            // Match ControlPlane's election timeouts. The request timeout would default to the lower one.
            LowerElectionTimeout = 500,
            UpperElectionTimeout = 1000,
            RequestTimeout = TimeSpan.FromSeconds(1),
            ColdStart = false,
            ConfigurationStorage = new LoopbackMembers(ports),
        };
        var cluster = new RaftCluster(configuration) { AuditTrail = log };
        await cluster.StartAsync(CancellationToken.None);
        return new DotNextMember(cluster, log, state);
    }

    public async ValueTask PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        await _cluster.ReplicateAsync(new BinaryLogEntry
        {
            Term = _cluster.Term,
            Content = DictionaryStateMachine.Encode(key.Span, value.Span)
        }, CancellationToken.None);

    public async ValueTask GetAsync(ReadOnlyMemory<byte> key)
    {
        await _cluster.ApplyReadBarrierAsync(ReadBarrierType.Strong, CancellationToken.None);
        _state.Get(key);
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.StopAsync(CancellationToken.None);
        _cluster.Dispose();
        await _log.DisposeAsync();
        await _state.DisposeAsync();
    }
}
