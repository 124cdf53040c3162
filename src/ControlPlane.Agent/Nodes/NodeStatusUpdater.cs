using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Api.Wire;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Nodes;

/// <summary>
/// Registers nodes, renews their Leases and reports their status. A fixed pool of workers serves any number of nodes,
/// and renewals are spread evenly over the interval.
/// </summary>
internal sealed class NodeStatusUpdater : IAgentComponent, IAsyncDisposable
{
    public const string LeaseNamespace = "kube-node-lease";

    // Enough to fill a server's write batches without starving other clients.
    private const int WorkersMax = 48;

    // A status update costs a server about as much as this many Lease renewals.
    private const int RenewalsPerStatusMin = 10;

    // Also how long a boot is delayed if the agent starts before the host has its address.
    private static readonly TimeSpan FencedRetryInterval = TimeSpan.FromSeconds(2);

    private readonly IResourceClient _client;
    private readonly TimeProvider _time;
    private readonly NodeStatusUpdaterOptions _options;
    private readonly IReadOnlyList<ManagedNode> _nodes;
    private readonly Func<NodePressure> _pressure;
    private readonly Action<Node> _onNodeRead;
    private readonly NodeOwnership _ownership;
    private readonly TaskSupervisor _tasks;
    private readonly TaskCompletionSource _accepted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _registered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<Node> _withoutRange = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile RenewalSchedule _schedule;
    private int _registeredCount;
    private volatile string? _movedTo;

    /// <param name="pressure">Called at every renewal.</param>
    /// <param name="onNodeRead">Called with the Node from the API at registration and periodically afterward.</param>
    public NodeStatusUpdater(IResourceClient client, TimeProvider time, NodeStatusUpdaterOptions options,
        IReadOnlyList<NodeIdentity> nodes, Func<NodePressure> pressure, Action<Node> onNodeRead)
    {
        _client = client;
        _time = time;
        _options = options;
        _nodes = [.. nodes.Select(node => new ManagedNode(node))];
        _pressure = () => pressure() with { MovedTo = _movedTo };
        _onNodeRead = onNodeRead;
        _schedule = new(options.GracePeriod);
        _tasks = new(options.Logger, time);
        _ownership = new(client, time, options.Logger);
    }

    /// <summary>
    /// Completes when the first node is registered, which shows that no other agent owns these nodes. Otherwise fails
    /// with <see cref="NodeNameTakenException"/>.
    /// </summary>
    public Task WhenAccepted => _accepted.Task;

    /// <summary>Completes when all nodes are registered. Fails like <see cref="WhenAccepted"/>.</summary>
    public Task WhenRegistered => _registered.Task;

    public void Start()
    {
        var workers = Math.Min(_nodes.Count, WorkersMax);
        foreach (var worker in Enumerable.Range(0, workers))
        {
            var mine = _nodes.Where((_, index) => index % workers == worker).ToList();
            var unregistered = new Queue<ManagedNode>(mine);
            _tasks.Run("node-leases",
                stopping => Task.Run(() => RunWorkerAsync(mine, unregistered, (double)worker / workers, stopping)));
        }

        _tasks.Run("pod-cidr-request", RequestRangeAsync);
    }

    /// <summary>Sets the node grace period that a server announced. Leases are renewed four times per period.</summary>
    public void SetGracePeriod(TimeSpan gracePeriod)
    {
        if (_schedule.GracePeriod != gracePeriod) Reschedule(gracePeriod);
    }

    /// <summary>Starts the next round of renewals at once, which reports a changed pressure. Thread-safe.</summary>
    public void ReportNow() => Reschedule(_schedule.GracePeriod);

    /// <summary>
    /// Records that the leader accepted a heartbeat in place of Lease renewals (ADR 10). Thread-safe.
    /// </summary>
    public void OnHeartbeatAck(BeatAnswer response)
    {
        var rejected = response.Refused.ToHashSet();
        for (var index = 0; index < Math.Min(response.Count, _nodes.Count - response.First); index++)
        {
            _nodes[response.First + index].LastAck = rejected.Contains(index) ? null : response;
        }
    }

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private void Reschedule(TimeSpan gracePeriod) =>
        Interlocked.Exchange(ref _schedule, new RenewalSchedule(gracePeriod)).Changed.TrySetResult();

    private async Task RequestRangeAsync(CancellationToken cancellationToken)
    {
        var node = await _withoutRange.Task.WaitAsync(cancellationToken);
        _onNodeRead(await new PodCidrRequester(_client, _time, _options.Logger).RequestAsync(node, cancellationToken));
    }

    /// <param name="unregistered">Outlives a restart of the worker, so that no node is counted twice.</param>
    private async Task RunWorkerAsync(
        List<ManagedNode> nodes, Queue<ManagedNode> unregistered, double offset, CancellationToken cancellationToken)
    {
        try
        {
            while (unregistered.TryPeek(out var managed))
            {
                await RegisterAsync(managed, cancellationToken);
                unregistered.Dequeue();
            }

            while (true) await RenewOnScheduleAsync(nodes, offset, _schedule, cancellationToken);
        }
        catch (NodeNameTakenException taken)
        {
            // One taken name aborts the registration of all nodes.
            if (!_accepted.TrySetException(taken)) _options.Logger.LogError("{Reason}", taken.Message);
            _registered.TrySetException(taken);
            await _tasks.CancelAsync();
        }
    }

    /// <summary>Renews Leases in rounds until the interval changes.</summary>
    /// <param name="offset">From 0 to 1. Staggers the workers by that fraction of one node's time slot.</param>
    private async Task RenewOnScheduleAsync(List<ManagedNode> nodes, double offset, RenewalSchedule schedule,
        CancellationToken cancellationToken)
    {
        for (var round = _time.GetUptime(); ; round += schedule.Interval)
        {
            for (var index = 0; index < nodes.Count; index++)
            {
                // Node k of n is due at k/n of the interval.
                var due = round + (schedule.Interval * ((index + offset) / nodes.Count));
                // Skip nodes that need no renewal without setting a timer for each.
                if (index > 0 && due - _time.GetUptime() < schedule.Interval / 4 && CanSkipRenewal(nodes[index], due))
                {
                    continue;
                }

                if (!await WaitUntilAsync(due, schedule, cancellationToken)) return;
                if (!CanSkipRenewal(nodes[index], due)) await RenewAsync(nodes[index], cancellationToken);
            }

            // After a long outage, do not catch up on missed rounds.
            var now = _time.GetUptime();
            if (now > round + (2 * schedule.Interval)) round = now - schedule.Interval;
        }
    }

    /// <summary>
    /// Returns whether an acknowledged heartbeat replaces the renewal that is due. If acknowledgments stop, the next
    /// renewal comes within three intervals of the last acknowledged heartbeat, and the grace period is four.
    /// </summary>
    private bool CanSkipRenewal(ManagedNode managed, TimeSpan due)
    {
        if (managed.LastAck is not { } ack) return false;
        var sentAt = new TimeSpan(ack.SentAt.UtcTicks);
        if (sentAt > managed.RenewedAt) managed.RenewedAt = managed.CheckedAt = sentAt;
        // The leader acknowledges only ready nodes, so an outage before that left no status to repair.
        if (sentAt > managed.LeaseWrittenAt) managed.HasFailed = false;
        return due - sentAt < 2 * _schedule.Interval && due - managed.LeaseWrittenAt < LeaseIntervalOf(managed)
            && !managed.HasFailed && !HasPressureChanged(managed)
            && _movedTo is null && _options.Fence is not { Address.IsLost: true };
    }

    private bool HasPressureChanged(ManagedNode managed)
    {
        try
        {
            return managed.Pressure != _pressure();
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            // The disk cannot be queried at the moment. That must not block renewals.
            return false;
        }
    }

    // Add jitter, so that nodes that registered together do not renew together.
    private TimeSpan LeaseIntervalOf(ManagedNode managed) => managed.LastAck is not { } ack ? TimeSpan.Zero
        : Saturating.Seconds(ack.LeaseSeconds * (managed.Jitter ??= 0.5 + _options.Random.NextDouble()));

    /// <returns>False if the renewal interval changed during the wait.</returns>
    private async Task<bool> WaitUntilAsync(
        TimeSpan due, RenewalSchedule schedule, CancellationToken cancellationToken)
    {
        var wait = due - _time.GetUptime();
        if (wait > TimeSpan.Zero)
        {
            using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            await Task.WhenAny(Task.Delay(wait, _time, waiting.Token), schedule.Changed.Task);
            await waiting.CancelAsync();
            cancellationToken.ThrowIfCancellationRequested();
        }

        return !schedule.Changed.Task.IsCompleted;
    }

    private async Task RegisterAsync(ManagedNode managed, CancellationToken cancellationToken)
    {
        string? lastRejection = null;
        for (var failures = 0; ;)
        {
            try
            {
                await RegisterOnceAsync(managed, cancellationToken);
                await RenewLeaseAsync(managed, cancellationToken);
                _accepted.TrySetResult();
                var count = Interlocked.Increment(ref _registeredCount);
                if (count % 1000 == 0 && count < _nodes.Count)
                {
                    _options.Logger.LogInformation("{Count} of {All} nodes registered", count, _nodes.Count);
                }

                if (count == _nodes.Count)
                {
                    if (count == 1) _options.Logger.LogInformation("node {Node} registered", managed.Identity.Name);
                    else _options.Logger.LogInformation("{Count} nodes registered", count);
                    _registered.TrySetResult();
                }

                return;
            }
            catch (NodeFencedException fenced)
            {
                if (fenced.Message != lastRejection) _options.Logger.LogError("{Reason}", fenced.Message);
                lastRejection = fenced.Message;
                await Task.Delay(FencedRetryInterval, _time, cancellationToken);
            }
            catch (Exception exception) when (IsRetryable(exception, cancellationToken))
            {
                failures++;
                if (exception is ApiException { Status.Code: 401 })
                {
                    var isRemoved = RemovedHost.IsRejection(exception);
                    if (isRemoved) _options.Fence?.OnRemoved();
                    if (exception.Message != lastRejection) LogUnauthorized(managed.Identity.Name, isRemoved);
                    lastRejection = exception.Message;
                }
                else if (failures == 5)
                {
                    _options.Logger.LogWarning("cannot register node {Node}: {Reason}; retrying",
                        managed.Identity.Name, exception.Message);
                }

                await Task.Delay(
                    Backoff.Connections.After(failures, _options.Random.NextDouble()), _time, cancellationToken);
            }
        }
    }

    private void LogUnauthorized(string node, bool isRemoved)
    {
        if (isRemoved)
        {
            _options.Logger.LogError(
                "node {Node} was removed with `controlplane host remove`, so no pod starts. To join again, run "
                + "`controlplane setup`", node);
            return;
        }

        _options.Logger.LogError(
            "the API server rejected the token or certificate of node {Node}: run `controlplane setup`, or start the "
            + "agent with this cluster's join token (--token-file) or kubeconfig; retrying", node);
    }

    private async Task RegisterOnceAsync(ManagedNode managed, CancellationToken cancellationToken)
    {
        var now = _time.GetUptime();
        var wallTime = _time.GetUtcNow();
        ResourceObject node;
        var isNew = true;
        var name = managed.Identity.Name;
        var fence = _options.Fence;
        if (fence is { Address.IsLost: true } && await _client.FindAsync(KeyOf(managed), cancellationToken) is null)
        {
            await fence.EnsureMayTakeAsync(name, null, cancellationToken);
        }

        try
        {
            CheckAddress();
            managed.Pressure = _pressure();
            var created = NodeDocument.Create(managed.Identity, _options.AgentId, managed.Pressure, wallTime);
            fence?.AddClaim(created.Object("metadata", "annotations")!, isPatch: false);
            var document = Bytes(created);
            node = await _client.CreateAsync(Node.Resource, null, document, WriteQuery.Default, cancellationToken);
        }
        catch (ApiException rejection) when (rejection.IsAlreadyExists)
        {
            isNew = false;
            var known = await _client.GetAsync(KeyOf(managed), cancellationToken);
            await _ownership.EnsureNoLiveOwnerAsync(known.As<Node>(), _options.AgentId, cancellationToken);
            if (fence is not null) await fence.EnsureMayTakeAsync(name, known.As<Node>(), cancellationToken);

            // Use the checked resourceVersion as a precondition: if two agents claim a dead agent's node at once, one
            // gets a conflict and checks again.
            var patch = NodeDocument.OwnershipPatch(managed.Identity, _options.AgentId, known.ResourceVersion);
            fence?.AddClaim(patch.Object("metadata", "annotations")!, isPatch: true);
            node = await _client.MergePatchAsync(KeyOf(managed), patch, cancellationToken);
        }

        fence?.OnAccepted();
        managed.Uid = node.Uid;
        managed.StatusWrittenAt = now;
        managed.RenewedAt = now;
        managed.CheckedAt = now;

        // A server may accept the status on create, or require a separate status update.
        var registered = node.As<Node>();
        _onNodeRead(registered);
        if (!managed.Identity.IsSimulated && registered.Spec.PodCIDR is null) _withoutRange.TrySetResult(registered);
        if (!isNew || registered.Status.Capacity is null)
        {
            await WriteStatusAsync(managed, isTransition: !registered.IsReady, cancellationToken);
        }
    }

    private async Task RenewAsync(ManagedNode managed, CancellationToken cancellationToken)
    {
        try
        {
            // A suspended process misses renewals without seeing any error.
            var missedRenewals = managed.HasFailed || _time.GetUptime() - managed.RenewedAt >= _schedule.GracePeriod;
            await RenewLeaseAsync(managed, cancellationToken);

            // Without its address, this host may be a copy, which must notice the original before it writes a status.
            var isCheckDue = missedRenewals || _time.GetUptime() - managed.CheckedAt >= _schedule.GracePeriod
                || _options.Fence is { Address.IsLost: true };
            CheckAddress();
            var isMarked = isCheckDue && await IsMarkedNotReadyAsync(managed, cancellationToken);
            var statusAge = _time.GetUptime() - managed.StatusWrittenAt;
            if (missedRenewals || isMarked || HasPressureChanged(managed)
                || (statusAge >= _options.StatusInterval
                    && statusAge / RenewalsPerStatusMin >= LeaseIntervalOf(managed)))
            {
                // After missed renewals the node may be about to be marked Unknown, so report Ready in any case.
                await WriteStatusAsync(managed, isTransition: isMarked, cancellationToken);
            }

            managed.HasFailed = false;
            managed.RenewedAt = _time.GetUptime();
        }
        catch (ApiException rejection) when (rejection.IsNotFound)
        {
            // The Node was deleted, or the cluster was recreated.
            _options.Logger.LogWarning(
                "node {Node} no longer exists; registering it again", managed.Identity.Name);
            await RegisterAsync(managed, cancellationToken);
        }
        catch (NodeFencedException)
        {
            // The agent exits. Until then it must not renew the other agent's Lease.
            await _tasks.CancelAsync();
        }
        catch (Exception exception) when (IsRetryable(exception, cancellationToken))
        {
            // Retry in the next round. A Lease survives three missed renewals.
            managed.HasFailed = true;
        }
    }

    /// <summary>
    /// Checks whether the node is marked not ready. A partitioned server can mark a live node, and only reading the
    /// Node reveals that.
    /// </summary>
    private async Task<bool> IsMarkedNotReadyAsync(ManagedNode managed, CancellationToken cancellationToken)
    {
        var now = _time.GetUptime();
        var stored = await _client.GetAsync(KeyOf(managed), cancellationToken);
        var node = stored.As<Node>();
        var isReclaimed = _options.Fence is { } fence && await fence.MustClaimAgainAsync(node, cancellationToken);
        if (isReclaimed)
        {
            try
            {
                // One missed ping does not show that a successor with another agent ID is gone.
                await _ownership.EnsureNoLiveOwnerAsync(node, _options.AgentId, cancellationToken);
            }
            catch (NodeNameTakenException taken)
            {
                throw _options.Fence!.GiveUpNode(taken.Message);
            }

            var patch = NodeDocument.OwnershipPatch(managed.Identity, _options.AgentId, stored.ResourceVersion);
            _options.Fence!.AddClaim(patch.Object("metadata", "annotations")!, isPatch: true);
            await _client.MergePatchAsync(KeyOf(managed), patch, cancellationToken);
        }

        managed.CheckedAt = now;
        _onNodeRead(node);
        if (managed.Pressure.MovedTo is not null)
        {
            return node.Status.Conditions.Find("Ready")?.Reason != Node.AddressLostReason;
        }

        return (!node.IsReady || isReclaimed) && !managed.Pressure.IsShuttingDown;
    }

    private void CheckAddress() =>
        _movedTo = _options.Fence is { Address: { IsLost: true } address } ? address.Actual : null;

    private async Task WriteStatusAsync(ManagedNode managed, bool isTransition, CancellationToken cancellationToken)
    {
        var now = _time.GetUtcNow();
        var pressure = _pressure();
        var patch = NodeDocument.StatusPatch(
            managed.Identity, pressure, managed.Pressure, now, isTransition ? now : null);
        var node = await _client.PatchAsync(
            KeyOf(managed), "status", PatchKind.StrategicMerge, Bytes(patch), WriteQuery.Default, cancellationToken);
        if (!managed.Identity.IsSimulated) _onNodeRead(node.As<Node>());
        managed.StatusWrittenAt = _time.GetUptime();
        managed.Pressure = pressure;
    }

    private async Task RenewLeaseAsync(ManagedNode managed, CancellationToken cancellationToken)
    {
        managed.LeaseWrittenAt = _time.GetUptime();
        var now = Timestamps.FormatMicro(_time.GetUtcNow());
        var key = new ResourceKey(Lease.Resource, LeaseNamespace, managed.Identity.Name);
        var seconds = (int)_schedule.GracePeriod.TotalSeconds;
        if (managed.LeaseSeconds == seconds)
        {
            try
            {
                await _client.PatchAsync(key, null, PatchKind.Merge, Encoding.UTF8.GetBytes(
                    $$$"""{"spec":{"renewTime":"{{{now}}}"}}"""), WriteQuery.Default, cancellationToken);
                return;
            }
            catch (ApiException rejection) when (rejection.IsNotFound)
            {
                managed.LeaseSeconds = null;
            }
        }

        var spec = new JsonObject
        {
            ["holderIdentity"] = managed.Identity.Name,
            ["leaseDurationSeconds"] = seconds,
            ["renewTime"] = now,
        };
        try
        {
            var lease = new JsonObject
            {
                ["apiVersion"] = "coordination.k8s.io/v1",
                ["kind"] = "Lease",
                ["metadata"] = new JsonObject
                {
                    ["name"] = managed.Identity.Name,
                    ["namespace"] = LeaseNamespace,

                    // Lets the garbage collector delete the Lease with the Node.
                    ["ownerReferences"] = new JsonArray(new JsonObject
                    {
                        ["apiVersion"] = "v1",
                        ["kind"] = "Node",
                        ["name"] = managed.Identity.Name,
                        ["uid"] = managed.Uid,
                    }),
                },
                ["spec"] = spec,
            };
            await _client.CreateAsync(
                Lease.Resource, LeaseNamespace, Bytes(lease), WriteQuery.Default, cancellationToken);
        }
        catch (ApiException rejection) when (rejection.IsAlreadyExists)
        {
            await _client.MergePatchAsync(key, new JsonObject { ["spec"] = spec.DeepClone() }, cancellationToken);
        }

        managed.LeaseSeconds = seconds;
    }

    /// <summary>
    /// Returns whether the error is retryable, which it is unless the name is taken or the agent is stopping.
    /// </summary>
    private static bool IsRetryable(Exception exception, CancellationToken cancellationToken) => exception switch
    {
        NodeNameTakenException => false,
        OperationCanceledException => !cancellationToken.IsCancellationRequested,
        _ => true,
    };

    private static ResourceKey KeyOf(ManagedNode managed) => new(Node.Resource, null, managed.Identity.Name);

    private static byte[] Bytes(JsonObject document) => Encoding.UTF8.GetBytes(document.ToJsonString());

    /// <summary>The current Lease renewal interval, with a signal for when it is replaced.</summary>
    private sealed class RenewalSchedule(TimeSpan gracePeriod)
    {
        public TimeSpan GracePeriod => gracePeriod;

        // Tolerates three missed renewals.
        public TimeSpan Interval => gracePeriod / 4;

        public TaskCompletionSource Changed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    /// <summary>Its times are those of the monotonic clock.</summary>
    private sealed class ManagedNode(NodeIdentity identity)
    {
        public NodeIdentity Identity => identity;

        public string Uid { get; set; } = "";

        /// <summary>The duration in the node's Lease, or null if the Lease does not exist.</summary>
        public int? LeaseSeconds { get; set; }

        public TimeSpan LeaseWrittenAt { get; set; }

        /// <summary>
        /// The leader's last heartbeat response. Null if there was none or the leader requested a Lease renewal.
        /// </summary>
        public BeatAnswer? LastAck { get; set; }

        /// <summary>The jitter factor for the renewal interval, from 0.5 to 1.5. Null until first used.</summary>
        public double? Jitter { get; set; }

        /// <summary>Whether the last renewal failed.</summary>
        public bool HasFailed { get; set; }

        public TimeSpan StatusWrittenAt { get; set; }

        /// <summary>The last reported pressure conditions.</summary>
        public NodePressure Pressure { get; set; }

        /// <summary>When the Node's readiness was last checked.</summary>
        public TimeSpan CheckedAt { get; set; }

        /// <summary>The time of the last successful renewal or acknowledged heartbeat.</summary>
        public TimeSpan RenewedAt { get; set; }
    }
}

/// <param name="AgentId">
/// Distinguishes this agent from others with the same node name. See <see cref="NodeOwnership"/>.
/// </param>
/// <param name="GracePeriod">The node grace period to assume until a server announces one.</param>
/// <param name="StatusInterval">The interval at which an unchanged status is reported again.</param>
/// <param name="Logger">The agent's logger.</param>
/// <param name="Random">The source of jitter.</param>
internal sealed record NodeStatusUpdaterOptions(string AgentId, TimeSpan GracePeriod, TimeSpan StatusInterval,
    ILogger Logger, Random Random)
{
    /// <summary>Null for simulated nodes, which have no host.</summary>
    public NodeFence? Fence { get; init; }
}
