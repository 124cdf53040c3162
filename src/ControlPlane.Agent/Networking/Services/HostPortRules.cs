using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Networking.Services;

/// <summary>Grants each pod the rules for all of its host ports, or for none. Thread-safe.</summary>
internal sealed class HostPortRules(NodeBudgets budgets, NetworkCache cache)
{
    private readonly Dictionary<string, BudgetClaim> _serving = [];
    private readonly HashSet<string> _skipped = [.. cache.PodsWithoutHostPorts];
    private readonly Lock _lock = new();

    /// <param name="isAdopted">Whether the pod was started before this agent, and keeps what it got then.</param>
    /// <param name="shortage">Why the pod gets no rules, or null.</param>
    public ImmutableArray<DnatRule> Add(Pod pod, IPAddress address, bool isAdopted, out string? shortage)
    {
        shortage = null;
        ImmutableArray<DnatRule> rules = [.. DnatRule.ForHostPorts(pod, address)];
        var uid = pod.Metadata.Uid;
        lock (_lock)
        {
            if (rules.IsEmpty || _serving.ContainsKey(uid)) return rules;
            if (isAdopted && _skipped.Contains(uid)) return [];
            var claim = new BudgetClaim(pod.Metadata.Namespace ?? "", uid, rules.Length) { IsServing = isAdopted };
            shortage = budgets.HostPorts.Allocate([.. _serving.Values, claim])[^1].Shortage;
            if (shortage is null ? _skipped.Remove(uid) : _skipped.Add(uid)) cache.PodsWithoutHostPorts = _skipped;
            if (shortage is not null) return [];
            _serving[uid] = claim with { IsServing = true };
            return rules;
        }
    }

    public void Remove(Pod pod)
    {
        lock (_lock)
        {
            _serving.Remove(pod.Metadata.Uid);
            if (_skipped.Remove(pod.Metadata.Uid)) cache.PodsWithoutHostPorts = _skipped;
        }
    }
}
