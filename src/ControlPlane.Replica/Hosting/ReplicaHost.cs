using System.Threading.Channels;
using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Peers;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Runs one cluster member with a real disk, clock and network: the replica loop, the WAL writer thread and the peer
/// connections.
/// </summary>
/// <remarks>Thread-safe. Canceling a call only stops the wait: a submitted proposal may still be committed.</remarks>
public sealed class ReplicaHost : IReplicatedStore, IMemberOperations, IVersionedStore, IAsyncDisposable
{
    // The maximum number of inputs per iteration. Large enough to amortize an fsync, and small enough that heartbeats
    // are handled in time.
    private const int IterationInputsMax = 1024;

    // The capacity of the input queue. When it is full, callers and peers wait.
    private const int QueuedInputsMax = 16_384;

    private readonly Channel<ReplicaInput> _inputs = Channel.CreateBounded<ReplicaInput>(QueuedInputsMax);
    private readonly CancellationTokenSource _stopping = new();
    private readonly ReplicaOptions _options;
    private readonly ClusterIdentity _identity;
    private readonly DirectoryLock _lock;
    private readonly MemberStorage _storage;
    private readonly HostIO _io;
    private readonly ReplicaCore _core;
    private readonly DiskThread _disk;
    private readonly Reencryption _reencryption;
    private readonly PeerListener? _listener;
    private readonly MoveAnnouncer _announcer;
    private readonly PeerAllowList _allowList;
    private readonly MemberOperations _operations;
    private readonly TaskCompletionSource<string> _expelled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _firstConnections;
    private readonly LoopThread _loopThread;
    private readonly Task _loop;
    private readonly Task _ticking;
    private volatile string? _diskFull;

    // The pending read that callers share until an iteration dequeues it. A later caller may have observed a newer
    // write, and needs a new read.
    private TaskCompletionSource<StoreView?>? _pendingRead;
    private int _hasFailed;
    private int _isDisposing;
    private int _isTickQueued;

    private ReplicaHost(
        ReplicaOptions options, ClusterIdentity identity, DirectoryLock directoryLock, MemberStorage storage,
        IStorageDirectory directory)
    {
        _options = options;
        _identity = identity;
        _lock = directoryLock;
        _storage = storage;
        _loopThread = new(() => _inputs.Reader.Count > 0);
        var self = new ReplicaId(identity.Self.MemberId);
        var disk = new MemberDisk(storage, options.HistoryBytes, options.Encryption);
        var recovered = disk.Recover(identity.Initial, options.KeptEntries, options.KeptBytes);
        var node = recovered.ToNode(new RaftOptions
        {
            Self = self,
            // Mix in the start time, so that members with similar IDs still get different election timeouts.
            Seed = self.Value ^ (ulong)options.TimeProvider.GetUtcNow().Ticks,
            ElectionTicks = options.ElectionTicks,
            SlowPeerTicks = (int)(options.SlowPeerTimeout / options.Tick),
        });
        CheckVersionFloor(node.Configuration, options);
        _reencryption = new Reencryption(options, storage, disk.Encryption);
        var own = new PeerInfo(identity.Self.Name, identity.Self.DiskId, options.Level);
        var files = new MembershipFiles(options, identity.Self, directory);
        _allowList = new(identity.Self, node.Configuration, new PeerDiskIds(directory)) { Addresses = files.Book };
        var connector = new PeerConnector(
            identity.Self, own, options.PeerAdvertise ?? options.PeerListen ?? "", options.Tls, _allowList);
        _operations = new MemberOperations(TryPostAsync, this, identity.Self.ClusterId);
        _disk = new DiskThread(disk, number => Post(new ReplicaInput.Durable(number)), Fail, SetDiskFull);
        _io = new HostIO(
            options, node, connector, _allowList, disk, _disk, Post, input => TryWrite(input), Expel,
            recovered.State.View, files);
        // The Unix time in seconds exceeds any member's number of starts.
        var incarnation = IncarnationFile.Increment(
            directory, identity.IsNew ? 0 : (ulong)options.TimeProvider.GetUtcNow().ToUnixTimeSeconds());
        var core = ReplicaCoreOptions.Of(options) with
        {
            TakeSnapshotRequest = _reencryption.TakeSnapshotRequest,
            AllowedLevel = () => AllowedLevel(),
            Addresses = files.Book,
        };
        _core = new ReplicaCore(core, node, recovered.State, incarnation, _io, own);
        if (options.PeerListen is not null || node.Configuration.Members.Any(member => member.Id != self))
        {
            var receiver = new PeerReceiver(self, _io, _allowList, files, TryPostAsync);
            _listener = new(connector, ListenAddress(node), options.TimeProvider, options.Logger, receiver.ServeAsync);
        }

        _announcer = new(connector, files.Book, options, one => Post(new ReplicaInput.MoveResponded(one)), Expel);

        // A new disk may belong to a wiped member. Contact the peers first, so that any that know its old disk ID
        // reject it before it can vote.
        _firstConnections = identity.IsNew ? _io.WaitForFirstConnectionsAsync() : Task.CompletedTask;
        _loop = _loopThread.RunAsync(RunLoopAsync);
        _ticking = DedicatedThread.RunAsync("raft-tick", Tick);
        // A sole voter need not wait for an election timeout.
        IsSoleVoter = node.Configuration.IsSoleVoter(self);
        if (IsSoleVoter) PermitReserve();
        if (IsSoleVoter) Post(new ReplicaInput.Campaign());
    }

    public StoreView Latest => _io.View.Value;

    public Leadership Leadership => _io.Leadership.Value;

    public IReadOnlyList<MemberStatus> Members => _io.Members;

    public void PermitReserve() => _storage.Log.PermitReserve();

    /// <summary>
    /// Completes with the reason if the cluster rejects this member permanently: it was removed, it lost its data, or
    /// its binary is too old. The member no longer participates, and the caller should stop it.
    /// </summary>
    public Task<string> Expelled => _expelled.Task;

    /// <summary>The minimum version level that a member's binary must support.</summary>
    public int VersionFloor => _allowList.Committed.VersionFloor;

    public Func<int> AllowedLevel { get; set; } = () => VersionLevel.Previous;

    /// <inheritdoc cref="Reencryption.KeyId"/>
    public string? EncryptedWith => _reencryption.KeyId;

    public MemberState State
    {
        get
        {
            var progress = _core.Progress;
            var view = Latest;
            return new MemberState(
                _operations.ClusterId, Leadership.Self, Leadership, progress.LastIndex, progress.CommitIndex,
                progress.AppliedIndex, progress.IsLearner,
                DiskSizeBytes(), view.LiveBytes, view.QuotaBytes,
                [.. view.Alarms.Select(alarm => new MemberAlarm(new MemberId(alarm.Member), alarm.Kind))])
            {
                VersionFloor = VersionFloor,
                Cluster = _identity.Self.ClusterId,
            };
        }
    }

    // True if this member was the sole voter when it was opened.
    private bool IsSoleVoter { get; }

    /// <summary>
    /// Opens the member. On return, a single member is the leader and has applied its log. A member of a larger cluster
    /// is listening and connecting to its peers.
    /// </summary>
    /// <exception cref="ArgumentException">The options are inconsistent.</exception>
    /// <exception cref="UnusableDataDirectoryException">
    /// The data directory belongs to another member, or is in use, full or corrupt. The message states the cause and
    /// the remedy.
    /// </exception>
    public static async Task<ReplicaHost> OpenAsync(ReplicaOptions options, CancellationToken cancellationToken)
    {
        // Validate before creating the directory.
        if (options.InitialCluster.Count > 0) ClusterIdentity.Of(options.Name, options.InitialCluster);
        // Recovering a large WAL is slow, so do not block the caller's thread.
        var host = await Task.Run(() => OpenCoreAsync(options, cancellationToken), cancellationToken);
        try
        {
            if (host.IsSoleVoter)
            {
                await host._io.Leadership.WaitAsync(
                    leadership => leadership is { IsLeader: true, IsReady: true }, cancellationToken);
                await host.PublishOwnAddressAsync(cancellationToken);
            }

            return host;
        }
        catch
        {
            await host.DisposeAsync();
            throw;
        }
    }

    public async ValueTask<StoreView> ReadAsync(CancellationToken cancellationToken)
    {
        var read = Volatile.Read(ref _pendingRead) ?? StartRead();
        return await read.Task.WaitAsync(cancellationToken)
            ?? throw new StoreUnavailableException(
                "no quorum confirmed the leader in time; retry when the members can reach each other");
    }

    public Task<ProposalOutcome> ProposeAsync(Command command, CancellationToken cancellationToken) =>
        ProposeAsync(command, null, cancellationToken);

    public Task<ProposalOutcome> ProposeInTermAsync(Command command, long term, CancellationToken cancellationToken) =>
        ProposeAsync(command, new Term((ulong)term), cancellationToken);

    public async ValueTask WaitForChangeAsync(Revision after, CancellationToken cancellationToken) =>
        await _io.View.WaitAsync(view => view.Revision > after, cancellationToken);

    public ValueTask<Leadership> WaitForLeadershipChangeAsync(Leadership seen, CancellationToken cancellationToken) =>
        _io.Leadership.WaitAsync(leadership => leadership != seen, cancellationToken);

    /// <summary>The replica core, for tests that inspect or corrupt its state.</summary>
    internal ReplicaCore Core => _core;

    public TimeSpan? LeaseRemaining(LeaseId lease) => _core.LeaseRemaining(lease);

    /// <inheritdoc/>
    /// <exception cref="FormatException">The name or address is invalid.</exception>
    public Task<MembershipOutcome> AddLearnerAsync(
        string? name, string peerAddress, CancellationToken cancellationToken) =>
        _operations.AddLearnerAsync(name, peerAddress, cancellationToken);

    public Task<MembershipOutcome> PromoteAsync(MemberId member, CancellationToken cancellationToken) =>
        _operations.PromoteAsync(member, cancellationToken);

    public Task<MembershipOutcome> RemoveAsync(MemberId member, CancellationToken cancellationToken) =>
        _operations.RemoveAsync(member, cancellationToken);

    /// <inheritdoc/>
    /// <exception cref="FormatException">The address is invalid.</exception>
    public Task<MembershipOutcome> UpdateAddressAsync(
        MemberId member, string peerAddress, CancellationToken cancellationToken) =>
        _operations.UpdateAddressAsync(member, peerAddress, cancellationToken);

    public Task<MembershipOutcome> MoveLeaderAsync(MemberId? target, CancellationToken cancellationToken) =>
        _operations.MoveLeaderAsync(target, cancellationToken);

    public Task WriteSnapshotAsync(Stream destination, CancellationToken cancellationToken) =>
        _operations.WriteSnapshotAsync(destination, _options.Encryption, cancellationToken);

    /// <summary>Replaces the files that the active key does not protect, if there are any. Not thread-safe.</summary>
    /// <exception cref="IOException">The disk is full.</exception>
    /// <exception cref="StoreUnavailableException">There is no quorum.</exception>
    public Task ReencryptAsync(CancellationToken cancellationToken) =>
        _reencryption.RunAsync(this, _disk, cancellationToken);

    /// <summary>
    /// Requests a leadership transfer. Observe <see cref="Leadership"/> for the result. Does nothing if this member is
    /// not the leader.
    /// </summary>
    public void TransferLeadership(MemberId target) => Post(new ReplicaInput.Transfer(new ReplicaId(target.Value)));

    /// <summary>
    /// Stops the member. A leader first transfers leadership to the most up-to-date voter, which spares the others an
    /// election timeout, and waits at most three election timeouts for that. Pending calls complete as unknown or
    /// unavailable.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposing, 1) != 0) return;
        await TransferLeadershipOnStopAsync();
        await _stopping.CancelAsync();
        StopLoop();
        await _ticking;
        await _loop;
        await _announcer.DisposeAsync();
        if (_listener is not null) await _listener.DisposeAsync();
        await _io.DisposeAsync();
        _disk.Dispose();
        _storage.Dispose();
        _lock.Dispose();
        _stopping.Dispose();
    }

    private async Task<ProposalOutcome> ProposeAsync(Command command, Term? term, CancellationToken cancellationToken)
    {
        if (_diskFull is { } full) return new ProposalOutcome.Rejected($"this member's disk is full: {full}");
        var completion = new TaskCompletionSource<ProposalOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!await TryPostAsync(new ReplicaInput.Propose(CommandCodec.Encode(command), completion.SetResult, term),
            cancellationToken))
        {
            return new ProposalOutcome.NotLeader(null);
        }

        return await completion.Task.WaitAsync(cancellationToken);
    }

    private async Task TransferLeadershipOnStopAsync()
    {
        if (!Leadership.IsLeader) return;
        // Bound the wait: the last running member has no successor, but must still stop.
        var elections = 3 * _options.ElectionTicks * _options.Tick;
        using var timeout = new CancellationTokenSource(
            elections < _options.RequestTimeout ? elections : _options.RequestTimeout, _options.TimeProvider);
        try
        {
            if (await MoveLeaderAsync(null, timeout.Token) is MembershipOutcome.Done moved)
            {
                _options.Logger.LogInformation("stopping; transferred leadership to {Leader}", moved.Member.Name);
            }
        }
        catch (OperationCanceledException)
        {
            _options.Logger.LogWarning("stopping as the leader; no other member has taken over yet");
        }
    }

    private static async Task<ReplicaHost> OpenCoreAsync(ReplicaOptions options, CancellationToken cancellationToken)
    {
        DirectoryLock? directoryLock = null;
        MemberStorage? storage = null;
        try
        {
            var directory = new DiskDirectory(options.DataDirectory);
            directoryLock = DirectoryLock.Acquire(options.DataDirectory);
            storage = MemberStorage.Open(directory, new() { ReserveSegments = options.ReserveSegments });
            foreach (var damage in storage.SnapshotDamage)
            {
                options.Logger.LogError(
                    "{File} is damaged ({Problem}); recovering from the older snapshot and the log", damage.File,
                    damage.Problem);
            }


            var identity = await IdentityResolver.FindAsync(options, storage, directory, cancellationToken);
            return new ReplicaHost(options, identity, directoryLock, storage, directory);
        }
        catch (Exception rejected)
        {
            storage?.Dispose();
            directoryLock?.Dispose();
            if (rejected is DirectoryInUseException or DamagedException or StorageFullException
                or StorageFailedException)
            {
                throw new UnusableDataDirectoryException(rejected.Message, rejected);
            }

            throw;
        }
    }

    private static void CheckVersionFloor(Raft.Membership.Configuration newest, ReplicaOptions options)
    {
        if (options.Level >= newest.VersionFloor) return;
        throw new UnusableDataDirectoryException(
            $"the cluster's version floor is {newest.VersionFloor}, this binary supports {options.Level}: it is " +
            $"older than the one that wrote {options.DataDirectory}; run the newer binary");
    }

    private string ListenAddress(RaftNode node) =>
        _options.PeerListen
        ?? _options.InitialCluster.FirstOrDefault(member => member.Name == _options.Name)?.Address
        ?? node.Configuration.Members.First(member => member.Id == node.Self).PeerAddress;

    // A single-member cluster created without a peer address has port 0 in its configuration. Once an address is
    // configured, publish it so that new members can connect.
    private async Task PublishOwnAddressAsync(CancellationToken cancellationToken)
    {
        if ((_options.PeerAdvertise ?? _options.PeerListen) is not { } address
            || Members.SingleOrDefault(member => member.Id == Leadership.Self) is not { } self)
        {
            return;
        }

        if (PeerAddress.SplitAddress(self.PeerAddress).Port == 0)
        {
            await UpdateAddressAsync(self.Id, address, cancellationToken);
        }
    }

    private long DiskSizeBytes()
    {
        try
        {
            return new DirectoryInfo(_options.DataDirectory).EnumerateFiles().Sum(file => file.Length);
        }
        catch (IOException)
        {
            // A file was deleted during the scan. The value is only informational.
            return 0;
        }
    }

    private void Expel(string reason)
    {
        if (!_expelled.TrySetResult(reason)) return;
        _options.Logger.LogError("{Reason}", reason);
        StopLoop();
    }

    private TaskCompletionSource<StoreView?> StartRead()
    {
        var opened = new TaskCompletionSource<StoreView?>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (Interlocked.CompareExchange(ref _pendingRead, opened, null) is { } other) return other;
        _ = PostAsync();
        return opened;

        async Task PostAsync()
        {
            if (!await TryPostAsync(new ReplicaInput.Read(opened.SetResult), CancellationToken.None))
            {
                opened.SetResult(null);
            }
        }
    }

    private async Task RunLoopAsync()
    {
        var batch = new List<ReplicaInput>(IterationInputsMax);
        try
        {
            while (await _loopThread)
            {
                var hasTick = false;
                while (batch.Count < IterationInputsMax && _inputs.Reader.TryRead(out var input))
                {
                    // Coalesce late ticks into one, and process it after the messages that arrived while this process
                    // was paused.
                    if (input is not ReplicaInput.Tick) batch.Add(input);
                    else
                    {
                        hasTick = true;
                        _isTickQueued = 0;
                    }
                }

                if (hasTick) batch.Add(ReplicaInput.Tick.One);
                if (batch.Count == 0) continue;
                if (!_firstConnections.IsCompleted)
                {
                    batch.RemoveAll(
                        static input =>
                            input is ReplicaInput.FromPeer or ReplicaInput.SnapshotReceived or ReplicaInput.Tick);
                }

                Interlocked.Exchange(ref _pendingRead, null);
                if (_stopping.IsCancellationRequested || _expelled.Task.IsCompleted)
                {
                    FailUnprocessed(batch);
                }
                else
                {
                    _core.RunIteration(batch);
                    if (hasTick) _io.Tick();
                    if (_core.Node.HasLostEntries) ExpelForLostEntries();
                }

                batch.Clear();
            }
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
        finally
        {
            _core.Abandon();
            while (_inputs.Reader.TryRead(out var late)) FailUnprocessed([late]);
        }
    }

    // Fails inputs that were queued while the member was stopping. None of them was proposed or sent.
    private static void FailUnprocessed(IReadOnlyList<ReplicaInput> inputs)
    {
        foreach (var input in inputs)
        {
            if (input is ReplicaInput.Propose propose) propose.Complete(new ProposalOutcome.NotLeader(null));
            if (input is ReplicaInput.Read read) read.Complete(null);
            if (input is ReplicaInput.ChangeMembers change)
            {
                change.Complete(new MembershipOutcome.Rejected(MembershipProblem.NoLeader, "the member is stopping"));
            }

            if (input is ReplicaInput.CaptureImage image) image.Complete(null);
            if (input is ReplicaInput.MoveAnnounced move) move.Complete(null);
        }
    }

    private void Tick()
    {
        // Wait for multiples of the interval, so that late wake-ups do not add up.
        var time = _options.TimeProvider;
        var interval = _options.Tick.TotalMilliseconds;
        var started = time.GetTimestamp();
        while (!_stopping.Token.WaitHandle.WaitOne(
            (int)Math.Ceiling(interval - (time.GetElapsedTime(started).TotalMilliseconds % interval))))
        {
            // Queue at most one tick, so that a lagging loop does not mistake old ticks for elapsed time.
            if (Interlocked.Exchange(ref _isTickQueued, 1) == 0) Post(ReplicaInput.Tick.One);
        }
    }

    // The new disk ID outlasts a restart, and makes peers of every release reject this member.
    private void ExpelForLostEntries()
    {
        _storage.ReplaceDiskId((ulong)Random.Shared.NextInt64(1, long.MaxValue));
        Expel($"the data of member {_options.Name} is gone: it lacks entries that it has acknowledged, so its disk was "
            + $"reverted or replaced by a copy. {ReplacementAdvice.For(_options.Name)}");
    }

    /// <summary>Enqueues an input that must not be dropped. Blocks if the queue is full.</summary>
    private void Post(ReplicaInput input)
    {
        if (!TryWrite(input)) TryPostAsync(input, CancellationToken.None).AsTask().GetAwaiter().GetResult();
    }

    private async ValueTask<bool> TryPostAsync(ReplicaInput input, CancellationToken cancellationToken)
    {
        if (TryWrite(input)) return true;
        try
        {
            await _inputs.Writer.WriteAsync(input, cancellationToken);
            _loopThread.RunIfIdle();
            return true;
        }
        catch (ChannelClosedException)
        {
            return false;
        }
    }

    // The thread that posts to an idle loop runs the iteration itself. The disk thread thus completes a durable write's
    // caller without waking another thread.
    private bool TryWrite(ReplicaInput input)
    {
        if (!_inputs.Writer.TryWrite(input)) return false;
        _loopThread.RunIfIdle();
        return true;
    }

    private void StopLoop()
    {
        _inputs.Writer.TryComplete();
        _loopThread.Stop();
    }

    private void SetDiskFull(string? problem)
    {
        if (problem != _diskFull && problem is not null) _options.Logger.LogError("{Problem}", problem);
        if (problem != _diskFull && problem is null)
        {
            _options.Logger.LogInformation("disk space is available again in {Directory}", _options.DataDirectory);
        }

        _diskFull = problem;
        Post(new ReplicaInput.DiskFull(problem));
    }

    private void Fail(Exception exception)
    {
        if (Interlocked.Exchange(ref _hasFailed, 1) != 0) return;
        StopLoop();
        _options.Fatal(exception);
    }
}
