namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>Amounts are indexed as CPUs, GiB and GPUs. Null means that a resource is not named.</summary>
internal sealed record ModelQueue(string Name, ModelQueue? Parent, int Weight, int Tier, int?[] Guarantee, int?[] Limit)
{
    /// <summary>Whether it sets a maximum run time.</summary>
    public bool HasMaximum { get; init; }

    /// <summary>This queue and its ancestors.</summary>
    public IReadOnlyList<ModelQueue> Path => [this, .. Parent?.Path ?? []];

    public bool Contains(ModelQueue? other) => other is not null && (other.Name == Name || Contains(other.Parent));
}

internal sealed record ModelNode(string Name, string Zone, int[] Capacity)
{
    public bool IsOpen { get; set; } = true;
}

/// <param name="Node">The node on which it runs, is nominated or has a reservation.</param>
internal sealed record ModelPod(string Name, App App, ModelQueue Queue, int Priority, string? Node)
{
    public int[] Requests { get; } = [App.Cpu, App.MemoryGi, App.Gpus];

    public IEnumerable<int> Requested => SharingOracle.Resources.Where(resource => Requests[resource] > 0);

    public bool IsCritical => App is { Namespace: "kube-system", PriorityClass: "system-node-critical" };

    public bool IsRevocable { get; init; }

    public bool IsReserved { get; init; }

    /// <summary>Whether batch work must wait for its time limit, rather than take it for a share.</summary>
    public bool IsWithinMaximum => !App.IsService && !IsRevocable && Queue.Path.Any(queue => queue.HasMaximum);
}

/// <summary>The preemption rule by brute force. It shares no code with the scheduler.</summary>
internal sealed class SharingOracle(IReadOnlyList<ModelNode> nodes)
{
    public static readonly int[] Resources = [0, 1, 2];

    private const double Rounding = 1e-9;

    /// <summary>Returns a node on which a pending pod could start, and the victims, or null.</summary>
    /// <param name="held">The pods that hold regular or revocable capacity, and are not terminating.</param>
    public string? FindRoom(ModelPod pod, List<ModelPod> held, Func<ModelPod, bool> mayEvict)
    {
        foreach (var node in NodesFor(pod))
        {
            var local = held.FindAll(other => other.Node == node.Name && !other.IsRevocable);
            if (YieldsToBorrower(pod, node, local, held)) continue;
            var options = local.FindAll(other => (other.IsReserved || mayEvict(other)) && MayPreempt(other, []));
            for (var subset = 0; subset < 1 << options.Count; subset++)
            {
                var victims = options.Where((_, index) => (subset >> index & 1) != 0).ToList();
                if (CountFitting(pod, node, local.Except(victims)) > 0
                    && victims.TrueForAll(victim => MayPreempt(victim, victims)))
                {
                    return $"{node.Name} without [{string.Join(' ', victims.Select(victim => victim.Name))}]";
                }
            }
        }

        return null;

        // A reservation is judged as if it ran, and counts for nothing else.
        bool MayPreempt(ModelPod victim, List<ModelPod> gone)
        {
            var before = held.FindAll(other => !other.IsReserved);
            var left = held.FindAll(other => (victim.IsReserved || !other.IsReserved)
                && (ReferenceEquals(other, victim) || !gone.Contains(other)));
            return Outranks(pod, victim, before, left);
        }
    }

    public IEnumerable<ModelNode> NodesFor(ModelPod pod) => nodes.Where(node => node.IsOpen
        && (pod.App.Selector is not var (key, value) || value == (key == "zone" ? node.Zone : node.Name)));

    /// <summary>Returns how many such pods fit on a node beside others.</summary>
    public static int CountFitting(ModelPod pod, ModelNode node, IEnumerable<ModelPod> others) => pod.Requested.Min(
        resource => Math.Max(0, node.Capacity[resource] - others.Sum(other => other.Requests[resource]))
            / pod.Requests[resource]);

    /// <summary>Returns whether a pod is within a guarantee that counts against another queue.</summary>
    /// <param name="running">Includes the pod.</param>
    public bool IsGuaranteed(ModelPod pod, ModelQueue against, List<ModelPod> running) =>
        FillsOf(pod, against, running).Any(fill => fill <= 1 + Rounding);

    /// <param name="before">What ran before any victim was chosen.</param>
    /// <param name="left">What is left without the other victims.</param>
    public bool IsAboveEqualPart(ModelPod pod, ModelPod victim, List<ModelPod> before, List<ModelPod> left)
    {
        var parent = pod.Queue.Path.FirstOrDefault(queue => queue.Contains(victim.Queue));
        var side = SideOf(victim, parent);
        var siblings = before.FindAll(other => other.Queue.Tier == pod.Queue.Tier && IsUnder(parent, other));
        var weights = siblings.Append(pod).Append(victim).Select(other => SideOf(other, parent)).Distinct()
            .Sum(one => one.Weight);
        var own = left.Where(other => other.Queue.Tier == pod.Queue.Tier && IsOn(side, parent, other));
        return pod.Requested.Intersect(victim.Requested).Any(resource =>
        {
            var free = nodes.Where(node => node.IsOpen).Sum(node =>
                node.Capacity[resource] - Sum(before.Where(other => other.Node == node.Name), resource));
            foreach (var queue in parent?.Path ?? [])
            {
                var used = before.Where(other => IsUnder(queue, other)).Sum(other => other.Requests[resource]);
                free = Math.Min(free, (queue.Limit[resource] - used) ?? free);
            }

            return Sum(own, resource) * weights > (Sum(siblings, resource) + Math.Max(0, free)) * side.Weight;
        });
    }

    // A pod leaves a node's free capacity to a borrower of its queue that is too large to be promoted yet.
    // It also leaves reserved capacity that borrowers use. That is not free, so none of them is promoted to it.
    private static bool YieldsToBorrower(ModelPod pod, ModelNode node, List<ModelPod> regular, List<ModelPod> held)
    {
        var running = held.FindAll(other => other.Node == node.Name && !other.IsReserved);
        var fitsFree = CountFitting(pod, node, regular) > 0;
        var fitsOnlyWithoutBorrowers = CountFitting(pod, node, running) == 0
            && CountFitting(pod, node, running.Where(other => !other.IsRevocable)) > 0;
        return !pod.App.IsGang && (fitsFree || fitsOnlyWithoutBorrowers)
            && running.Exists(other => other.IsRevocable && other.Queue.Name == pod.Queue.Name
                && other.Priority >= pod.Priority && CountFitting(other, node, regular) == 0);
    }

    private bool Outranks(ModelPod pod, ModelPod victim, List<ModelPod> before, List<ModelPod> left)
    {
        if (pod.IsCritical != victim.IsCritical) return pod.IsCritical;
        if (pod.Queue.Name == victim.Queue.Name) return pod.Priority > victim.Priority;
        if (IsGuaranteed(victim, pod.Queue, left)) return false;
        if (IsGuaranteed(pod, victim.Queue, [.. before, pod])) return true;
        var rest = left.FindAll(other => !ReferenceEquals(other, victim));
        if (FillsOf(victim, pod.Queue, rest).Any(fill => fill < 1 - Rounding)) return false;
        if (pod.Queue.Tier != victim.Queue.Tier) return pod.Queue.Tier < victim.Queue.Tier;
        // A gang that has waited keeps its turn too, by a rule that is not modeled.
        if (!pod.App.IsService && !victim.App.IsService && (victim.IsWithinMaximum || victim.App.IsGang)) return false;
        var parent = pod.Queue.Path.FirstOrDefault(queue => queue.Contains(victim.Queue));
        var kept = ShareOf(SideOf(victim, parent), rest);
        return kept >= ShareOf(SideOf(pod, parent), [.. before, pod]) - Rounding
            && kept > ShareOf(SideOf(pod, parent), before) + Rounding && IsAboveEqualPart(pod, victim, before, left);

        double ShareOf((string Name, int Weight) side, List<ModelPod> running) =>
            Resources.Where(resource => TotalOf(resource) > 0).Max(resource =>
                Sum(running.Where(other => IsOn(side, parent, other)), resource) / TotalOf(resource)) / side.Weight;
    }

    // How full each guarantee is that applies to the pod and does not contain the other queue.
    private IEnumerable<double> FillsOf(ModelPod pod, ModelQueue against, List<ModelPod> running) =>
        from queue in pod.Queue.Path
        where !queue.Contains(against) && pod.Requested.Any(resource => queue.Guarantee[resource] > 0)
        let fraction = Resources.Max(one => TotalOf(one) == 0 ? 0 : (queue.Guarantee[one] ?? 0) / TotalOf(one))
        select pod.Requested.Max(resource => Sum(running.Where(other => IsUnder(queue, other)), resource)
            / (queue.Guarantee[resource] ?? (fraction * TotalOf(resource))));

    private double TotalOf(int resource) => nodes.Sum(node => node.Capacity[resource]);

    private static int Sum(IEnumerable<ModelPod> pods, int resource) =>
        pods.Where(pod => !pod.IsRevocable).Sum(pod => pod.Requests[resource]);

    private static bool IsUnder(ModelQueue? queue, ModelPod pod) => queue?.Contains(pod.Queue) != false;

    private static bool IsOn((string, int) side, ModelQueue? parent, ModelPod pod) =>
        IsUnder(parent, pod) && SideOf(pod, parent) == side;

    // A parent's own pods are a child of weight 1.
    private static (string Name, int Weight) SideOf(ModelPod pod, ModelQueue? parent) =>
        pod.Queue.Path.FirstOrDefault(queue => queue.Parent?.Name == parent?.Name) is { } child
            ? (child.Name, child.Weight) : ("", 1);
}
