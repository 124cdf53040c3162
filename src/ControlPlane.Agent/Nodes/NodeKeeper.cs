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

/// <summary>Keeps nodes known and alive in the API: registers them, renews their leases, repeats their status. One or
/// ten thousand: a handful of workers share them, and renewals are spread evenly over the interval.</summary>
internal sealed class NodeKeeper : IAsyncDisposable
{
    public const string LeaseNamespace = "kube-node-lease";

    // Enough to fill a server's write batches, few enough not to crowd out others.
    private const int WorkersMax = 48;

    // A status costs a server about as much as this many renewals.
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

    /// <param name="pressure">Asked at every renewal.</param>
    /// <param name="seen">Told a node as the API has it, when it is registered and now and then.</param>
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

    /// <summary>Completes when the first node is in the API: no other agent speaks for our nodes. Fails with
    /// <see cref="NodeNameTakenException"/> when one does.</summary>
    public Task WhenAccepted => _accepted.Task;

    /// <summary>Completes when every node is in the API. Fails as <see cref="WhenAccepted"/>.</summary>
    public Task WhenRegistered => _registered.Task;

    public void Start()
    {
        var workers = Math.Min(_nodes.Count, WorkersMax);
        _workers = [.. Enumerable.Range(0, workers)
            .Select(worker => Task.Run(() => KeepAsync(worker, workers, _stopping.Token))), RequestRangeAsync()];
    }

    /// <summary>A server has said after what silence it calls a node lost: from now on leases are renewed four times
    /// within it.</summary>
    public void SetGracePeriod(TimeSpan gracePeriod)
    {
        var before = _pace;
        if (before.GracePeriod == gracePeriod) return;
        _pace = new(gracePeriod);
        before.Changed.TrySetResult();
    }

    /// <summary>The leader has taken a beat in the place of renewals (ADR 53). Any thread may call this.</summary>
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
            // The agent stops.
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
            // The agent stops. Its nodes stay; when their leases run out, the control plane sees that they are gone.
        }
        catch (NodeNameTakenException taken)
        {
            // One refusal is enough: the other nodes' registration ends too.
            if (!_accepted.TrySetException(taken)) _options.Logger.LogError("{Reason}", taken.Message);
            _registered.TrySetException(taken);
            await _stopping.CancelAsync();
        }
    }

    /// <summary>Renews round by round until the pace changes.</summary>
    /// <param name="offset">0 … 1: workers stand apart by a fraction of a node's share.</param>
    private async Task RenewAtPaceAsync(List<KeptNode> nodes, double offset, Pace pace,
        CancellationToken cancellationToken)
    {
        for (var round = _time.GetUtcNow(); ; round += pace.Interval)
        {
            for (var index = 0; index < nodes.Count; index++)
            {
                // Node k of n is due at k/n of the interval.
                var due = round + (pace.Interval * ((index + offset) / nodes.Count));
                // One timer serves many nodes that have nothing to do.
                if (index > 0 && due - _time.GetUtcNow() < pace.Interval / 4 && IsExcused(nodes[index], due)) continue;
                if (!await WaitUntilAsync(due, pace, cancellationToken)) return;
                if (!IsExcused(nodes[index], due)) await RenewAsync(nodes[index], cancellationToken);
            }

            // After a long absence of the server the rounds that were missed are not made up for.
            var now = _time.GetUtcNow();
            if (now > round + (2 * pace.Interval)) round = now - pace.Interval;
        }
    }

    /// <summary>Whether a beat stands for the renewal that is due. If answers stop, the next renewal comes within three
    /// intervals of the last beat that was heard, and the grace has four.</summary>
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
            // The disk cannot be asked now. Renewals must go on all the same.
            return false;
        }
    }

    // Nodes that registered together do not come back together.
    private TimeSpan LeaseIntervalOf(KeptNode kept) => kept.Heard is not { } heard ? TimeSpan.Zero
        : Saturating.Seconds(heard.LeaseSeconds * (kept.Spread ??= 0.5 + _options.Chance.NextDouble()));

    /// <returns>False when the pace has changed meanwhile.</returns>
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
                            "the servers do not accept the token or certificate of node {Node}: start the agent with "
                            + "this cluster's join token (--token-file) or kubeconfig; still trying",
                            kept.Identity.Name);
                    }
                }
                else if (failures == 5)
                {
                    _options.Logger.LogWarning("node {Node} could not be registered yet: {Reason}; still trying",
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

            // With the revision that was judged: of two agents that find a dead one's node at once, one is refused here
            // and judges again.
            var patch = NodeDocument.OwnershipPatch(kept.Identity, _options.AgentId, known.ResourceVersion);
            node = await _client.PatchAsync(KeyOf(kept), null, PatchKind.Merge, Bytes(patch), WriteQuery.Default,
                cancellationToken);
        }

        kept.Uid = node.Uid;
        kept.StatusWrittenAt = now;
        kept.RenewedAt = now;
        kept.LookedAt = now;

        // A server may take the status of a new node at once, or want it separately.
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
            // A process that was suspended has not failed in anything, and was silent all the same.
            var wasSilent = kept.HasFailed || _time.GetUtcNow() - kept.RenewedAt >= _pace.GracePeriod;
            await RenewLeaseAsync(kept, cancellationToken);
            wasSilent = wasSilent || await IsCalledUnreadyAsync(kept, cancellationToken);
            var statusAge = _time.GetUtcNow() - kept.StatusWrittenAt;
            if (wasSilent || HasOtherPressure(kept)
                || (statusAge >= _options.StatusInterval && statusAge / RenewalsPerStatusMin >= LeaseIntervalOf(kept)))
            {
                // After a silence the control plane may have called the node unknown: say at once that it is ready.
                await WriteStatusAsync(kept, isTransition: wasSilent, cancellationToken);
            }

            kept.HasFailed = false;
            kept.RenewedAt = _time.GetUtcNow();
        }
        catch (ApiException refusal) when (refusal.IsNotFound)
        {
            // A user deleted the node, or the cluster is a new one.
            _options.Logger.LogWarning(
                "node {Node} is no longer known to the API; registering it again", kept.Identity.Name);
            await RegisterAsync(kept, cancellationToken);
        }
        catch (Exception exception) when (IsPassing(exception, cancellationToken))
        {
            // The next round is the retry: a lease outlives three missed renewals.
            kept.HasFailed = true;
        }
    }

    /// <summary>A server that was cut off takes a living node for lost. Only a look at the node shows it.</summary>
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

                    // So that the lease goes when the node is deleted.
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

    /// <summary>Whether trying again may help: the agent is neither refused nor being stopped.</summary>
    private static bool IsPassing(Exception exception, CancellationToken cancellationToken) => exception switch
    {
        NodeNameTakenException => false,
        OperationCanceledException => !cancellationToken.IsCancellationRequested,
        _ => true,
    };

    private static ResourceKey KeyOf(KeptNode kept) => new(Node.Resource, null, kept.Identity.Name);

    private static byte[] Bytes(JsonObject document) => Encoding.UTF8.GetBytes(document.ToJsonString());

    /// <summary>The interval at which leases are renewed, until it changes.</summary>
    private sealed class Pace(TimeSpan gracePeriod)
    {
        public TimeSpan GracePeriod => gracePeriod;

        // Three renewals may be lost.
        public TimeSpan Interval => gracePeriod / 4;

        public TaskCompletionSource Changed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class KeptNode(NodeIdentity identity)
    {
        public NodeIdentity Identity => identity;

        public string Uid { get; set; } = "";

        /// <summary>The duration its lease was written with; null: there is none.</summary>
        public int? LeaseSeconds { get; set; }

        public DateTimeOffset LeaseWrittenAt { get; set; }

        /// <summary>The leader's last answer to a beat. Null: there was none, or it wants the lease renewed.</summary>
        public BeatAnswer? Heard { get; set; }

        /// <summary>Its factor on the mean time between renewals, 0.5 to 1.5. Null: not drawn yet.</summary>
        public double? Spread { get; set; }

        /// <summary>The last renewal did not reach the API.</summary>
        public bool HasFailed { get; set; }

        public DateTimeOffset StatusWrittenAt { get; set; }

        /// <summary>As the API was last told.</summary>
        public NodePressure Pressure { get; set; }

        /// <summary>The last look at what the API says of the node.</summary>
        public DateTimeOffset LookedAt { get; set; }

        /// <summary>The last sign of life that reached the API.</summary>
        public DateTimeOffset RenewedAt { get; set; }
    }
}

/// <param name="AgentId">What tells this agent from others with its name: see <see cref="Namesakes"/>.</param>
/// <param name="GracePeriod">Silence after which a node counts as lost, until a server says otherwise.</param>
/// <param name="StatusInterval">How often the status is repeated when nothing changes.</param>
/// <param name="Logger">Takes progress and troubles.</param>
/// <param name="Chance">Spreads retries.</param>
internal sealed record NodeKeeperOptions(string AgentId, TimeSpan GracePeriod, TimeSpan StatusInterval,
    ILogger Logger, Random Chance);
