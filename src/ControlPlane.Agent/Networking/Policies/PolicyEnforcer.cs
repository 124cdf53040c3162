using System.Net;
using System.Text.Json;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Networking.Policies;

/// <summary>
/// Applies NetworkPolicies and <see cref="LinkLocalAccess"/> to this node's pods, from before their first container
/// starts. Until the API responds, it uses the state cached on disk. Thread-safe.
/// </summary>
/// <param name="data">The absolute path of the agent's data directory.</param>
internal sealed class PolicyEnforcer(
    string data, string node, NodeBudgets budgets, Func<IPNetwork?> podCidr, TimeProvider time)
{
    private static readonly TimeSpan SyncTimeout = TimeSpan.FromSeconds(5);

    private readonly string _table = PolicyTable.NameOf(data);
    private readonly NetworkCache _cache = new(data);
    private readonly TaskCompletionSource _needed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _synced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Dictionary<string, Pod> _localByUid = [];
    private readonly Lock _lock = new();
    private PolicyInputs? _inputs;
    private string? _written;
    private TableCanary? _canary;
    private bool _isClosed;

    /// <summary>Completes when the first pod with its own network starts or is adopted.</summary>
    public Task WhenNeeded => _needed.Task;

    /// <summary>Why no policy is enforced, or null.</summary>
    public string? Warning { get; private set; }

    /// <summary>The policies that exceeded the budget in the last update.</summary>
    public IReadOnlyList<NetworkWarning<NetworkPolicyView>> Oversized { get; private set; } = [];

    /// <summary>A sentence that names the namespaces of <see cref="Oversized"/>, or null.</summary>
    public string? BudgetWarning => Oversized is not [_, ..] all ? null : "The NetworkPolicies in namespace "
        + string.Join(", ", all.Select(one => one.About.Metadata.Namespace).Distinct().Order(StringComparer.Ordinal))
        + " need too many rules, so some allowed connections are dropped. See their events.";

    /// <summary>Waits until the policies are known. Call it before a new pod starts.</summary>
    /// <exception cref="IOException">Neither the API nor the cache has them.</exception>
    public async Task WaitUntilKnownAsync(CancellationToken cancellationToken)
    {
        _needed.TrySetResult();
        try
        {
            await _synced.Task.WaitAsync(SyncTimeout, time, cancellationToken);
        }
        catch (TimeoutException)
        {
            if (_cache.Policies is null) throw new IOException("waiting for a server to send the NetworkPolicies");
        }
    }

    /// <exception cref="NetlinkException">The update failed.</exception>
    public void Set(PolicyInputs inputs)
    {
        lock (_lock)
        {
            _cache.Save(_inputs = inputs);
            _synced.TrySetResult();
            Write();
        }
    }

    /// <param name="isAdopted">Whether the pod is already running, so that the kernel still has its rules.</param>
    /// <exception cref="NetlinkException">The update failed, so the pod must not start.</exception>
    /// <exception cref="ConfigurationMissingException">A policy selects it, and the kernel enforces none.</exception>
    public void AddPod(Pod pod, IPAddress address, bool isAdopted)
    {
        _needed.TrySetResult();
        lock (_lock)
        {
            _localByUid[pod.Metadata.Uid] = PolicyInputs.WithAddress(pod, address);
            if (isAdopted && _written is null) return;
            Write();
            if (isAdopted || Warning is null) return;
            RequireUnselected(pod, "its kernel has no nf_tables. Load that module");
        }
    }

    /// <summary>Keeps a pod from starting if a policy selects it, for a node that cannot enforce policies.</summary>
    /// <param name="obstacle">Why the node cannot, and what to do about it.</param>
    /// <exception cref="ConfigurationMissingException">A policy selects the pod.</exception>
    public void RequireUnselected(Pod pod, string obstacle)
    {
        lock (_lock)
        {
            var selecting = (_inputs ??= _cache.Policies)?.Policies.Where(policy =>
                policy.Metadata.Namespace == pod.Metadata.Namespace
                && policy.Spec.PodSelector?.Matches(pod.Metadata.Labels) != false);
            List<string> names = [.. (selecting ?? []).Select(policy => policy.Metadata.Name)];
            if (names.Count == 0) return;
            throw new ConfigurationMissingException($"the NetworkPolicy {names[0]} selects this pod, and node {node} "
                + $"cannot enforce it: {obstacle}, or leave the pod's ports open to other hosts with `controlplane "
                + $"delete networkpolicy {string.Join(' ', names)} -n {pod.Metadata.Namespace}`");
        }
    }

    /// <summary>Forgets a pod. Its rules stay until the next update, which precedes any reuse of its address.</summary>
    public void RemovePod(Pod pod)
    {
        lock (_lock) _localByUid.Remove(pod.Metadata.Uid);
    }

    /// <summary>Rewrites the table if another tool has removed it, and returns whether it did.</summary>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public bool Repair()
    {
        lock (_lock)
        {
            if (_isClosed || !_needed.Task.IsCompleted || Warning is not null) return false;
            if ((_inputs ??= _cache.Policies) is not { } inputs) return false;
            if (inputs.Policies.Count == 0 && FindConfined(inputs).Count == 0) return false;
            if ((_canary ?? TableCanary.OfChain(_table, "guard")).IsIntact()) return false;
            if (_written is not null) _written = "";
            Write();
            return _canary is not null;
        }
    }

    /// <summary>Removes all rules. Later updates are ignored.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            _inputs = PolicyInputs.Empty;
            _localByUid.Clear();
            if (_needed.Task.IsCompleted) Write();
            _isClosed = true;
        }
    }

    private void Write()
    {
        if (_isClosed || (_inputs ??= _cache.Policies) is not { } inputs) return;
        if (podCidr() is not { } range) return;
        var compiler = new PolicyCompiler(inputs with { Pods = MergeLocalPods(inputs.Pods) }, budgets);
        var confined = FindConfined(inputs);
        var policies = inputs.Policies.Count == 0 && confined.Count == 0 ? null : compiler.Compile(node);
        Warning = null;
        Oversized = compiler.Oversized;
        var content = policies is null ? ""
            : JsonSerializer.Serialize(policies, PolicyJson.Default.Policies) + string.Join(',', confined);
        if (content == _written) return;
        try
        {
            _canary = PolicyTable.Write(_table, range, policies, confined);
            _written = content;
        }
        catch (NetlinkException rejection) when (rejection.IsPermanent && _written is null)
        {
            // Without nf_tables there is no masquerading either, so pods reach nothing outside the cluster.
            if (inputs.Policies.Count == 0) return;
            Warning = $"NetworkPolicies are not enforced, because they need nf_tables: {rejection.Message}.";
        }
    }

    // A pod can arrive before its namespace, and is confined until then.
    private List<IPAddress> FindConfined(PolicyInputs inputs)
    {
        var allowed = inputs.Namespaces.Where(LinkLocalAccess.IsAllowed).Select(one => one.Metadata.Name).ToHashSet();
        var confined = _localByUid.Values.Where(pod => !allowed.Contains(pod.Metadata.Namespace ?? ""));
        return [.. confined.Select(pod => ApiAddresses.Address(pod.Status.PodIP)!).Distinct()];
    }

    // The agent knows the addresses of its pods before the API does, and the API knows their current labels.
    private List<Pod> MergeLocalPods(IReadOnlyList<Pod> listed)
    {
        var addresses = _localByUid.Values.Select(pod => pod.Status.PodIP).ToHashSet();
        var merged = new List<Pod>();
        var unlisted = new Dictionary<string, Pod>(_localByUid);
        foreach (var pod in listed)
        {
            if (unlisted.Remove(pod.Metadata.Uid, out var local)) merged.Add(pod with { Status = local.Status });
            else if (!addresses.Contains(pod.Status.PodIP)) merged.Add(pod);
        }

        // Remember the current labels, because a force-deleted pod runs on for a moment after the API has lost it.
        foreach (var pod in merged.Where(pod => _localByUid.ContainsKey(pod.Metadata.Uid)))
        {
            _localByUid[pod.Metadata.Uid] = pod;
        }

        return [.. merged, .. unlisted.Values];
    }
}
