using ControlPlane.Simulation.Clusters;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;

namespace ControlPlane.Simulation.Checking;

/// <summary>
/// A watcher that follows one member across crashes and snapshots, and sometimes switches members. It must receive
/// every change once and in order, or a compaction error. Like real watchers, it reads only after the member publishes
/// a view, so a missed publish is detected.
/// </summary>
internal sealed class WatchChecker(SimulatedCluster cluster, SimulatedMember home)
{
    private SimulatedMember _member = home;
    private Revision _cursor;
    private (SimulatedProcess? Process, int PublishedCount) _lastPolled;

    public int EventCount { get; private set; }

    public int RelistCount { get; private set; }

    public SimulatedMember Member => _member;

    public bool IsCaughtUp => _cursor >= cluster.Checkers.States.Newest;

    public void Start() => cluster.Schedule.After(cluster.Random.Between(20_000, 600_000), () =>
    {
        if (_member.IsRetired || cluster.Random.NextBool(0.03)) _member = cluster.Random.Pick(cluster.Members);
        if (_member.Running is { } process && _member.PausedUntil <= cluster.Schedule.Now
            && _lastPolled != (process, process.PublishedCount))
        {
            // A read of archived history returns one chunk, whatever its limit. Real watchers continue at once.
            do Poll(process);
            while (cluster.Nemesis.IsCalm && _cursor < process.View.Revision);
        }

        Start();
    });

    private void Poll(SimulatedProcess process)
    {
        var view = process.View;
        var published = process.PublishedCount;
        switch (view.ReadChanges(_cursor, cluster.Nemesis.IsCalm ? 1_000 : cluster.Random.Below(6) + 1))
        {
            case ChangesOutcome.Read read:
                Receive(view, read);
                break;
            case ChangesOutcome.Compacted(var floor):
                Guarantee.That(
                    floor > _cursor, $"a watch at {_member.Name} from {_cursor} reports {floor} as compacted");
                Guarantee.That(
                    floor <= view.CompactionFloor || floor <= process.RestoredRevision
                        || process.Archive is { HasLostHistory: true },
                    $"a watch at {_member.Name} reports {floor} as compacted, but only {view.CompactionFloor} " +
                    $"is, and the state was restored at {process.RestoredRevision}");
                RelistCount++;
                _cursor = view.Revision;
                break;
        }

        // Changes that do not fit one response are read without waiting for another publish.
        if (_cursor >= view.Revision) _lastPolled = (process, published);
    }

    private void Receive(StoreView view, ChangesOutcome.Read read)
    {
        if (_cursor >= view.Revision)
        {
            // The cursor came from a member that is further ahead, or there is nothing new.
            Guarantee.That(
                read.Changes.Count == 0 && read.Through == _cursor,
                $"a watch at {_member.Name} goes back from {_cursor} to {read.Through}");
            return;
        }

        Guarantee.That(
            read.Through > _cursor && read.Through <= view.Revision,
            $"a watch at {_member.Name} is stuck at {_cursor} although revision {view.Revision} is there");
        var at = 0;
        for (var revision = _cursor.Next; revision <= read.Through; revision = revision.Next)
        {
            var from = at;
            while (at < read.Changes.Count && read.Changes[at].Revision == revision) at++;
            if (cluster.Checkers.States.FingerprintOf(revision) is not { } expected) continue;
            Guarantee.That(at > from, $"a watch at {_member.Name} has a gap at revision {revision}");
            Guarantee.That(
                StateChecker.FingerprintOf(read.Changes.Skip(from).Take(at - from)) == expected,
                $"a watch at {_member.Name} gets different changes at revision {revision}");
            EventCount += at - from;
        }

        Guarantee.That(
            at == read.Changes.Count,
            $"a watch at {_member.Name} from {_cursor} gets a change out of order: revision " +
            $"{(at < read.Changes.Count ? read.Changes[at].Revision : Revision.Zero)}");
        _cursor = read.Through;
    }
}
