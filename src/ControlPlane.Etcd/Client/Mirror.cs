using System.Text;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Google.Protobuf;
using EventType = ControlPlane.Etcd.Protocol.Event.Types.EventType;

namespace ControlPlane.Etcd.Client;

/// <summary>A local copy of the etcd keys under the prefix, at etcd's revisions. Serves reads and watches.</summary>
/// <remarks>
/// Only the watch writes records. Leases and the compaction revision are not reported by watches, so the component that
/// learns of them records them. Any thread may read.
/// </remarks>
internal sealed class Mirror(KeyLayout layout)
{
    /// <summary>The TTL assumed for a lease until etcd is queried.</summary>
    public const long UnknownTimeToLiveSeconds = Store.Leases.Lease.TimeToLiveSecondsMax;

    private readonly Lock _writer = new();
    private StoreState _state = new();

    /// <summary>The mirrored state. At revision 0 until <see cref="Load"/>.</summary>
    public Published<StoreView> View { get; } = new(new StoreState().View);

    /// <summary>
    /// The server list. Published after the view of the same revision, so that a new leader sees all earlier writes.
    /// </summary>
    public Published<ServerList> ServerList { get; } = new(Client.ServerList.Empty);

    public Revision Revision => View.Value.Revision;

    /// <summary>The newest put that was loaded or applied, or null. Only for the thread of the watch.</summary>
    public KeyValue? LastPut { get; private set; }

    /// <summary>
    /// Called for each lease that a record refers to and that was not granted here. Runs on the watch, and must not
    /// block.
    /// </summary>
    public Action<LeaseId> LeaseSeen { get; set; } = static _ => { };

    /// <summary>
    /// Replaces the mirror with the full state at one revision. Watchers at earlier revisions get <c>Compacted</c>.
    /// </summary>
    /// <param name="records">All records under the prefix, in key order.</param>
    public void Load(Revision revision, IReadOnlyList<KeyValue> records)
    {
        LastPut = records.MaxBy(record => record.ModRevision);
        var data = new List<Store.Record>(records.Count);
        var serverList = Client.ServerList.Empty;
        foreach (var record in records)
        {
            if (layout.TryFromEtcd(record.Key, out _)) data.Add(layout.ToRecord(record));
            else serverList = Changed(serverList, record.Key, record);
        }

        var seen = new List<LeaseId>();
        lock (_writer)
        {
            // A range response does not list leases without keys. Keep the known ones until etcd reports that they are
            // gone.
            var leases = _state.View.Leases.ToDictionary(lease => lease.Id);
            foreach (var record in data)
            {
                if (record.Lease == LeaseId.None
                    || !leases.TryAdd(record.Lease, new Store.Leases.Lease(record.Lease, UnknownTimeToLiveSeconds)))
                {
                    continue;
                }

                seen.Add(record.Lease);
            }

            var floor = serverList.Compacted < revision ? serverList.Compacted : revision;
            _state = StoreState.Restore(
                new StoreHead(revision, floor)
                {
                    Leases = [.. leases.Values.OrderBy(lease => lease.Id.Value)],
                    LeaseRenewals = _state.View.Head.LeaseRenewals,
                },
                data);
            View.Publish(_state.View);
        }

        ServerList.Publish(serverList);
        foreach (var lease in seen) LeaseSeen(lease);
    }

    /// <summary>Applies the events of one revision. Ignores a revision that is already applied.</summary>
    /// <exception cref="EventsLostException">The events are inconsistent with the mirror.</exception>
    public void Apply(Revision revision, IReadOnlyList<Event> events)
    {
        if (revision <= Revision) return;
        var changes = new List<AdoptedChange>(events.Count);
        var serverList = ServerList.Value;
        var seen = new List<LeaseId>();
        lock (_writer)
        {
            foreach (var one in events)
            {
                if (one.Type == EventType.Put) LastPut = one.Kv;
                if (!layout.TryFromEtcd(one.Kv.Key, out var key))
                {
                    serverList = Changed(serverList, one.Kv.Key, one.Type == EventType.Delete ? null : one.Kv);
                    continue;
                }

                var current = one.Type == EventType.Delete ? null : layout.ToRecord(one.Kv);
                Verify(revision, key, current);
                changes.Add(new AdoptedChange(key, current));
                if (current is null || current.Lease == LeaseId.None || _state.View.GetLease(current.Lease) is not null)
                {
                    continue;
                }

                _state.AdoptLease(current.Lease, UnknownTimeToLiveSeconds);
                seen.Add(current.Lease);
            }

            _state.Adopt(revision, changes);
            if (serverList.Compacted > _state.View.CompactionFloor && serverList.Compacted <= revision)
            {
                _state.Apply(new Compact(serverList.Compacted));
            }

            View.Publish(_state.View);
        }

        if (!ReferenceEquals(serverList, ServerList.Value)) ServerList.Publish(serverList);
        foreach (var lease in seen) LeaseSeen(lease);
    }

    /// <summary>Advances to a revision up to which nothing under the prefix changed.</summary>
    public void Advance(Revision revision) => Apply(revision, []);

    /// <summary>Records a lease that exists in etcd, with its TTL.</summary>
    public void RecordLease(LeaseId lease, long timeToLiveSeconds)
    {
        lock (_writer)
        {
            if (_state.View.GetLease(lease)?.TimeToLiveSeconds == timeToLiveSeconds)
            {
                _state.Apply(new RenewLeases([lease]));
            }
            else _state.AdoptLease(lease, timeToLiveSeconds);
            View.Publish(_state.View);
        }
    }

    /// <summary>
    /// Removes a lease that no longer exists in etcd. Returns false while the deletion of its keys has not arrived.
    /// </summary>
    public bool TryRemoveLease(LeaseId lease)
    {
        lock (_writer)
        {
            if (_state.View.KeysUnder(lease).Any()) return false;
            _state.Apply(new RevokeLease(lease));
            View.Publish(_state.View);
            return true;
        }
    }

    /// <summary>Applies an etcd compaction, if the mirror has reached that revision.</summary>
    public Revision RecordCompaction(Revision floor)
    {
        lock (_writer)
        {
            if (floor > _state.View.CompactionFloor && floor <= _state.View.Revision)
            {
                _state.Apply(new Compact(floor));
                View.Publish(_state.View);
            }

            return _state.View.CompactionFloor;
        }
    }

    // A key's version counts its changes since creation. A gap means that the watch lost events, which is a known etcd
    // failure.
    private void Verify(Revision revision, ReadOnlyMemory<byte> key, Store.Record? current)
    {
        var known = _state.View.Get(key.Span);
        var follows = current switch
        {
            null => known is not null,
            { Version: 1 } => known is null,
            _ => known is not null && known.Version == current.Version - 1,
        };
        if (follows) return;
        throw new EventsLostException(
            $"at revision {revision} key {Convert.ToHexString(key.Span)} (hex) is reported as " +
            $"{(current is null ? "deleted" : $"at version {current.Version}")}, but " +
            $"{(known is null ? "it is not in the mirror" : $"the mirror has version {known.Version}")}");
    }

    private ServerList Changed(ServerList serverList, ByteString key, KeyValue? record)
    {
        var entry = record is null
            ? null
            : new ServerListEntry(
                record.Value.ToStringUtf8(), new Revision(record.CreateRevision), new LeaseId(record.Lease));
        if (key == layout.Leader) return serverList with { Leader = entry };
        if (key == layout.Compacted)
        {
            return serverList with
            {
                Compacted = long.TryParse(entry?.Value, out var floor) ? new Revision(floor) : Store.Revision.Zero,
            };
        }

        if (key.Span.StartsWith(layout.Levels.Span))
        {
            var server = Encoding.UTF8.GetString(key.Span[layout.Levels.Length..]);
            return serverList with
            {
                Levels = entry is null ? serverList.Levels.Remove(server) : serverList.Levels.SetItem(server, entry),
            };
        }

        if (!key.Span.StartsWith(layout.Servers.Span)) return serverList;
        var name = Encoding.UTF8.GetString(key.Span[layout.Servers.Length..]);
        return serverList with
        {
            Servers = entry is null ? serverList.Servers.Remove(name) : serverList.Servers.SetItem(name, entry),
        };
    }
}
