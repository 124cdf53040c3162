using ControlPlane.Raft;
using ControlPlane.Replica.Core;
using ControlPlane.Simulation.Clusters;

namespace ControlPlane.Simulation.Worlds;

internal enum HintMode
{
    None,
    Right,

    /// <summary>A third of the hints are random, and each lasts for up to six seconds.</summary>
    Wrong,

    /// <summary>Every second member gets none, like a member of a release without hints.</summary>
    Mixed,
}

/// <summary>What each member's transport reports about its peers (ADR 196).</summary>
/// <param name="random">Separate from the cluster's source, so that hints do not change which faults follow.</param>
internal sealed class PeerHints(SimulatedCluster cluster, SeededRandom random)
{
    private readonly Dictionary<(ReplicaId From, ReplicaId To), (PeerHint? Hint, long Until)> _wrong = [];
    private readonly HashSet<ReplicaId> _poweredOff = [];

    public static HintMode ModeOf(ulong seed) => (seed % 7) switch
    {
        0 or 4 => HintMode.Right,
        1 or 5 => HintMode.Wrong,
        6 => HintMode.Mixed,
        _ => HintMode.None,
    };

    public PeerHint Of(SimulatedMember observer, ReplicaId peer) => cluster.Plan.Hints switch
    {
        HintMode.None => PeerHint.None,
        HintMode.Mixed when observer.Name[^1] % 2 == 0 => PeerHint.None,
        HintMode.Wrong when !cluster.Nemesis.IsCalm && !cluster.Plan.IsStable =>
            WrongHint(observer.Id, peer) ?? RightHint(observer.Id, peer),
        _ => RightHint(observer.Id, peer),
    };

    /// <summary>Reports the closed connections of a killed process to its peers, each after its own delay.</summary>
    public void OnCrashed(SimulatedMember member, bool isPowerCut)
    {
        if (isPowerCut) _poweredOff.Add(member.Id);
        else _poweredOff.Remove(member.Id);
        if (isPowerCut || cluster.Plan.Hints == HintMode.None) return;
        foreach (var other in cluster.Members.Where(other => other != member))
        {
            cluster.Schedule.After(random.Between(100, 20_000), () => other.Post(new ReplicaInput.PeerLost(member.Id)));
        }
    }

    private PeerHint RightHint(ReplicaId observer, ReplicaId peer)
    {
        if (cluster.Network.IsCut(observer, peer) || cluster.Network.IsCut(peer, observer)) return PeerHint.None;
        if (cluster.Find(peer)?.Running is not null) return PeerHint.Acknowledging;
        return _poweredOff.Contains(peer) ? PeerHint.None : PeerHint.Exited;
    }

    private PeerHint? WrongHint(ReplicaId observer, ReplicaId peer)
    {
        var now = cluster.Schedule.Now;
        if (_wrong.TryGetValue((observer, peer), out var current) && current.Until > now) return current.Hint;
        PeerHint? hint = random.Below(3) == 0 ? random.Pick(Enum.GetValues<PeerHint>()) : null;
        _wrong[(observer, peer)] = (hint, now + random.Between(0, random.Pick([200_000, 6_000_000])));
        return hint;
    }
}
