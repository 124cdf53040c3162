using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Client.Http;

namespace ControlPlane.Agent.Nodes;

/// <summary>
/// Keeps a copy of a host, which has the same <see cref="AgentId"/>, from acting as its node (ADR 247). Thread-safe.
/// </summary>
internal sealed class NodeFence(IResourceClient client, HostAddress address, TimeProvider time)
{
    private readonly DuplicateAgentReporter _reporter = new(client, time);
    private readonly TaskCompletionSource<string> _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isRejected;
    private volatile bool _isAccepted;

    /// <summary>A random ID of this process.</summary>
    public string Instance { get; } = Guid.NewGuid().ToString();

    public HostAddress Address => address;

    /// <summary>Returns the instances of a node's agents that respond.</summary>
    public Func<string, CancellationToken, Task<List<string>>> PingAsync { get; init; } = (node, stop) =>
        client is HttpResourceClient http
            ? LiveAgents.ReadAsync(http.Connection, node, stop)
            : Task.FromResult(new List<string>());

    /// <summary>Returns whether containers run on this host, which a rejected agent must then stop.</summary>
    public Func<bool> HasContainers { get; set; } = () => false;

    /// <summary>Returns whether this host has local volumes.</summary>
    public Func<bool> HasVolumes { get; set; } = () => false;

    /// <summary>Completes with the reason if another agent has the node while this one may be running pods.</summary>
    public Task<string> WhenLost => _lost.Task;

    /// <summary>Whether this host must start no pod and hold no floating address, even without a server.</summary>
    public bool IsClosed => _isRejected || (!_isAccepted && address.IsLost && HasVolumes());

    /// <summary>Adds this agent's claim to a Node's annotations.</summary>
    /// <param name="isPatch">Whether to remove an earlier claim with a null.</param>
    public void AddClaim(JsonObject annotations, bool isPatch)
    {
        annotations[Node.InstanceAnnotation] = Instance;
        if (address.IsHeld) annotations[Node.HeldAddressAnnotation] = address.Value;
        else if (isPatch) annotations[Node.HeldAddressAnnotation] = null;
    }

    /// <summary>Completes if this agent may take the node.</summary>
    /// <param name="node">Null if it does not exist.</param>
    /// <exception cref="NodeFencedException">It may not, for now.</exception>
    public async Task EnsureMayTakeAsync(string name, Node? node, CancellationToken cancellationToken)
    {
        var reason = await FindAddressObjectionAsync(name, node, cancellationToken);
        var isOwnedElsewhere = node is not null && await HasLiveOwnerAsync(node, cancellationToken);
        if (isOwnedElsewhere) reason = DescribeDuplicate(node!);
        if (reason is null) return;

        // Only from the second rejection on, when the states of the pods on disk are known.
        if (isOwnedElsewhere && _isRejected && HasContainers()) _lost.TrySetResult(reason);
        _isRejected = true;
        if (node is not null) await _reporter.ReportAsync(node, reason, cancellationToken);
        throw new NodeFencedException(reason);
    }

    /// <summary>Closes the fence of a <see cref="RemovedHost"/>, whose pods have successors.</summary>
    public void OnRemoved() => _isRejected = true;

    public void OnAccepted()
    {
        address.Record();
        _isAccepted = true;
        _isRejected = false;
    }

    /// <summary>Returns whether a running agent must claim its node again, as after a restore of the cluster.</summary>
    /// <exception cref="NodeFencedException">Another agent has taken it. <see cref="WhenLost"/> completes.</exception>
    public async Task<bool> MustClaimAgainAsync(Node node, CancellationToken cancellationToken)
    {
        var owner = AnnotationOf(node, Node.InstanceAnnotation);
        if (owner == Instance && !address.IsLost) return false;
        if (IsTakenByCopy(node)) return true;

        // The host that holds the address may not have opened its stream yet.
        var isTakenByHolder = owner != Instance && address.IsLost
            && AnnotationOf(node, Node.HeldAddressAnnotation) is not null;
        if (!isTakenByHolder)
        {
            // A copy of a running host's memory has the same instance ID.
            var live = await PingAsync(node.Metadata.Name, cancellationToken);
            var otherCount = live.Count(one => one == owner) - (owner == Instance ? 1 : 0);
            if (otherCount <= 0) return owner != Instance;
        }

        throw GiveUpNode(DescribeDuplicate(node));
    }

    /// <summary>Closes the fence, completes <see cref="WhenLost"/>, and returns the exception to throw.</summary>
    public NodeFencedException GiveUpNode(string reason)
    {
        _isRejected = true;
        _lost.TrySetResult(reason);
        return new NodeFencedException(reason);
    }

    private static string? AnnotationOf(Node? node, string name) => node?.Metadata.Annotations?.GetValueOrDefault(name);

    private async Task<string?> FindAddressObjectionAsync(string name, Node? node, CancellationToken cancellationToken)
    {
        // An agent of an earlier release moves the node without removing the annotation.
        var held = AnnotationOf(node, Node.HeldAddressAnnotation);
        if (held != node?.InternalAddress) held = null;
        var isOwnAddress = address.IsConfigured && held == address.Value;
        var lacksAddress = address.IsLost || (isOwnAddress && !address.IsHeld);
        var isElsewhere = held is not null && !isOwnAddress && !address.IsChanged;
        if (!(lacksAddress || isElsewhere) || !await HasDataAsync(name, node, cancellationToken)) return null;
        return $"node {name} has volumes and the address {held ?? address.Value}, but its agent has started on a host "
            + $"at {address.Actual}, and runs no pod there. If the host was renumbered, run on it: controlplane setup "
            + $"--node-ip {address.Actual}. If it is a copy, run on it: controlplane setup --new-host. If it was "
            + $"renumbered and its agent is run by hand, start that with --node-ip {address.Actual}, and run: "
            + $"kubectl annotate node {name} {Node.HeldAddressAnnotation}-";
    }

    private async Task<bool> HasDataAsync(string name, Node? node, CancellationToken cancellationToken)
    {
        // External volumes may pass to another host once a person asserts that theirs is off (ADR 142).
        if (node is { IsOutOfService: false, Status.VolumesInUse: [_, ..] }) return true;

        // The API knows also the volumes that were created after the disk was copied.
        var query = new ListQuery(FieldSelector: $"{PersistentVolume.NodeField}={name}");
        return (await client.ListAsync<PersistentVolume>(query, cancellationToken)).Count > 0;
    }

    // A copy can take a node without volumes while this host, which holds its address, is down. That copy yields.
    private bool IsTakenByCopy(Node node) => AnnotationOf(node, Node.InstanceAnnotation) is not null
        && AnnotationOf(node, Node.HeldAddressAnnotation) is null
        && node.InternalAddress == address.Value && address.IsHeld;

    private async Task<bool> HasLiveOwnerAsync(Node node, CancellationToken cancellationToken)
    {
        if (IsTakenByCopy(node)) return false;

        // This agent's own stream, if it has one, can have an unknown instance.
        var live = await PingAsync(node.Metadata.Name, cancellationToken);
        return live.Exists(one => one != Instance && (one.Length > 0 || !_isAccepted));
    }

    private string DescribeDuplicate(Node node) =>
        $"node {node.Metadata.Name} has a running agent at {node.InternalAddress}, so a second one at "
        + $"{address.Actual} runs no pod. If that host is a copy, run on it: controlplane setup --new-host";
}

/// <summary>The node belongs to another host, at least for now.</summary>
internal sealed class NodeFencedException(string reason) : Exception(reason);
