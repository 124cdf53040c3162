using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Wire;
using ControlPlane.Client;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Nodes;

/// <summary>
/// Registers nodes, renews their Leases and reports their status. A fixed pool of workers serves any number of nodes,
/// and renewals are spread evenly over the interval.
/// </summary>
internal sealed class NodeKeeper : IAsyncDisposable
{
    public const string LeaseNamespace = "kube-node-lease";

    // Enough to fill a server's write batches without starving other clients.
    private const int WorkersMax = 48;

    // A status update costs a server about as much as this many Lease renewals.
    private const int RenewalsPerStatusMin = 10;

    private readonly IResourceClient _client;
    private readonly TimeProvider _time;
    private readonly NodeKeeperOptions _options;
    private readonly IReadOnlyList<KeptNode> _nodes;
    private readonly Func<NodePressure> _pressure;
    private readonly Action<Node> _seen;
    private readonly Namesakes _namesakes;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _accepted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _registered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<Node> _withoutRange = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Pace _pace;
    private Task[] _workers = [];
    private int _registeredCount;

    /// <param name="pressure">Called at every renewal.</param>
    /// <param name="seen">Called with the Node from the API at registration and periodically afterward.</param>
    public NodeKeeper(IResourceClient client, TimeProvider time, NodeKeeperOptions options,
        IReadOnlyList<NodeIdentity> nodes, Func<NodePressure> pressure, Action<Node> seen)
    {
        _client = client;
        _time = time;
        _options = options;
        _nodes = [.. nodes.Select(node => new KeptNode(node))];
        _pressure = pressure;
        _seen = seen;
        _pace = new(options.GracePeriod);
        _namesakes = new(client, time, options.Logger);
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
        _workers = [.. Enumerable.Range(0, workers)
            .Select(worker => Task.Run(() => KeepAsync(worker, workers, _stopping.Token))), RequestRangeAsync()];
    }

    /// <summary>Sets the node grace period that a server announced. Leases are renewed four times per period.</summary>
    public void SetGracePeriod(TimeSpan gracePeriod)
    {
        var before = _pace;
        if (before.GracePeriod == gracePeriod) return;
        _pace = new(gracePeriod);
        before.Changed.TrySetResult();
    }

    /// <summary>
    /// Records that the leader accepted a heartbeat in place of Lease renewals (ADR 53). Thread-safe.
    /// </summary>
    public void Heed(BeatAnswer answer)
    {
        var refused = answer.Refused.ToHashSet();
        for (var index = 0; index < Math.Min(answer.Count, _nodes.Count - answer.First); index++)
        {
            _nodes[answer.First + index].Heard = refused.Contains(index) ? null : answer;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(_workers);
        _stopping.Dispose();
    }

    private async Task RequestRangeAsync()
    {
        try
        {
            var node = await _withoutRange.Task.WaitAsync(_stopping.Token);
            _seen(await new PodRangeRequester(_client, _time, _options.Logger).RequestAsync(node, _stopping.Token));
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // Shutting down.
        }
    }

    private async Task KeepAsync(int worker, int workers, CancellationToken cancellationToken)
    {
        var mine = _nodes.Where((_, index) => index % workers == worker).ToList();
        try
        {
            foreach (var kept in mine) await RegisterAsync(kept, cancellationToken);
            while (true) await RenewAtPaceAsync(mine, (double)worker / workers, _pace, cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Shutting down. The Nodes remain, and the control plane notices when their Leases expire.
        }
        catch (NodeNameTakenException taken)
        {
            // One taken name aborts the registration of all nodes.
            if (!_accepted.TrySetException(taken)) _options.Logger.LogError("{Reason}", taken.Message);
            _registered.TrySetException(taken);
            await _stopping.CancelAsync();
        }
    }

    /// <summary>Renews Leases in rounds until the interval changes.</summary>
    /// <param name="offset">From 0 to 1. Staggers the workers by that fraction of one node's time slot.</param>
    private async Task RenewAtPaceAsync(List<KeptNode> nodes, double offset, Pace pace,
        CancellationToken cancellationToken)
    {
        for (var round = _time.GetUtcNow(); ; round += pace.Interval)
        {
            for (var index = 0; index < nodes.Count; index++)
            {
                // Node k of n is due at k/n of the interval.
                var due = round + (pace.Interval * ((index + offset) / nodes.Count));
                // Skip nodes that need no renewal without setting a timer for each.
                if (index > 0 && due - _time.GetUtcNow() < pace.Interval / 4 && IsExcused(nodes[index], due)) continue;
                if (!await WaitUntilAsync(due, pace, cancellationToken)) return;
                if (!IsExcused(nodes[index], due)) await RenewAsync(nodes[index], cancellationToken);
            }

            // After a long outage, do not catch up on missed rounds.
            var now = _time.GetUtcNow();
            if (now > round + (2 * pace.Interval)) round = now - pace.Interval;
        }
    }

    /// <summary>
    /// Returns whether an acknowledged heartbeat replaces the renewal that is due. If acknowledgments stop, the next
    /// renewal comes within three intervals of the last acknowledged heartbeat, and the grace period is four.
    /// </summary>
    private bool IsExcused(KeptNode kept, DateTimeOffset due)
    {
        if (kept.Heard is not { } heard) return false;
        if (heard.SentAt > kept.RenewedAt) kept.RenewedAt = kept.LookedAt = heard.SentAt;
        return due - heard.SentAt < 2 * _pace.Interval && due - kept.LeaseWrittenAt < LeaseIntervalOf(kept)
            && !kept.HasFailed && !HasOtherPressure(kept);
    }

    private bool HasOtherPressure(KeptNode kept)
    {
        try
        {
            return kept.Pressure != _pressure();
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            // The disk cannot be queried at the moment. That must not block renewals.
            return false;
        }
    }

    // Add jitter, so that nodes that registered together do not renew together.
    private TimeSpan LeaseIntervalOf(KeptNode kept) => kept.Heard is not { } heard ? TimeSpan.Zero
        : Saturating.Seconds(heard.LeaseSeconds * (kept.Spread ??= 0.5 + _options.Chance.NextDouble()));

    /// <returns>False if the renewal interval changed during the wait.</returns>
    private async Task<bool> WaitUntilAsync(DateTimeOffset due, Pace pace, CancellationToken cancellationToken)
    {
        var wait = due - _time.GetUtcNow();
        if (wait > TimeSpan.Zero)
        {
            using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            await Task.WhenAny(Task.Delay(wait, _time, waiting.Token), pace.Changed.Task);
            await waiting.CancelAsync();
            cancellationToken.ThrowIfCancellationRequested();
        }

        return !pace.Changed.Task.IsCompleted;
    }

    private async Task RegisterAsync(KeptNode kept, CancellationToken cancellationToken)
    {
        for (var failures = 0; ;)
        {
            try
            {
                await RegisterOnceAsync(kept, cancellationToken);
                await RenewLeaseAsync(kept, cancellationToken);
                _accepted.TrySetResult();
                var count = Interlocked.Increment(ref _registeredCount);
                if (count % 1000 == 0 && count < _nodes.Count)
                {
                    _options.Logger.LogInformation("{Count} of {All} nodes registered", count, _nodes.Count);
                }

                if (count == _nodes.Count)
                {
                    if (count == 1) _options.Logger.LogInformation("node {Node} registered", kept.Identity.Name);
                    else _options.Logger.LogInformation("{Count} nodes registered", count);
                    _registered.TrySetResult();
                }

                return;
            }
            catch (Exception exception) when (IsPassing(exception, cancellationToken))
            {
                failures++;
                if (exception is ApiException { Status.Code: 401 })
                {
                    if (failures == 1)
                    {
                        _options.Logger.LogError(
                            "the API server rejected the token or certificate of node {Node}: start the agent with "
                            + "this cluster's join token (--token-file) or kubeconfig; retrying",
                            kept.Identity.Name);
                    }
                }
                else if (failures == 5)
                {
                    _options.Logger.LogWarning("cannot register node {Node}: {Reason}; retrying",
                        kept.Identity.Name, exception.Message);
                }

                await Task.Delay(
                    Backoff.Connections.After(failures, _options.Chance.NextDouble()), _time, cancellationToken);
            }
        }
    }

    private async Task RegisterOnceAsync(KeptNode kept, CancellationToken cancellationToken)
    {
        var now = _time.GetUtcNow();
        ResourceObject node;
        var isNew = true;
        try
        {
            kept.Pressure = _pressure();
            var document = Bytes(NodeDocument.Create(kept.Identity, _options.AgentId, kept.Pressure, now));
            node = await _client.CreateAsync(Node.Resource, null, document, WriteQuery.Default, cancellationToken);
        }
        catch (ApiException refusal) when (refusal.IsAlreadyExists)
        {
            isNew = false;
            var known = await _client.GetAsync(KeyOf(kept), cancellationToken);
            await _namesakes.RequireNoneAsync(known.As<Node>(), _options.AgentId, cancellationToken);

            // Use the checked resourceVersion as a precondition: if two agents claim a dead agent's node at once, one
            // gets a conflict and checks again.
            var patch = NodeDocument.OwnershipPatch(kept.Identity, _options.AgentId, known.ResourceVersion);
            node = await _client.PatchAsync(KeyOf(kept), null, PatchKind.Merge, Bytes(patch), WriteQuery.Default,
                cancellationToken);
        }

        kept.Uid = node.Uid;
        kept.StatusWrittenAt = now;
        kept.RenewedAt = now;
        kept.LookedAt = now;

        // A server may accept the status on create, or require a separate status update.
        var registered = node.As<Node>();
        _seen(registered);
        if (!kept.Identity.IsSimulated && registered.Spec.PodCIDR is null) _withoutRange.TrySetResult(registered);
        if (!isNew || registered.Status.Capacity is null)
        {
            await WriteStatusAsync(kept, isTransition: !registered.IsReady, cancellationToken);
        }
    }

    private async Task RenewAsync(KeptNode kept, CancellationToken cancellationToken)
    {
        try
        {
            // A suspended process misses renewals without seeing any error.
            var wasSilent = kept.HasFailed || _time.GetUtcNow() - kept.RenewedAt >= _pace.GracePeriod;
            await RenewLeaseAsync(kept, cancellationToken);
            wasSilent = wasSilent || await IsCalledUnreadyAsync(kept, cancellationToken);
            var statusAge = _time.GetUtcNow() - kept.StatusWrittenAt;
            if (wasSilent || HasOtherPressure(kept)
                || (statusAge >= _options.StatusInterval && statusAge / RenewalsPerStatusMin >= LeaseIntervalOf(kept)))
            {
                // After missed renewals the node may have been marked Unknown, so report Ready immediately.
                await WriteStatusAsync(kept, isTransition: wasSilent, cancellationToken);
            }

            kept.HasFailed = false;
            kept.RenewedAt = _time.GetUtcNow();
        }
        catch (ApiException refusal) when (refusal.IsNotFound)
        {
            // The Node was deleted, or the cluster was recreated.
            _options.Logger.LogWarning(
                "node {Node} no longer exists; registering it again", kept.Identity.Name);
            await RegisterAsync(kept, cancellationToken);
        }
        catch (Exception exception) when (IsPassing(exception, cancellationToken))
        {
            // Retry in the next round. A Lease survives three missed renewals.
            kept.HasFailed = true;
        }
    }

    /// <summary>
    /// Checks whether the node is marked not ready. A partitioned server can mark a live node, and only reading the
    /// Node reveals that.
    /// </summary>
    private async Task<bool> IsCalledUnreadyAsync(KeptNode kept, CancellationToken cancellationToken)
    {
        var now = _time.GetUtcNow();
        if (now - kept.LookedAt < _pace.GracePeriod) return false;
        var node = (await _client.GetAsync(KeyOf(kept), cancellationToken)).As<Node>();
        kept.LookedAt = now;
        _seen(node);
        return !node.IsReady;
    }

    private async Task WriteStatusAsync(KeptNode kept, bool isTransition, CancellationToken cancellationToken)
    {
        var now = _time.GetUtcNow();
        var pressure = _pressure();
        var patch = NodeDocument.StatusPatch(kept.Identity, pressure, now, isTransition ? now : null);
        var node = await _client.PatchAsync(
            KeyOf(kept), "status", PatchKind.StrategicMerge, Bytes(patch), WriteQuery.Default, cancellationToken);
        if (!kept.Identity.IsSimulated) _seen(node.As<Node>());
        (kept.StatusWrittenAt, kept.Pressure) = (now, pressure);
    }

    private async Task RenewLeaseAsync(KeptNode kept, CancellationToken cancellationToken)
    {
        kept.LeaseWrittenAt = _time.GetUtcNow();
        var now = Timestamps.FormatMicro(kept.LeaseWrittenAt);
        var key = new ResourceKey(Lease.Resource, LeaseNamespace, kept.Identity.Name);
        var seconds = (int)_pace.GracePeriod.TotalSeconds;
        if (kept.LeaseSeconds == seconds)
        {
            try
            {
                await _client.PatchAsync(key, null, PatchKind.Merge, Encoding.UTF8.GetBytes(
                    $$$"""{"spec":{"renewTime":"{{{now}}}"}}"""), WriteQuery.Default, cancellationToken);
                return;
            }
            catch (ApiException refusal) when (refusal.IsNotFound)
            {
                kept.LeaseSeconds = null;
            }
        }

        var spec = new JsonObject
        {
            ["holderIdentity"] = kept.Identity.Name,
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
                    ["name"] = kept.Identity.Name,
                    ["namespace"] = LeaseNamespace,

                    // Lets the garbage collector delete the Lease with the Node.
                    ["ownerReferences"] = new JsonArray(new JsonObject
                    {
                        ["apiVersion"] = "v1",
                        ["kind"] = "Node",
                        ["name"] = kept.Identity.Name,
                        ["uid"] = kept.Uid,
                    }),
                },
                ["spec"] = spec,
            };
            await _client.CreateAsync(
                Lease.Resource, LeaseNamespace, Bytes(lease), WriteQuery.Default, cancellationToken);
        }
        catch (ApiException refusal) when (refusal.IsAlreadyExists)
        {
            await _client.PatchAsync(key, null, PatchKind.Merge,
                Bytes(new JsonObject { ["spec"] = spec.DeepClone() }), WriteQuery.Default, cancellationToken);
        }

        kept.LeaseSeconds = seconds;
    }

    /// <summary>
    /// Returns whether the error is retryable, which it is unless the name is taken or the agent is stopping.
    /// </summary>
    private static bool IsPassing(Exception exception, CancellationToken cancellationToken) => exception switch
    {
        NodeNameTakenException => false,
        OperationCanceledException => !cancellationToken.IsCancellationRequested,
        _ => true,
    };

    private static ResourceKey KeyOf(KeptNode kept) => new(Node.Resource, null, kept.Identity.Name);

    private static byte[] Bytes(JsonObject document) => Encoding.UTF8.GetBytes(document.ToJsonString());

    /// <summary>The current Lease renewal interval, with a signal for when it is replaced.</summary>
    private sealed class Pace(TimeSpan gracePeriod)
    {
        public TimeSpan GracePeriod => gracePeriod;

        // Tolerates three missed renewals.
        public TimeSpan Interval => gracePeriod / 4;

        public TaskCompletionSource Changed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class KeptNode(NodeIdentity identity)
    {
        public NodeIdentity Identity => identity;

        public string Uid { get; set; } = "";

        /// <summary>The duration in the node's Lease, or null if the Lease does not exist.</summary>
        public int? LeaseSeconds { get; set; }

        public DateTimeOffset LeaseWrittenAt { get; set; }

        /// <summary>
        /// The leader's last heartbeat response. Null if there was none or the leader requested a Lease renewal.
        /// </summary>
        public BeatAnswer? Heard { get; set; }

        /// <summary>The jitter factor for the renewal interval, from 0.5 to 1.5. Null until first used.</summary>
        public double? Spread { get; set; }

        /// <summary>Whether the last renewal failed.</summary>
        public bool HasFailed { get; set; }

        public DateTimeOffset StatusWrittenAt { get; set; }

        /// <summary>The last reported pressure conditions.</summary>
        public NodePressure Pressure { get; set; }

        /// <summary>When the Node's readiness was last checked.</summary>
        public DateTimeOffset LookedAt { get; set; }

        /// <summary>The time of the last successful renewal or acknowledged heartbeat.</summary>
        public DateTimeOffset RenewedAt { get; set; }
    }
}

/// <param name="AgentId">
/// Distinguishes this agent from others with the same node name. See <see cref="Namesakes"/>.
/// </param>
/// <param name="GracePeriod">The node grace period to assume until a server announces one.</param>
/// <param name="StatusInterval">The interval at which an unchanged status is reported again.</param>
/// <param name="Logger">The agent's logger.</param>
/// <param name="Chance">The source of jitter.</param>
internal sealed record NodeKeeperOptions(string AgentId, TimeSpan GracePeriod, TimeSpan StatusInterval,
    ILogger Logger, Random Chance);
