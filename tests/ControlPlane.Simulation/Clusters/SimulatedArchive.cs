using ControlPlane.Replica.Histories;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Disks;
using ControlPlane.Store;
using ControlPlane.Store.Leases;
using ControlPlane.Store.States;

namespace ControlPlane.Simulation.Clusters;

/// <summary>
/// Archives a process's history on a disk that fills up, fails and flips bits, and checks reads at old revisions.
/// </summary>
internal sealed class SimulatedArchive
{
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedMember _member;
    private readonly SimulatedDirectory _directory;
    private readonly HistoryArchive _archive;
    private int _fileCount;
    private bool _mayBeDamaged;

    public SimulatedArchive(SimulatedCluster cluster, SimulatedMember member)
    {
        _cluster = cluster;
        _member = member;
        _directory = new SimulatedDirectory("scratch", cluster.Random);
        _archive = new HistoryArchive(() => _directory.Create($"{_fileCount++}"), OnUnreadable)
        {
            ResidentBytes = 0,
            SegmentBytes = 4 << 10,
        };
    }

    /// <summary>True once a read has failed. Only then may history be missing.</summary>
    public bool HasLostHistory { get; private set; }

    public void Tick(StoreView view)
    {
        var random = _cluster.Random;
        _directory.IsFull = _member.Directory.IsFull;
        if (random.NextBool(0.02)) _directory.FailAfterOperations = random.Below(3);
        try
        {
            while (_archive.IsDue(view)) _archive.Step(view);
            if (random.NextBool(0.002) && _directory.List() is { Count: > 0 } names) FlipBit(random.Pick(names));
        }
        catch (IOException)
        {
            Guarantee.That(_directory.IsFull || _directory.HasFailed, $"{_member.Name} can archive its history");
        }

        if (random.NextBool(0.05)) Check(view, new Revision(random.Between(view.Floor.Value, view.Revision.Value)));
    }

    private void FlipBit(string name)
    {
        using var file = _directory.Open(name);
        var offset = _cluster.Random.Between(0, file.Length);
        Span<byte> one = stackalloc byte[1];
        if (file.Read(offset, one) == 0) return;
        one[0] ^= 1;
        _mayBeDamaged = true;
        file.Write(offset, one);
    }

    private void OnUnreadable(Exception problem)
    {
        Guarantee.That(_mayBeDamaged, $"{_member.Name} reads its intact history: {problem.Message}");
        HasLostHistory = true;
    }

    private void Check(StoreView view, Revision revision)
    {
        if (view.At(revision) is not { } past)
        {
            Guarantee.That(HasLostHistory, $"{_member.Name} reads revision {revision}, which is not compacted");
            return;
        }

        // A view's own hash is stored in history, so compute it from the records too.
        var records = past.Range(default, null).ToList();
        var leases = records.Select(record => record.Lease).Where(id => id != LeaseId.None).Distinct();
        var head = new StoreHead(revision, Revision.Zero) { Leases = [.. leases.Select(id => new Lease(id, 1))] };
        _cluster.Checkers.States.RequireHash(_member, past);
        _cluster.Checkers.States.RequireHash(_member, StoreState.Restore(head, records).View);
    }
}
