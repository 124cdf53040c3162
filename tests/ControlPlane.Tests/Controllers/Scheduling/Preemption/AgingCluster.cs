using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Placement.Preemption;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>What happens to the pods that can never be placed.</summary>
internal enum Ghosts
{
    None,

    /// <summary>They are deleted at once. They still affect the mix of pod sizes that packing learns.</summary>
    Deleted,
    Pending,
}

/// <summary>A random cluster that ages through random events, and is checked whenever it is at rest.</summary>
internal sealed partial class AgingCluster : IDisposable
{
    public const string UnsatisfiableAffinity =
        "'affinity':{'podAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':"
        + "[{'topologyKey':'host','labelSelector':{'matchLabels':{'app':'none'}}}]}}";

    private const int EventCount = 14;

    private static readonly string[] Tiers = ["production", "standard", "preemptible"];
    private static readonly string[] ResourceNames = ["cpu", "memory", "nvidia.com/gpu"];

    private readonly Random _random;
    private readonly Ghosts _ghosts;
    private readonly SteppedCluster _cluster = new();
    private readonly SharingOracle _oracle;
    private readonly List<ModelNode> _nodes = [];
    private readonly List<ModelQueue> _queues = [];
    private readonly ModelQueue _default = new("default", null, 1, 1, new int?[3], new int?[3]);
    private readonly HashSet<string> _protected = [];
    private readonly Dictionary<string, int> _gangSizes = [];
    private readonly HashSet<string> _startedGangs = [];
    private readonly List<Pod> _victims = [];
    private readonly HashSet<ResourceKey> _preemptors = [];
    private readonly List<(ResourceKey Pod, string Node)> _nominations = [];
    private readonly List<string> _log = [];
    private readonly List<string> _decisions = [];
    private readonly Dictionary<string, string> _lastDecisions = [];

    // The running pods at each rest, with and without their names.
    private readonly List<string> _rests = [];
    private readonly List<string> _placements = [];

    /// <param name="isMixed">Whether it also has time limits, whole gangs, submitters and StatefulSets.</param>
    public AgingCluster(int seed, Ghosts ghosts, bool isMixed = false)
    {
        _isMixed = isMixed;
        _ghosts = ghosts;
        _random = new(seed);

        // Discarded, so that the seeds of known faults keep their clusters.
        _random.Next(2);
        _oracle = new(_nodes);
        for (var count = _random.Next(2, 5); count > 0; count--) AddNode();
        for (var count = _random.Next(2, 6); count > 0; count--) AddQueue();
        if (ghosts != Ghosts.None) _queues.ForEach(AddGhosts);
        _cluster.Api.Reject = (verb, key) =>
        {
            OnWrite(verb, key);
            return null;
        };
        _cluster.Api.AfterWrite = key =>
        {
            if (key.Resource != Pod.Resource) return;
            if (_cluster.Api.Find(key)?.As<Pod>() is { IsBound: false, Status.NominatedNodeName: { } node })
            {
                _nominations.Add((key, node));
            }
        };
    }

    /// <summary>Whether a pod has waited at rest to break a cycle.</summary>
    public bool HasCycled { get; private set; }

    /// <summary>Whether a pod has lost its nomination to another after its victims were deleted.</summary>
    public bool HasDisplaced { get; private set; }

    public int VictimCount => _cluster.VictimCount;

    /// <summary>What has happened so far.</summary>
    public string Log => string.Join('\n', _log.Take(200));

    public async Task RunAsync()
    {
        await _cluster.StepAsync();
        foreach (var pod in _cluster.Pods.Where(_ => _ghosts == Ghosts.Deleted)) _cluster.Remove(pod);
        for (var number = 0; number < EventCount; number++)
        {
            _cluster.Time.Advance(TimeSpan.FromSeconds(_random.Next(8) == 0 ? 400 : 31));
            if (_isMixed) EndOverduePods();
            Happen(number);
            ReportIdleCapacity();
            await SettleAsync();
            if (_isMixed) await SettleStatefulSetsAsync();
            CheckRest();
            if (!ChecksPlan) continue;
            CheckPlanAtRest();
            CheckViewsAtRest();
        }
    }

    /// <summary>Checks that a twin has run the same number of each app's pods on each node.</summary>
    public void CheckSameAs(AgingCluster twin)
    {
        // Once two alike pods have swapped nodes, the random events hit different ones.
        var count = _rests.Zip(twin._rests).TakeWhile(rest => rest.First == rest.Second).Count() + 1;
        var isSame = _placements.Take(count).SequenceEqual(twin._placements.Take(count));
        Check(isSame, $"pods that can never start have changed rest {count}\n{twin.Log}\n\nWithout them:");
    }

    /// <summary>Returns every change of a pod's node, nomination, reservation or message, step by step.</summary>
    public string Decisions() => string.Join('\n', _decisions);

    public void Dispose() => _cluster.Dispose();

    private static bool IsGhost(Pod pod) => pod.Metadata.Name.StartsWith("ghost", StringComparison.Ordinal);

    private T Pick<T>(params IReadOnlyList<T> options) => options[_random.Next(options.Count)];

    private void AddNode()
    {
        var node = new ModelNode($"n{_nodes.Count}", Pick("a", "b"), [Pick(4, 6, 8), Pick(8, 16), Pick(0, 2)]);
        _nodes.Add(node);
        _cluster.AddNode(node.Name, node.Capacity[0], node.Capacity[1], node.Capacity[2], node.Zone);
        _log.Add($"node {node.Name} in {node.Zone}: {string.Join(' ', node.Capacity)}");
    }

    private void AddQueue()
    {
        var parent = _queues.Count > 0 && _random.Next(3) == 0 ? Pick<ModelQueue>(_queues) : null;
        var guarantee = new int?[3];
        var limit = new int?[3];
        if (_random.Next(3) == 0) guarantee[0] = _random.Next(1, 8);
        if (_random.Next(8) == 0) guarantee[Pick(1, 2)] = 2;
        if (_random.Next(5) == 0) limit[0] = _random.Next(guarantee[0] ?? 2, 12);
        if (_random.Next(8) == 0) limit[2] = guarantee[2] ?? Pick(0, 1);
        var queue = new ModelQueue(
            $"q{_queues.Count}", parent, Pick(1, 1, 2, 3), Pick(0, 1, 1, 1, 1, 2), guarantee, limit);
        if (_isMixed && _random.Next(3) == 0) queue = queue with { HasMaximum = true };
        _queues.Add(queue);
        var spec = $"'weight':{queue.Weight},'tier':'{Tiers[queue.Tier]}','guarantee':{{{Format(guarantee)}}},"
            + $"'limit':{{{Format(limit)}}}" + (parent is null ? "" : $",'parent':'{parent.Name}'");
        if (queue.HasMaximum) spec += ",'runTime':{'max':'20m'}";
        _cluster.AddQueue(queue.Name, spec);
        _log.Add($"queue {queue.Name}: {spec}");

        static string Format(int?[] amounts) => string.Join(',', SharingOracle.Resources
            .Where(resource => amounts[resource] is not null)
            .Select(resource => $"'{ResourceNames[resource]}':'{amounts[resource]}{(resource == 1 ? "Gi" : "")}'"));
    }

    private void AddGhosts(ModelQueue queue)
    {
        var ghost = new App("", queue.Name) { PriorityClass = "high" };
        _cluster.Add(ghost with { Name = $"ghost-far-{queue.Name}", Selector = ("zone", "none") }, 3);
        _cluster.Add(ghost with { Name = $"ghost-gpu-{queue.Name}", Gpus = 3 }, 3);
        _cluster.Add(ghost with { Name = $"ghost-lonely-{queue.Name}", More = UnsatisfiableAffinity }, 3);
        _cluster.AddGang(ghost with { Name = $"ghost-gang-{queue.Name}", Cpu = 5 }, 2, topology: "host");
    }

    private void Happen(int number)
    {
        var open = _nodes.FindAll(node => node.IsOpen);
        var choice = number < 3 ? 0 : _random.Next(16);
        if (choice < 9) AddApp($"a{number}");
        else if (choice < 12) EndPods();
        else if (choice == 12 || open.Count < 2) AddNode();
        else if (choice == 13) ChangeLeader();
        else
        {
            var node = Pick<ModelNode>(open);
            node.IsOpen = false;
            _log.Add($"{node.Name} is {(choice == 14 ? "drained" : "lost")}");
            if (choice == 14) _cluster.Drain(node.Name);
            else _cluster.Lose(node.Name);
        }
    }

    // A new leader would learn the mix of pod sizes from different pods in two twins.
    private void ChangeLeader()
    {
        if (_ghosts == Ghosts.None) _cluster.ChangeLeader();
    }

    private void AddApp(string name)
    {
        var app = new App(name, Pick<ModelQueue>(_queues).Name, Pick(1, 1, 1, 2, 3, 4), Pick(0, 1, 1, 2, 6))
        {
            PriorityClass = Pick(null, null, null, null, "high", "high", "polite", "system-node-critical"),
        };
        if (_random.Next(6) == 0) app = app with { Cpu = Pick(0, 1), Gpus = Pick(1, 1, 2) };
        if (_random.Next(5) == 0) app = app with { Selector = Pick(("zone", "a"), ("host", "n0"), ("host", "n1")) };
        var count = _random.Next(2, 9);
        if (_random.Next(12) == 0)
        {
            app = app with { Namespace = "kube-system", PriorityClass = "system-node-critical" };
            count = 1;
        }

        if (_isMixed) app = Varied(app);
        if (_random.Next(8) == 0 && _protected.Add(name)) _cluster.Protect(app);
        if (count is > 1 and < 5 && _random.Next(_isMixed ? 2 : 3) == 0) AddGang(app, count);
        else _cluster.Add(app, count);
        _log.Add($"{count} of {app}, gang: {_gangSizes.ContainsKey(name)}, budget: {_protected.Contains(name)}");
    }

    private void AddGang(App app, int size)
    {
        _gangSizes[app.Name] = size;
        if (_isMixed && _random.Next(2) == 0) _wholeGangs.Add(app.Name);
        _cluster.AddGang(app, size, isWhole: _wholeGangs.Contains(app.Name));
    }

    private void EndPods()
    {
        foreach (var pod in _cluster.Pods.Where(pod => pod is { IsBound: true, IsAlive: true }))
        {
            if (_random.Next(3) > 0) continue;
            _cluster.Remove(pod);
            _log.Add($"{pod.Metadata.Name} ends");
        }
    }

    private void ReportIdleCapacity()
    {
        var report = new RevocableCapacity(2000, 2L << 30, _cluster.Time.GetUtcNow());
        foreach (var node in _nodes.Take(2))
        {
            _cluster.Api.Patch(new(Node.Resource, null, node.Name),
                Given.Parse($"{{'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'{report}'}}}}}}"));
        }
    }

    // Victims exit in any order, and the leader can change while they do.
    private async Task SettleAsync()
    {
        _preemptors.Clear();
        _nominations.Clear();
        var leaderChangeStep = _random.Next(8);
        for (var step = 0; ; step++)
        {
            Check(step < 150, "preemption does not stop");
            await _cluster.StepAsync();
            RecordDecisions();
            if (_cluster.Terminating is not [_, ..] victims) return;
            foreach (var victim in victims.Where((_, index) => index == 0 || _random.Next(2) == 0))
            {
                _cluster.Finish(victim);
            }

            if (step == leaderChangeStep) ChangeLeader();
        }
    }

    private void RecordDecisions()
    {
        _decisions.Add($"at {_cluster.Time.GetUtcNow():HH:mm:ss}");
        var reserved = _cluster.State.Reserving.ToDictionary(pod => pod.Pod.Uid, pod => pod.NodeName);
        foreach (var pod in _cluster.Pods)
        {
            var decision = DecisionOf(pod, reserved.GetValueOrDefault(pod.Metadata.Uid));
            if (_lastDecisions.GetValueOrDefault(pod.Metadata.Uid) == decision) continue;
            _lastDecisions[pod.Metadata.Uid] = decision;
            _decisions.Add($"  {pod.Metadata.Name} {decision}");
        }
    }

    private static string DecisionOf(Pod pod, string? reservedNode)
    {
        if (!pod.IsAlive) return "is deleted";
        if (pod.IsBound) return $"{(Reclaiming.IsRevocable(pod) ? "borrows" : "runs")} on {pod.Spec.NodeName}";
        if (reservedNode is not null) return $"reserves {reservedNode}: {SteppedCluster.MessageOf(pod)}";
        if (pod.Status.NominatedNodeName is { } node) return $"is nominated on {node}";
        return $"waits: {SteppedCluster.MessageOf(pod)}";
    }

    private ModelPod ModelOf(Pod pod, string? node)
    {
        var queue = _queues.Find(one => one.Name == pod.Metadata.Namespace) ?? _default;
        var isPromoted = pod.IsBound && _cluster.State.PodsOn(pod.Spec.NodeName!)
            .Any(one => one.IsPromotedBorrower && one.Pod.Uid == pod.Metadata.Uid);
        return new(pod.Metadata.Name, _cluster.AppOf(pod), queue, pod.Spec.Priority ?? 0, node)
        {
            IsRevocable = Reclaiming.IsRevocable(pod) && !isPromoted,
        };
    }

    // The scheduler deletes a pod's victims, and then writes its nomination.
    private void OnWrite(string verb, ResourceKey key)
    {
        if (key.Resource != Pod.Resource || _cluster.Api.Find(key)?.As<Pod>() is not { IsAlive: true } pod) return;
        var isStopped = pod.Status.Conditions.Find("DisruptionTarget")?.Reason == GangStop.MemberLost;
        if (verb == "delete" && !isStopped) _victims.Add(pod);
        if (verb == "bind") _startedGangs.Add(_cluster.AppOf(pod).Name);
        if (verb != "patch status of" || pod.IsBound || _victims.Count == 0) return;
        _preemptors.Add(key);
        var victims = _victims.ConvertAll(victim => ModelOf(victim, victim.Spec.NodeName));
        var companions = victims.Where((_, index) => IsCompanion(_victims[index])).ToList();
        _victims.Clear();
        _log.Add($"{key.Name} preempts {string.Join(' ', victims.Select(one => $"{one.Name}@{one.Node}"))}");
        Check(pod.Spec.PreemptionPolicy != "Never", $"{key.Name} has preempted against its policy");
        var rest = _cluster.Pods.Where(other => other.IsAlive && other.Metadata.Name != key.Name)
            .Select(other => ModelOf(other, other.IsBound ? other.Spec.NodeName : other.Status.NominatedNodeName))
            .Where(other => other.Node is not null).Concat(VacatedPods()).ToList();
        foreach (var victim in victims.Except(companions).Where(victim => !victim.IsRevocable))
        {
            CheckVictim(ModelOf(pod, null), victim, [.. rest, .. victims], [.. rest, .. companions, victim]);
        }
    }

    private void CheckVictim(ModelPod pod, ModelPod victim, List<ModelPod> before, List<ModelPod> left)
    {
        var what = $"{pod.Name} has preempted {victim.Name}";
        var isOwn = pod.Queue.Name == victim.Queue.Name;
        // A pod's status can still name the node of a nomination that it has just lost.
        var unbound = _cluster.Pods.Where(other => !other.IsBound).Select(other => other.Metadata.Name).ToHashSet();
        var bound = before.Where(other => !unbound.Contains(other.Name));
        var isGuaranteed = !isOwn && _oracle.IsGuaranteed(pod, victim.Queue, [.. bound, pod]);
        Check(!victim.IsCritical, $"{what}, which is critical");
        Check(!_protected.Contains(victim.App.Name) || isGuaranteed, $"{what} against its budget");
        if (pod.IsCritical) return;
        Check(!isOwn || pod.Priority > victim.Priority, $"{what}, which has no lower priority");
        Check(isOwn || !_oracle.IsGuaranteed(victim, pod.Queue, left), $"{what} within its guarantee");
        if (isOwn || isGuaranteed) return;
        Check(pod.Queue.Tier <= victim.Queue.Tier, $"{what} of a higher tier");
        Check(pod.Queue.Tier < victim.Queue.Tier || pod.App.IsService || !victim.IsWithinMaximum,
            $"{what} within its queue's maximum run time");
        Check(pod.Queue.Tier < victim.Queue.Tier || _oracle.IsAboveEqualPart(pod, victim, before, left),
            $"{what} within its equal part");
    }

    private void CheckRest()
    {
        var pods = _cluster.Pods.Where(pod => !IsGhost(pod)).ToList();
        var reserved = _cluster.State.Reserving.ToDictionary(pod => pod.Pod.Name, pod => pod.NodeName);
        List<ModelPod> held =
        [
            .. pods.Where(pod => pod is { IsBound: true, IsAlive: true })
                .Select(pod => ModelOf(pod, pod.Spec.NodeName)),
            .. pods.Where(pod => reserved.ContainsKey(pod.Metadata.Name))
                .Select(pod => ModelOf(pod, reserved[pod.Metadata.Name]) with { IsReserved = true }),
        ];
        _placements.Add(string.Join(' ', held.Select(pod => $"{pod.App.Name}@{pod.Node}").Order()));
        _rests.Add(string.Join(' ', held.Select(pod => $"{pod.Name}@{pod.Node}"
            + (pod.IsReserved ? "(reserved)" : "") + (pod.IsRevocable ? "(revocable)" : ""))));
        _log.Add($"  at rest: {_rests[^1]}");
        var stranded = pods.Where(pod => !pod.IsAlive).Select(pod => ModelOf(pod, null)).ToList();
        CheckCapacity(held.FindAll(pod => !pod.IsReserved), stranded);
        CheckWholeGangs();
        foreach (var pod in pods.Where(pod => !pod.IsBound))
        {
            Check(!_preemptors.Contains(SteppedCluster.KeyOf(pod)) || WasDisplaced(pod),
                $"pods died for {pod.Metadata.Name}, which waits");
            Check(pod.Status.NominatedNodeName is null, $"{pod.Metadata.Name} is still nominated");
        }

        foreach (var pod in pods.Where(pod => !pod.IsBound).DistinctBy(_cluster.AppOf))
        {
            var model = ModelOf(pod, null);
            var isGang = _gangSizes.TryGetValue(model.App.Name, out var size)
                && (!_startedGangs.Contains(model.App.Name) || RestartsAsWhole(model.App));
            if (isGang && _cluster.Pending(model.App.Name).Count < size) continue;
            // A pod or gang may still preempt while it holds the reservation.
            var others = held.FindAll(other =>
                !other.IsReserved || (isGang ? other.App != model.App : other.Name != model.Name));
            // Batch work behind its own queue's reservation claims both, by a rule that is not modeled.
            if (!model.App.IsService && others.Exists(one => one.IsReserved && one.Queue == model.Queue)) continue;
            if (ExceedsLimit(model, isGang ? size : 1, [.. others, .. stranded])) continue;
            var room = isGang ? FindRoomForGang(model, size, others)
                : _oracle.FindRoom(model, others, victim => MayEvict(model, victim));
            if (room is null) continue;
            var obstacle = _cluster.State.Waiting.Concat(_cluster.State.Reserving)
                .Where(one => one.Pod.Name == model.Name).Select(_cluster.State.Searches.Of).Single()?.Obstacle;
            Check(obstacle == Obstacle.Cycle, $"{model.Name} is pending ({obstacle}), but could run on {room}");
            HasCycled = true;
        }
    }

    // Its victims' capacity went to a later pod, which would otherwise have preempted it right after its start.
    private bool WasDisplaced(Pod pod)
    {
        var app = _cluster.AppOf(pod);
        var own = _nominations.FindAll(one => one.Pod.Name.StartsWith($"{app.Name}-", StringComparison.Ordinal));
        var isDisplaced = _nominations.SkipWhile(one => one.Pod.Name != pod.Metadata.Name).Except(own)
            .Any(later => own.Exists(one => one.Node == later.Node || SharesLimit(pod, later.Pod)));
        HasDisplaced |= isDisplaced;
        return isDisplaced;
    }

    private bool SharesLimit(Pod pod, ResourceKey other) => ModelOf(pod, null).Queue.Path.Any(
        queue => queue.Limit.Max() is not null && queue.Contains(_queues.Find(one => one.Name == other.Namespace)));

    private bool MayEvict(ModelPod pod, ModelPod victim) =>
        pod.App.PriorityClass != "polite" && !_protected.Contains(victim.App.Name)
        && !_wholeGangs.Contains(victim.App.Name);

    // Counts only the victims that a gang outranks whatever else it takes.
    private string? FindRoomForGang(ModelPod pod, int size, List<ModelPod> held)
    {
        var staying = held.FindAll(other => !other.IsRevocable && (other.IsCritical || !MayEvict(pod, other)
            || other.Queue.Tier <= pod.Queue.Tier || other.Queue.Path.Any(queue => queue.Guarantee.Max() > 0)));
        var count = _oracle.NodesFor(pod)
            .Sum(node => SharingOracle.CountFitting(pod, node, staying.Where(other => other.Node == node.Name)));
        return count >= size ? "the nodes of lower tiers" : null;
    }

    private static bool ExceedsLimit(ModelPod pod, int count, List<ModelPod> others) => pod.Queue.Path.Any(queue =>
        pod.Requested.Any(resource => (count * pod.Requests[resource])
            + others.Where(other => queue.Contains(other.Queue)).Sum(other => other.Requests[resource])
            > queue.Limit[resource]));

    private void CheckCapacity(List<ModelPod> running, List<ModelPod> stranded)
    {
        foreach (var pod in running)
        {
            var others = running.FindAll(other => other.Name != pod.Name);
            Check(!ExceedsLimit(pod, 1, [.. others, .. stranded]), $"{pod.Name} exceeds a limit");
            var beside = others.Where(other => other.Node == pod.Node && !other.IsRevocable);
            var node = _nodes.Find(one => one.Name == pod.Node)!;
            Check(pod.IsRevocable || SharingOracle.CountFitting(pod, node, beside) > 0, $"{pod.Node} is overcommitted");
        }
    }

    private void Check(bool holds, string otherwise)
    {
        if (!holds) Assert.Fail(otherwise);
    }
}
