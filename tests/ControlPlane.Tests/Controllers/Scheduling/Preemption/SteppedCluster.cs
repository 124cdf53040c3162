using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Views;
using ControlPlane.Client.Events;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Planning;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>A pod template. Its namespace is named after its queue, except for <c>kube-system</c>.</summary>
internal sealed record App(string Name, string Namespace, int Cpu = 1, int MemoryGi = 0, int Gpus = 0)
{
    public string? PriorityClass { get; init; }

    /// <summary>A fraction of one GPU, in thousandths.</summary>
    public int GpuMilli { get; init; }

    /// <summary>A label and its value.</summary>
    public (string Key, string Value)? Selector { get; init; }

    /// <summary>Whether its pods are in the PodGroup of its name.</summary>
    public bool IsGang { get; init; }

    /// <summary>Whether a controller of its name owns its pods.</summary>
    public bool IsOwned { get; init; }

    public string OwnerKind { get; init; } = "ReplicaSet";

    /// <summary>The user who is recorded as having submitted its pods, or null.</summary>
    public string? Submitter { get; init; }

    public bool IsService => !More.Contains("'restartPolicy':'Never'", StringComparison.Ordinal);

    /// <summary>Further fields of the pod's spec.</summary>
    public string More { get; init; } = "";

    public JsonObject PodDocument(string name)
    {
        var gpus = Gpus == 0 ? "" : $",'nvidia.com/gpu':'{Gpus}'";
        if (GpuMilli > 0) gpus += $",'controlplane.dev/gpu-milli':'{GpuMilli}'";
        var spec = "'containers':[{'name':'c','image':'i','resources':{'limits':"
            + $"{{'cpu':'{Cpu}','memory':'{MemoryGi}Gi'{gpus}}}}}}}]";
        if (PriorityClass is not null) spec += $",'priorityClassName':'{PriorityClass}'";
        if (Selector is var (key, value)) spec += $",'nodeSelector':{{'{key}':'{value}'}}";
        if (IsGang) spec += $",'schedulingGroup':{{'podGroupName':'{Name}'}}";
        if (More.Length > 0) spec += $",{More}";
        var owners = !IsOwned ? "" : $",'ownerReferences':[{{'apiVersion':'apps/v1','kind':'{OwnerKind}',"
            + $"'name':'{Name}','uid':'{Name}','controller':true}}]";
        var annotations = Submitter is null ? "" : $"'annotations':{{'{Queue.SubmitterAnnotation}':'{Submitter}'}},";
        return Given.Parse($"{{'metadata':{{'name':'{name}','namespace':'{Namespace}',{annotations}"
            + $"'labels':{{'app':'{Name}'}}{owners}}},'spec':{{{spec}}}}}");
    }
}

/// <summary>
/// The real API and scheduling loop in a deterministic order. The test plays the agents, and the controllers that
/// replace preempted pods.
/// </summary>
internal sealed class SteppedCluster : IDisposable
{
    private static readonly ResourceDescriptor[] Kinds =
    [
        Queue.Resource, Namespace.Resource, Node.Resource, PodDisruptionBudget.Resource, PodGroup.Resource,
        Pod.Resource,
    ];

    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<ResourceKey, ResourceObject> _delivered = [];
    private readonly Dictionary<string, App> _apps = [];
    private readonly Dictionary<string, int> _createdCounts = [];
    private readonly Dictionary<string, int> _gpus = [];
    private readonly HashSet<string> _lostNodes = [];
    private Func<Task>? _step;
    private int _roundCount;

    public SteppedCluster()
    {
        Api = new(Time);
        Api.Create(Namespace.Resource, Given.NamespaceDocument("kube-system"));
        AddPriority("high", 1000);
        AddPriority("polite", 500, "Never");
        AddPriority("system-node-critical", 2_000_001_000);
    }

    public FakeTimeProvider Time { get; } = new(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero));

    public TestApi Api { get; }

    /// <summary>Whether the scheduler's events are stored, in the background.</summary>
    public bool WritesEvents { get; init; }

    public ClusterState State { get; private set; } = new();

    public IReadOnlyList<Pod> Pods => Api.All<Pod>();

    /// <summary>The number of pods that have exited after a graceful deletion.</summary>
    public int VictimCount { get; private set; }

    /// <summary>The terminating pods that will exit.</summary>
    public List<Pod> Terminating =>
        [.. Pods.Where(pod => pod.Metadata.IsBeingDeleted && !_lostNodes.Contains(pod.Spec.NodeName!))];

    public static ResourceKey KeyOf(Pod pod) => new(Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name);

    public static string MessageOf(Pod pod) => pod.Status.Conditions.Find("PodScheduled")?.Message ?? "";

    public App AppOf(Pod pod) => _apps[pod.Metadata.Labels!["app"]];

    public List<Pod> Running(string app) =>
        [.. Pods.Where(pod => AppOf(pod).Name == app && pod is { IsBound: true, IsAlive: true })];

    public List<Pod> Pending(string app) => [.. Pods.Where(pod => AppOf(pod).Name == app && !pod.IsBound)];

    /// <summary>Adds a node with the labels <c>host</c> and <c>zone</c>.</summary>
    public void AddNode(
        string name, int cpu = 8, int memoryGi = 32, int gpus = 0, string zone = "a", string spec = "{}")
    {
        var node = Given.NodeDocument(name, cpu, spec: spec, labels: $"{{'host':'{name}','zone':'{zone}'}}");
        node["status"]!["allocatable"]!["memory"] = $"{memoryGi}Gi";
        node["status"]!["allocatable"]!["nvidia.com/gpu"] = $"{gpus}";
        Api.Create(Node.Resource, node);
        _gpus[name] = gpus;
    }

    public int GpuCount => _gpus.Values.Sum();

    public int GpusOf(string node) => _gpus[node];

    /// <summary>Adds a queue and a namespace of the same name.</summary>
    public void AddQueue(string name, string spec = "")
    {
        Api.Create(Queue.Resource, Given.Parse($"{{'metadata':{{'name':'{name}'}},'spec':{{{spec}}}}}"));
        Api.Create(Namespace.Resource, Given.NamespaceDocument(name, name));
    }

    /// <param name="node">The node to bind them to, or null.</param>
    public void Add(App app, int count = 1, string? node = null)
    {
        _apps[app.Name] = app;
        for (var index = 0; index < count; index++)
        {
            var number = _createdCounts[app.Name] = _createdCounts.GetValueOrDefault(app.Name) + 1;
            var pod = app.PodDocument($"{app.Name}-{number:d3}");
            if (node is not null) pod["spec"]!["nodeName"] = node;
            Api.Create(Pod.Resource, pod);
        }
    }

    public void AddGang(App app, int size, string? topology = null, bool isWhole = false)
    {
        var constraints = topology is null ? "" : $",'schedulingConstraints':{{'topology':[{{'key':'{topology}'}}]}}";
        if (isWhole) constraints += ",'disruptionMode':{'all':{}}";
        Api.Create(PodGroup.Resource, Given.Parse($"{{'metadata':{{'name':'{app.Name}','namespace':"
            + $"'{app.Namespace}'}},'spec':{{'schedulingPolicy':{{'gang':{{'minCount':{size}}}}}{constraints}}}}}"));
        Add(app with { IsGang = true }, size);
    }

    /// <summary>Adds a disruption budget that allows no disruption.</summary>
    public void Protect(App app) => Api.Create(PodDisruptionBudget.Resource, Given.Parse(
        $"{{'metadata':{{'name':'{app.Name}','namespace':'{app.Namespace}'}},"
        + $"'spec':{{'maxUnavailable':0,'selector':{{'matchLabels':{{'app':'{app.Name}'}}}}}}}}"));

    public void Remove(Pod pod) => Api.Delete(KeyOf(pod), new(GracePeriodSeconds: 0));

    /// <summary>Lets a terminating pod exit, and replaces it.</summary>
    public void Finish(Pod pod)
    {
        Remove(pod);
        Add(AppOf(pod));
        VictimCount++;
    }

    /// <summary>Cordons a node, and replaces its pods.</summary>
    public void Drain(string node)
    {
        Api.Patch(new(Node.Resource, null, node), Given.Parse("{'spec':{'unschedulable':true}}"));
        foreach (var pod in Pods.Where(pod => pod.Spec.NodeName == node && pod.IsAlive))
        {
            Remove(pod);
            Add(AppOf(pod));
        }
    }

    /// <summary>Makes a node unready, and replaces its pods, which then never finish terminating.</summary>
    public void Lose(string node)
    {
        _lostNodes.Add(node);
        Api.Patch(new(Node.Resource, null, node),
            Given.Parse("{'status':{'conditions':[{'type':'Ready','status':'Unknown'}]}}"));
        foreach (var pod in Pods.Where(pod => pod.Spec.NodeName == node && pod.IsAlive))
        {
            Api.Delete(KeyOf(pod));
            Add(AppOf(pod));
        }
    }

    /// <summary>Writes the queues' statuses, which the stepped loop leaves out.</summary>
    public void WriteQueueStatuses()
    {
        var statuses = QueueStatuses.Of(State);
        foreach (var queue in Api.All(Queue.Resource))
        {
            Api.Patch(queue.Key, new() { ["status"] = null }, "status");
            Api.Patch(queue.Key, new() { ["status"] = statuses[queue.Name] }, "status");
        }
    }

    /// <summary>Returns the stored objects that the scheduler reads, as a preview gets them.</summary>
    public List<ResourceObject> Objects() => [.. Kinds.SelectMany(kind => Api.All(kind))];

    /// <summary>Returns what <c>plan</c> predicts for the pods without a node.</summary>
    public IReadOnlyList<PlannedPod> Plan()
    {
        var byPending = Objects().ToLookup(IsPendingPod);
        return PlacementPlanner.Plan([.. byPending[false]], [.. byPending[true]], Time.GetUtcNow());
    }

    /// <summary>Whether a new leader sees the pods in <see cref="Plan"/>'s order. Packing learns from it.</summary>
    public bool ListsPendingPodsLast { get; set; }

    /// <summary>Makes the next step start with a new leader.</summary>
    public void ChangeLeader() => _step = null;

    /// <summary>Runs the scheduler until it is idle. Its victims stay terminating.</summary>
    public async Task StepAsync()
    {
        _roundCount = 0;
        if (_step is null) await StartAsync();
        await _step!();
    }

    /// <summary>Runs the scheduler and replaces its victims until it preempts no more.</summary>
    public async Task SettleAsync()
    {
        for (var step = 0; step < 100; step++)
        {
            await StepAsync();
            if (Terminating is not [_, ..] victims) return;
            victims.ForEach(Finish);
        }

        Assert.Fail("Preemption does not stop.");
    }

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
    }

    private void AddPriority(string name, int value, string policy = "PreemptLowerPriority") => Api.Create(
        PriorityClass.Resource,
        Given.Parse($"{{'metadata':{{'name':'{name}'}},'value':{value},'preemptionPolicy':'{policy}'}}"));

    private static bool IsPendingPod(ResourceObject item) => item.Resource == Pod.Resource && !item.As<Pod>().IsBound;

    private async Task StartAsync()
    {
        var informers = new InformerSet(Api, Time, NullLogger.Instance);
        var events = new EventRecorder(Api, Time, NullLogger.Instance);
        if (WritesEvents) _ = events.RunAsync(_stop.Token);
        var loop = new SchedulingLoop(new(Api, informers, events, Time, NullLogger.Instance));
        // The loop reads the settings from this cache, which only needs its first list.
        using (var listing = new CancellationTokenSource())
        {
            var running = informers.For(ConfigMap.Resource).RunAsync(listing.Token);
            await informers.For(ConfigMap.Resource).WhenSynced(_stop.Token);
            await listing.CancelAsync();
            await running;
        }

        _delivered.Clear();
        (State, _step) = loop.StartStepping(Watch, _stop.Token);
    }

    private List<CacheChange> Watch()
    {
        if (++_roundCount > 500)
        {
            var held = State.InFlight(SchedulingPhase.Nominated).Select(pod => $"{pod.Pod.Name}@{pod.NodeName}");
            Assert.Fail($"The scheduler does not become idle.\nNominated: {string.Join(' ', held)}\n"
                + $"Last writes: {string.Join(", ", Api.AttemptedWrites.TakeLast(8))}");
        }

        var events = Api.DrainChanges();
        var changes = new List<CacheChange>();
        if (_delivered.Count == 0)
        {
            var all = Kinds.SelectMany(kind => Api.All(kind));
            if (ListsPendingPodsLast) all = all.OrderBy(IsPendingPod);
            foreach (var item in all) Deliver(item, isDeleted: false);
            return changes;
        }

        foreach (var one in events.Where(one => Kinds.Contains(one.Object!.Resource)))
        {
            Deliver(one.Object!, one.Type == WatchEventType.Deleted);
        }

        return changes;

        void Deliver(ResourceObject item, bool isDeleted)
        {
            _delivered.Remove(item.Key, out var old);
            if (!isDeleted) _delivered.Add(item.Key, item);
            changes.Add(new(old, isDeleted ? null : item));
        }
    }
}
