using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Constraints;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed class ClusterStateTests
{
    private readonly ClusterState _state = new();

    public ClusterStateTests() => Add(Given.Namespace("ns"));

    [Fact]
    public void An_assumed_binding_is_not_taken_twice_when_the_watch_confirms_it()
    {
        Add(Given.Node("n", cpu: 4));
        var pod = Add(Given.Pod("a", Given.Requesting("1")));
        PlaceAll();
        Assert.Equal(3000, FreeCpu("n"));
        var bound = Given.Pod("a", Given.Requesting("1", "'nodeName':'n'"));
        _state.Apply(Given.Changed(pod, bound));
        Assert.Equal(3000, FreeCpu("n"));
        _state.Apply(Given.Changed(bound, Given.Pod("a", Given.Requesting("1", "'nodeName':'n'"), phase: "Running")));
        Assert.Equal(3000, FreeCpu("n"));
        Assert.Empty(_state.Waiting);
    }

    [Fact]
    public void A_pod_bound_to_another_node_moves_its_allocation_there()
    {
        Add(Given.Node("n", cpu: 2));
        var pod = Add(Given.Pod("a", Given.Requesting("1")));
        PlaceAll();
        Add(Given.Node("m", cpu: 4));
        _state.Apply(Given.Changed(pod, Given.Pod("a", Given.Requesting("1", "'nodeName':'m'"))));
        Assert.Equal((2000, 3000), (FreeCpu("n"), FreeCpu("m")));
    }

    [Fact]
    public void A_rejected_binding_frees_its_resources_and_the_pod_is_pending_again()
    {
        Add(Given.Node("n", cpu: 4));
        Add(Given.Pod("a", Given.Requesting("1")));
        var pod = PlaceAll().Single();
        var capacity = _state.Nodes.AvailabilityVersion;
        Assert.Equal(SchedulingPhase.Assumed, pod.Phase);
        _state.FinishBinding(pod, SchedulingPhase.Waiting);
        Assert.Equal(SchedulingPhase.Waiting, pod.Phase);
        Assert.Equal((4000, 1), (FreeCpu("n"), _state.Waiting.Count()));
        Assert.True(_state.Nodes.AvailabilityVersion > capacity);
    }

    [Theory]
    [InlineData("{'nodeName':'n','containers':[{'resources':{'requests':{'cpu':'1'}}}]}", 3000, 0)]
    [InlineData("{'containers':[{'resources':{'requests':{'cpu':'1'}}}]}", 4000, 1)]
    [InlineData(null, 4000, 0)]
    public void A_conflicting_binding_keeps_its_resources_until_the_pod_is_reread(
        string? spec, long freeCpuMilli, int waitingCount)
    {
        Add(Given.Node("n", cpu: 4));
        var before = Add(Given.Pod("a", Given.Requesting("1")));
        var pod = PlaceAll().Single();
        _state.FinishBinding(pod, SchedulingPhase.Conflicted);
        // A change from before the binding arrives late. The binding may still have been stored.
        _state.Apply(Given.Changed(before, Given.Pod("a", Given.Requesting("1"), revision: 2)));
        Assert.Equal((3000, 0), (FreeCpu("n"), _state.Waiting.Count()));

        _state.ResolveConflict(pod, spec is null ? null : Given.Pod("a", spec, revision: 4));
        Assert.Equal((freeCpuMilli, waitingCount), (FreeCpu("n"), _state.Waiting.Count()));
        // A change that the watch delivers afterward is older than the live read.
        if (spec is not null) _state.Apply(Given.Changed(before, Given.Pod("a", Given.Requesting("1"), revision: 3)));
        Assert.Equal((freeCpuMilli, waitingCount), (FreeCpu("n"), _state.Waiting.Count()));
    }

    [Fact]
    public void A_conflicting_binding_that_the_watch_confirms_needs_no_reread()
    {
        Add(Given.Node("n", cpu: 4));
        var before = Add(Given.Pod("a", Given.Requesting("1")));
        var pod = PlaceAll().Single();
        _state.FinishBinding(pod, SchedulingPhase.Unacknowledged);
        _state.FinishBinding(pod, SchedulingPhase.Conflicted);
        _state.Apply(Given.Changed(before, Given.Pod("a", Given.Requesting("1", "'nodeName':'n'"), revision: 3)));
        _state.ResolveConflict(pod, Given.Pod("a", Given.Requesting("1"), revision: 2));
        Assert.Equal((SchedulingPhase.Bound, 3000), (pod.Phase, FreeCpu("n")));
        Assert.Empty(_state.InFlight(SchedulingPhase.Conflicted));
    }

    [Fact]
    public void A_pod_waits_until_its_namespace_is_seen_which_names_its_queue()
    {
        Add(Given.Node("n", cpu: 4));
        Add(Given.Queue("small", "{'limit':{'cpu':'1'}}"));
        Add(Given.Pod("a", Given.Requesting("1"), @namespace: "late"));
        Add(Given.Pod("b", Given.Requesting("1"), @namespace: "late"));
        Assert.Empty(PlaceAll());
        Add(Given.Namespace("late", "small"));
        Assert.Equal("a", PlaceAll().Single().Pod.Name);
        // The limit still counts running pods after they are reassigned to queues.
        Add(Given.Queue("other", "{}"));
        Assert.Empty(PlaceAll());
        _state.Apply(Given.Changed(Given.Namespace("late", "small"), Given.Namespace("late", "other")));
        Assert.Equal("b", PlaceAll().Single().Pod.Name);
    }

    [Fact]
    public void A_bound_pod_never_waits_again()
    {
        var pod = new ScheduledPod(Given.Pod("a"), new([], PlacementConstraints.None, false))
        {
            Queue = _state.Queues.Of("ns"),
        };
        pod.MoveTo(SchedulingPhase.Bound, "n");
        Assert.ThrowsAny<Exception>(() => pod.MoveTo(SchedulingPhase.Waiting, null));
    }

    [Theory]
    [InlineData("Succeeded")]
    [InlineData("Failed")]
    [InlineData(null)]
    public void A_finished_or_deleted_pod_frees_its_resources_once(string? phase)
    {
        Add(Given.Node("n", cpu: 4));
        var running = Add(Given.Pod("a", Given.Requesting("1", "'nodeName':'n'"), phase: "Running"));
        Assert.Equal(3000, FreeCpu("n"));
        var capacity = _state.Nodes.AvailabilityVersion;
        if (phase is not null) _state.Apply(
            Given.Changed(running, running = Given.Pod("a", Given.Requesting("1", "'nodeName':'n'"), phase: phase)));
        _state.Apply(Given.Deleted(running));
        Assert.Equal(4000, FreeCpu("n"));
        Assert.True(_state.Nodes.AvailabilityVersion > capacity);
    }

    [Fact]
    public void A_recreated_node_still_holds_its_pods()
    {
        var node = Add(Given.Node("n", cpu: 4));
        var first = Add(Given.Pod("a", Given.Requesting("1", "'nodeName':'n'")));
        Add(Given.Pod("b", Given.Requesting("2", "'nodeName':'n'")));
        _state.Apply(Given.Deleted(node));
        _state.Apply(Given.Deleted(first));
        Add(Given.Pod("c", Given.Requesting("500m", "'nodeName':'n'")));
        Add(Given.Node("n", cpu: 8, uid: "another"));
        Assert.Equal(5500, FreeCpu("n"));
    }

    [Fact]
    public void A_pod_bound_to_an_unknown_node_is_allocated_when_the_node_appears()
    {
        Add(Given.Pod("a", Given.Requesting("1", "'nodeName':'n'")));
        Add(Given.Node("n", cpu: 4));
        Assert.Equal(3000, FreeCpu("n"));
    }

    [Fact]
    public void A_pod_recreated_between_two_observations_is_a_different_pod()
    {
        Add(Given.Node("n", cpu: 4));
        var old = Add(Given.Pod("a", Given.Requesting("1", "'nodeName':'n'"), uid: "1"));
        _state.Apply(Given.Changed(old, Given.Pod("a", Given.Requesting("2"), uid: "2")));
        Assert.Equal((4000, 1), (FreeCpu("n"), _state.Waiting.Count()));
        Assert.Equal("2", PlaceAll().Single().Pod.Uid);
        Assert.Equal(2000, FreeCpu("n"));
    }

    [Fact]
    public void An_update_from_before_the_binding_does_not_make_the_pod_wait_again()
    {
        Add(Given.Node("n", cpu: 4));
        var pod = Add(Given.Pod("a", Given.Requesting("1")));
        PlaceAll();
        _state.Apply(Given.Changed(pod, Given.Pod("a", Given.Requesting("1", "'terminationGracePeriodSeconds':1"))));
        Assert.Equal((3000, 0), (FreeCpu("n"), _state.Waiting.Count()));
    }

    [Fact]
    public void Gated_pods_and_those_of_other_schedulers_do_not_wait()
    {
        Add(Given.Pod("other", Given.Requesting("1", "'schedulerName':'mine'")));
        var gated = Add(Given.Pod("gated", Given.Requesting("1", "'schedulingGates':[{'name':'g'}]")));
        Assert.Empty(_state.Waiting);
        _state.Apply(
            Given.Changed(gated, Given.Pod("gated", Given.Requesting("1", "'schedulerName':'default-scheduler'"))));
        Assert.Single(_state.Waiting);
    }

    [Fact]
    public void Pending_pods_are_ordered_by_priority_then_age_then_name()
    {
        Add(Given.Namespace("early"));
        Add(Given.Pod("young", age: 9));
        Add(Given.Pod("b", age: 5));
        Add(Given.Pod("a", age: 5));
        Add(Given.Pod("z", age: 5, @namespace: "early"));
        Add(Given.Pod("humble", "{'priority':-1}"));
        Add(Given.Pod("important", "{'priority':1000}", age: 20));
        Assert.Equal(["important", "z", "a", "b", "young", "humble"], _state.Waiting.Select(pod => pod.Pod.Name));
    }

    [Fact]
    public void Unschedulable_pods_are_retried_only_after_changes_that_could_free_capacity()
    {
        var node = Add(Given.Node("n", cpu: 4));
        var capacity = _state.Nodes.AvailabilityVersion;
        _state.Apply(Given.Changed(node, Given.Node("n", cpu: 4, revision: 2)));
        Add(Given.Pod("a", Given.Requesting("1", "'nodeName':'n'")));
        Assert.Equal(capacity, _state.Nodes.AvailabilityVersion);
        _state.Apply(Given.Changed(node, node = Given.Node("n", cpu: 5)));
        Assert.True(_state.Nodes.AvailabilityVersion > capacity);
        capacity = _state.Nodes.AvailabilityVersion;
        _state.Apply(Given.Changed(node, Given.Node("n", cpu: 5, labels: "{'a':'b'}")));
        Assert.True(_state.Nodes.AvailabilityVersion > capacity);
    }

    [Theory]
    [InlineData("127.0.0.1", "10.0.0.1", true)]
    [InlineData("10.0.0.1", "10.0.0.1", false)]
    [InlineData("10.0.0.1", "", false)]
    [InlineData("", "10.0.0.1", false)]
    [InlineData("0.0.0.0", "10.0.0.1", false)]
    public void Pods_share_a_host_port_only_on_different_addresses(string first, string second, bool isShared)
    {
        const string Web = "{'containers':[{'ports':[{'hostPort':80,'hostIP':'ADDRESS'}]}]}";
        Add(Given.Node("n"));
        var holder = Add(Given.Pod("a", Web.Replace("ADDRESS", first)));
        Assert.Single(PlaceAll());
        Add(Given.Pod("b", Web.Replace("ADDRESS", second)));
        Assert.Equal(isShared, PlaceAll().Any());
        _state.Apply(Given.Deleted(holder));
        Assert.Equal(!isShared, PlaceAll().Any());
    }

    [Fact]
    public void A_host_port_is_allocated_once_per_node()
    {
        const string Web = "{'containers':[{'ports':[{'hostPort':80}]}]}";
        Add(Given.Node("n"));
        var first = Add(Given.Pod("a", Web));
        Add(Given.Pod("b", Web, age: 1));
        Add(Given.Pod("udp", Web.Replace("80", "80,'protocol':'UDP'"), age: 2));
        Assert.Equal(["a", "udp"], PlaceAll().Select(pod => pod.Pod.Name));
        Add(Given.Node("later"));
        Assert.Equal(["b"], PlaceAll().Select(pod => pod.Pod.Name));
        Add(Given.Pod("c", Web));
        Assert.Empty(PlaceAll());
        _state.Apply(Given.Deleted(first));
        Assert.Equal(["c"], PlaceAll().Select(pod => pod.Pod.Name));
    }

    [Fact]
    public void A_node_under_eviction_accepts_no_pods_despite_their_default_toleration()
    {
        var spec = "{'taints':[{'key':'node.kubernetes.io/not-ready','effect':'NoExecute'}]}";
        var node = Given.NodeDocument("n", spec: spec);
        node["status"]!["conditions"]![0]!["status"] = "False";
        node["metadata"]!["uid"] = "u";
        Add(new ResourceObject(ControlPlane.Api.Kinds.Nodes.Node.Resource, null, "n", "u", 1, System.Text.Encoding.UTF8.GetBytes(node.ToJsonString())));
        Add(Given.Pod("a",
            Given.Requesting("1",
                "'tolerations':[{'key':'node.kubernetes.io/not-ready','operator':'Exists','effect':'NoExecute','tolerationSeconds':300}]")));
        Assert.Empty(PlaceAll());
    }

    [Fact]
    public void A_pod_is_placed_on_an_externally_nominated_node_if_it_fits()
    {
        Add(Given.Node("a", cpu: 2));
        Add(Given.Node("b", cpu: 4));
        foreach (var name in (string[])["first", "second"])
        {
            var pod = Given.Pod(name, Given.Requesting("3")).ToDocument();
            pod["status"]!["nominatedNodeName"] = name == "first" ? "b" : "a";
            Add(new ResourceObject(ControlPlane.Api.Kinds.Pods.Pod.Resource, "ns", name, name, 1,
                System.Text.Encoding.UTF8.GetBytes(pod.ToJsonString())));
        }

        // Best fit alone would choose the smaller node.
        var small = Given.Pod("small", Given.Requesting("1")).ToDocument();
        small["status"]!["nominatedNodeName"] = "b";
        Add(new ResourceObject(ControlPlane.Api.Kinds.Pods.Pod.Resource, "ns", "small", "small", 1,
            System.Text.Encoding.UTF8.GetBytes(small.ToJsonString())));
        Assert.Equal(["first on b", "small on b"],
            PlaceAll().Select(pod => $"{pod.Pod.Name} on {pod.NodeName}").Order(StringComparer.Ordinal));
        // If the nominated node is full, any other node can be used.
        Add(Given.Node("c", cpu: 4));
        Assert.Equal("c", PlaceAll().Single().NodeName);
    }

    [Fact]
    public void Pods_get_whole_gpus_and_give_them_back()
    {
        Add(GpuNode("n", 2));
        const string Trains =
            "{'containers':[{'name':'c','resources':{'limits':{'nvidia.com/gpu':'1'},'requests':{'nvidia.com/gpu':'1'}}}]}";
        var first = Add(Given.Pod("a", Trains));
        Add(Given.Pod("b", Trains));
        Add(Given.Pod("c", Trains));
        Assert.Equal(["a", "b"], PlaceAll().Select(pod => pod.Pod.Name));
        _state.Apply(Given.Deleted(first));
        Assert.Equal(["c"], PlaceAll().Select(pod => pod.Pod.Name));
    }

    [Theory]
    [InlineData(0, 1000, "bad0 bad1 bad2")]
    [InlineData(2, 1000, "good0 good1 bad0 bad1")]
    [InlineData(2, 1, "good0 good1 bad0 bad1")]
    [InlineData(100, 1000, "good0 good1 good2 good3 good4 good5")]
    public void A_pod_that_would_waste_a_gpu_is_overtaken_by_as_many_as_its_queue_allows(
        int overtaking, int roundSize, string expected)
    {
        Add(Given.Queue("default", $"{{'overtaking':{overtaking}}}"));
        Add(GpuNode("n", 3));
        for (var i = 0; i < 3; i++) Add(Given.Pod($"bad{i}", Part(700)));
        for (var i = 0; i < 8; i++) Add(Given.Pod($"good{i}", Part(500)));
        _state.Refresh();
        var names = new List<string>();
        while (_state.Place(roundSize) is { } placed) names.AddRange(placed.Select(pod => pod.Pod.Name));
        Assert.Equal(expected, string.Join(' ', names));
    }

    [Fact]
    public void A_pod_that_would_waste_a_gpu_waits_neither_for_less_important_pods_nor_in_an_empty_queue()
    {
        Add(Given.Queue("default", "{'overtaking':100}"));
        Add(GpuNode("n", 3));
        Add(Given.Pod("bad", Part(700).Replace("{'containers'", "{'priority':1,'containers'")));
        for (var i = 0; i < 2; i++) Add(Given.Pod($"good{i}", Part(500)));
        Assert.Equal(["bad", "good0", "good1"], PlaceAll().Select(pod => pod.Pod.Name));
        Add(Given.Pod("last", Part(700)));
        Assert.Equal(["last"], PlaceAll().Select(pod => pod.Pod.Name));
    }

    // A new leader must read the same GPU assignment that the previous one bound.
    [Fact]
    public void A_gpu_fraction_is_allocated_on_the_gpu_named_in_the_binding()
    {
        Add(GpuNode("n", 2));
        Add(Given.Pod("a", Part(400)));
        var a = Assert.Single(PlaceAll());
        var named = a.Binding.Annotations!["controlplane.dev/gpus"];
        Add(Given.Pod("b", Part(700)));
        Assert.NotEqual(named, Assert.Single(PlaceAll()).Binding.Annotations!["controlplane.dev/gpus"]);
        Add(Given.Pod("c", Part(600)));
        Assert.Equal(named, Assert.Single(PlaceAll()).Binding.Annotations!["controlplane.dev/gpus"]);

        var next = new ClusterState();
        next.Apply(Given.Added(GpuNode("n", 2)));
        next.Apply(Given.Added(Given.Namespace("ns")));
        foreach (var (name, gpu, milli) in new[] { ("x", "1", 400), ("y", "1", 300) })
        {
            var bound = Given.PodDocument(name, Part(milli).Replace("{'containers'", "{'nodeName':'n','containers'"));
            bound["metadata"]!["annotations"] = new JsonObject { ["controlplane.dev/gpus"] = gpu };
            bound["metadata"]!["namespace"] = "ns";
            next.Apply(Given.Added(new ResourceObject(Pod.Resource, "ns", name, name, 1,
                System.Text.Encoding.UTF8.GetBytes(bound.ToJsonString()))));
        }

        next.Apply(Given.Added(Given.Pod("whole", Part(1000))));
        next.Refresh();
        Assert.Equal("0", next.Place(1)!.Single().Binding.Annotations!["controlplane.dev/gpus"]);
    }

    [Fact]
    public void A_preempting_pod_gets_the_gpus_of_its_victims()
    {
        Add(GpuNode("n", 2));
        Add(Given.Pod("a", Part(600)));
        Add(Given.Pod("b", Part(500)));
        Assert.Equal(2, PlaceAll().Count);
        Add(Given.Pod("whole", Part(1000)));
        Assert.Empty(PlaceAll());
        var whole = _state.Waiting.Single();
        _state.Nominate(whole, _state.Nodes.RowOf("n"));
        foreach (var pod in _state.PodsOn("n").Where(pod => pod != whole)) _state.SetVictim(pod, true);
        // Repeated checks must not look like new capacity, or the loop would never become idle.
        var capacity = _state.Nodes.AvailabilityVersion;
        Assert.Empty(HoldStarter.StartPods(_state));
        Assert.Equal(capacity, _state.Nodes.AvailabilityVersion);
        foreach (var pod in _state.PodsOn("n").Where(pod => pod.Pod.Name == "a").ToList()) _state.Apply(Given.Deleted(pod.Pod));
        Assert.Same(whole, HoldStarter.StartPods(_state).Single());
        Assert.NotEqual(whole.Gpus, _state.PodsOn("n").Single(pod => pod.Pod.Name == "b").Gpus);
    }

    [Fact]
    public void Capacity_is_reserved_for_a_preempting_pod_until_its_victims_terminate()
    {
        Add(Given.Node("n", cpu: 4));
        var old = Add(Given.Pod("old", Given.Requesting("3", "'nodeName':'n'")));
        Add(Given.Pod("high", Given.Requesting("4", "'priority':1")));
        Assert.Empty(PlaceAll());
        _state.PodsOn("n").Single().IsVictim = true;
        var high = _state.Waiting.Single();
        _state.Nominate(high, _state.Nodes.RowOf("n"));
        Assert.Empty(HoldStarter.StartPods(_state));
        Add(Given.Pod("small", Given.Requesting("1")));
        Assert.Empty(PlaceAll());
        _state.Apply(Given.Deleted(old));
        Assert.Same(high, HoldStarter.StartPods(_state).Single());
        Assert.Equal((SchedulingPhase.Assumed, 0), (high.Phase, FreeCpu("n")));
    }

    [Fact]
    public void A_nominated_pod_returns_to_pending_if_its_node_is_deleted_or_stays_full()
    {
        var node = Add(Given.Node("n", cpu: 4));
        Add(Given.Pod("old", Given.Requesting("3", "'nodeName':'n'")));
        Add(Given.Pod("high", Given.Requesting("4", "'priority':1")));
        PlaceAll();
        var high = _state.Waiting.Single();
        _state.Nominate(high, _state.Nodes.RowOf("n"));
        Assert.Empty(HoldStarter.StartPods(_state));
        Assert.Equal(SchedulingPhase.Waiting, high.Phase);
        _state.PodsOn("n").Single().IsVictim = true;
        _state.Nominate(high, _state.Nodes.RowOf("n"));
        _state.Apply(Given.Deleted(node));
        Assert.Empty(HoldStarter.StartPods(_state));
        Assert.Equal(SchedulingPhase.Waiting, high.Phase);
    }

    private ResourceObject Add(ResourceObject item)
    {
        _state.Apply(Given.Added(item));
        return item;
    }

    private List<ScheduledPod> PlaceAll()
    {
        _state.Refresh();
        return _state.Place(1000) ?? [];
    }

    private long FreeCpu(string node) => _state.Nodes.FreeOf(_state.Nodes.RowOf(node), _state.Nodes.ResourceId("cpu"));

    private static ResourceObject GpuNode(string name, int gpuCount)
    {
        var node = Given.NodeDocument(name);
        node["metadata"]!["uid"] = name;
        node["status"]!["allocatable"]!["nvidia.com/gpu"] = $"{gpuCount}";
        return new(ControlPlane.Api.Kinds.Nodes.Node.Resource, null, name, name, 1,
            System.Text.Encoding.UTF8.GetBytes(node.ToJsonString()));
    }

    private static string Part(int gpuMilli) =>
        $"{{'containers':[{{'name':'c','resources':{{'limits':{{'controlplane.dev/gpu-milli':'{gpuMilli}'}}}}}}]}}";
}
