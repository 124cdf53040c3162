using System.Collections.Concurrent;
using System.Collections.Immutable;
using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Histories;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Peers;
using ControlPlane.Store.States;
using ControlPlane.Wal.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Performs the replica loop's I/O on real disks and sockets. Only the loop calls it, but any thread may read the
/// values that it publishes.
/// </summary>
internal sealed class HostIO : IReplicaIO, IAsyncDisposable
{
    private readonly Dictionary<ReplicaId, PeerLink> _links = [];
    private readonly ConcurrentDictionary<ReplicaId, string> _advertisedAddresses = [];
    private readonly ConcurrentDictionary<Task, bool> _background = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly ReplicaOptions _options;
    private readonly RaftNode _node;
    private readonly PeerConnector _connector;
    private readonly PeerAllowList _allowList;
    private readonly Action<string> _expel;
    private readonly DiskThread _diskThread;
    private readonly ArchiveThread _archive;
    private readonly Action<ReplicaInput> _post;
    private readonly Action<ReplicaInput> _tryPost;
    private readonly MembershipFiles _files;
    private readonly int _stallTicks;
    private List<Member> _peers = [];

    // What the links and the files were last updated for.
    private ImmutableDictionary<ReplicaId, string>? _routes;
    private KnownMoves? _moves;
    private volatile IReadOnlyList<MemberStatus> _members = [];
    private IReadOnlyDictionary<ReplicaId, string> _addresses = new Dictionary<ReplicaId, string>();
    private CancellationTokenSource _leading;
    private volatile bool _isFlushDeferred;

    /// <param name="post">Enqueues an input, and blocks if the queue is full. Never called by the loop itself.</param>
    /// <param name="tryPost">Enqueues an input, or drops it if the queue is full.</param>
    /// <param name="expel">
    /// Called when the cluster rejects this member permanently. May be called repeatedly, on any thread.
    /// </param>
    public HostIO(
        ReplicaOptions options, RaftNode node, PeerConnector connector, PeerAllowList allowList, MemberDisk disk,
        DiskThread diskThread,
        Action<ReplicaInput> post, Action<ReplicaInput> tryPost, Action<string> expel, StoreView view,
        MembershipFiles files)
    {
        _files = files;
        _stallTicks = ReplicaCoreOptions.Of(options).StallTicks;
        _options = options;
        _node = node;
        _connector = connector;
        _allowList = allowList;
        Disk = disk;
        _diskThread = diskThread;
        PartialSnapshots = new PartialSnapshotCache(disk);
        _post = post;
        _tryPost = tryPost;
        _expel = expel;
        _leading = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        View = new Published<StoreView>(view);
        _archive = new ArchiveThread(options, () => View.Value);
        Leadership = new Published<Leadership>(
            new Leadership(new MemberId(node.Self.Value), null, (long)node.Term.Value, IsReady: false));
    }

    public MemberDisk Disk { get; }

    public PartialSnapshotCache PartialSnapshots { get; }

    public Published<StoreView> View { get; }

    public Published<Leadership> Leadership { get; }

    public IReadOnlyList<MemberStatus> Members => _members;

    public void Persist(LogWrite write) => _diskThread.Write(write);

    public void LoadEntries(EntryLoad load)
    {
        // Started here, because the quorum may need this follower while the thread pool is overloaded.
        var loading = DedicatedThread.RunAsync("raft-load", () =>
        {
            var entries = Disk.Load(load, problem => _options.Logger.LogError(
                "peer {Peer} gets a snapshot, because the log is unreadable: {Problem}", load.Peer, problem.Message));
            _post(new ReplicaInput.EntriesLoaded(load, entries));
        });
        InBackground(() => loading);
    }

    public bool TryDeferFlush()
    {
        if (_isFlushDeferred) return true;
        if (ThreadPool.PendingWorkItemCount <= Environment.ProcessorCount) return false;
        _isFlushDeferred = true;
        // Use the thread pool's global queue, so that work that is already queued runs first.
        ThreadPool.UnsafeQueueUserWorkItem(static io => io.RequestFlush(), this, preferLocal: false);
        return true;
    }

    public void Send(PeerMessage message) => LinkTo(message.To)?.Send(message);

    public PeerHint HintOf(ReplicaId peer) => _links.GetValueOrDefault(peer)?.Hint ?? PeerHint.None;

    /// <summary>Records the address of a member that connected. Thread-safe.</summary>
    /// <param name="address">
    /// The peer's advertised address. Empty or unreachable if the operator configured none.
    /// </param>
    public void RecordPeerAddress(ReplicaId peer, string address)
    {
        if (PeerAddress.IsReachable(address)) _advertisedAddresses[peer] = address;
    }

    public void SendSnapshot(InstallSnapshot message)
    {
        var address = _addresses.GetValueOrDefault(message.To);
        var ended = _leading.Token;
        InBackground(async () =>
        {
            var isDelivered = false;
            try
            {
                if (address is null) return;
                using var snapshot = Disk.OpenSnapshot(message.Snapshot);
                var sending = new SnapshotSender(
                    message, snapshot,
                    until => _connector.ConnectAsync(address, message.To, ConnectionKind.Snapshot, until),
                    _options.TimeProvider, _options.Logger);
                isDelivered = await sending.RunAsync(ended);
            }
            catch (Exception problem) when (problem is IOException or DamagedException)
            {
                _options.Logger.LogWarning("snapshot for peer {Peer}: {Problem}", message.To, problem.Message);
            }
            finally
            {
                _post(new ReplicaInput.SnapshotSent(message.To, isDelivered));
            }
        });
    }

    public void SaveSnapshot(ReplicaImage image) =>
        InBackground(() => DedicatedThread.RunAsync("raft-snapshot", () => Save(image)));

    private void Save(ReplicaImage image)
    {
        try
        {
            _post(new ReplicaInput.SnapshotSaved(image.Mark, Disk.Save(image)));
        }
        catch (Exception problem) when (problem is StorageFullException or InvalidDataException)
        {
            // The older snapshots and the WAL after them remain valid.
            _options.Logger.LogError("failed to save a snapshot: {Problem}", problem.Message);
            _post(new ReplicaInput.SnapshotNotSaved());
        }
    }

    public void CompactLog(LogIndex newBase) => _diskThread.Compact(newBase);

    public void Publish(StoreView view)
    {
        if (!ReferenceEquals(view, View.Value)) View.Publish(view);
    }

    public void Publish(Leadership leadership)
    {
        if (Leadership.Value.IsLeader && !leadership.IsLeader)
        {
            // Cancel snapshot transfers. The next leader sends its own.
            _leading.Cancel();
            _leading = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        }

        Leadership.Publish(leadership);
    }

    public void Publish(IReadOnlyList<MemberStatus> members) => _members = [.. members.Select(WithTransportState)];

    public void OnConfigurationChanged(Configuration newest, Configuration committed)
    {
        _allowList.Update(newest, committed);
        // Keep sending to a member until its removal is committed, and start sending to a new member immediately.
        _peers = [.. newest.Members.Concat(committed.Members).DistinctBy(member => member.Id)
            .Where(member => member.Id != _node.Self)];
        UpdateLinks();
        if (committed.Removed.Contains(_node.Self))
        {
            _expel(
                $"this member, {_options.Name}, was removed from the cluster; to bring this host back, run " +
                "`controlplane setup --replace-server`, or empty its data directory and add it as a new member");
        }
    }

    /// <summary>
    /// Completes when the first connection attempt to every currently known peer has finished or timed out.
    /// </summary>
    public Task WaitForFirstConnectionsAsync() => Task.WhenAll(_links.Values.Select(link => link.FirstAttempt));

    /// <summary>Called by the loop after each tick.</summary>
    public void Tick()
    {
        _archive.Poll();
        var book = _files.Book;
        if (book.Routes != _routes || !ReferenceEquals(book.Moves, _moves)) UpdateLinks();
        foreach (var (peer, link) in _links)
        {
            var isHeard = _members.Any(member => member.Id.Value == peer.Value && member.UnreachableSince is null);
            link.Tick(_node.Self, isHeard, mayPing: !book.IsHeld);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        foreach (var link in _links.Values) await link.DisposeAsync();
        await Task.WhenAll(_background.Keys);
        PartialSnapshots.Dispose();
        _archive.Dispose();
        _leading.Dispose();
        _stopping.Dispose();
    }

    private void UpdateLinks()
    {
        var book = _files.Book;
        _routes = book.Routes;
        _moves = book.Moves;
        _addresses = _peers.ToDictionary(member => member.Id, book.AddressOf);
        foreach (var (peer, link) in _links.ToList())
        {
            if (_addresses.GetValueOrDefault(peer) == link.Address) continue;
            _links.Remove(peer);
            InBackground(async () => await link.DisposeAsync());
        }

        foreach (var (peer, address) in _addresses.Where(one => !_links.ContainsKey(one.Key)))
        {
            _links.Add(peer, NewLink(peer, address));
        }

        _files.Peers = [.. _peers.Select(member => new PeerAddress(member.Name, _addresses[member.Id]))];
        InBackground(() => DedicatedThread.RunAsync("raft-members", _files.TrySave));
    }

    private MemberStatus WithTransportState(MemberStatus member)
    {
        var id = new ReplicaId(member.Id.Value);
        var link = _links.GetValueOrDefault(id);
        var isSilent = member.SilentTicks > _options.ElectionTicks;
        var move = MoveStateOf(id, link);
        if (!isSilent && link?.Failure is null && move == MoveState.None) return member;
        return member with
        {
            UnreachableSince =
                isSilent ? _options.TimeProvider.GetUtcNow() - (member.SilentTicks * _options.Tick) : null,
            IsStalled = !isSilent && (member.IsStalled || link?.OneWayTicks >= _stallTicks),
            HasLostData = isSilent && _allowList.HasLostData(id),
            DialError = link?.Failure is OperationCanceledException ? "no response" : link?.Failure?.Message,
            Move = move,
        };
    }

    private MoveState MoveStateOf(ReplicaId member, PeerLink? link)
    {
        if (_files.Book.Progress is { Announcement.IsRecorded: false } progress)
        {
            if (member == _node.Self) return MoveState.Pending;
            if (!progress.Unconfirmed.TryGetValue(member, out var verdict)) return MoveState.None;
            return verdict == MoveVerdict.Contested ? MoveState.Contested : MoveState.Pending;
        }

        var isRefused = link?.Failure is RejectedException { Rejection: ConnectionRejection.Moved };
        return isRefused ? MoveState.Contested : MoveState.None;
    }

    // A member with an outdated configuration must respond to a leader or candidate that it does not know yet, or it
    // would never catch up. Use the address from that peer's handshake.
    private PeerLink? LinkTo(ReplicaId peer)
    {
        if (_links.TryGetValue(peer, out var link)) return link;
        if (_allowList.Committed.Removed.Contains(peer) || !_advertisedAddresses.TryGetValue(peer, out var address))
        {
            return null;
        }

        link = NewLink(peer, address);
        _links.Add(peer, link);
        return link;
    }

    private PeerLink NewLink(ReplicaId peer, string address) => new(
        _connector, peer, address, _options,
        lost: () => _tryPost(new ReplicaInput.PeerLost(peer)),
        rejected: rejection =>
        {
            if (rejection.IsFinal) _expel(rejection.Message);
        });

    private void RequestFlush()
    {
        _isFlushDeferred = false;
        _tryPost(ReplicaInput.FlushProposals.One);
    }

    private void InBackground(Func<Task> work)
    {
        var task = Task.Run(work);
        _background.TryAdd(task, true);
        task.ContinueWith(
            ended =>
            {
                _background.TryRemove(ended, out _);
                if (ended.Exception is { } bug) _options.Fatal(bug.InnerException ?? bug);
            },
            TaskScheduler.Default);
    }
}
