using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.Preemption;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed class GangTests
{
    private readonly ClusterState _state = new();
    private readonly CapacityReservation _reservation;

    public GangTests()
    {
        _reservation = new(_state);
        Add(Given.Namespace("ns"));
    }

    [Fact]
    public void A_gang_starts_entirely_or_not_at_all_and_other_pods_use_the_capacity()
    {
        Add(Given.Node("a", cpu: 2));
        Add(Given.Node("b", cpu: 2));
        AddGang("g", minCount: 3, podCount: 2);
        Assert.Equal("", PlaceAll());
        Add(Member("g", 2, cpu: 1));
        Add(Member("g", 3, cpu: 3));
        Assert.Equal("g-0 g-1 g-2", PlaceAll());
        // From now on, each pod is placed individually.
        Add(Member("g", 4, cpu: 1));
        Assert.Equal("g-4", PlaceAll());

        AddGang("h", minCount: 2, podCount: 2);
        Add(Given.Node("c", cpu: 1));
        Add(Given.Pod("small", Given.Requesting("1"), age: 9));
        Assert.Equal("small", PlaceAll());
    }

    [Fact]
    public void Pods_wait_for_their_group_and_a_group_without_a_gang_is_only_a_name()
    {
        Add(Given.Node("a", cpu: 4));
        Add(Member("late", 0, cpu: 1));
        Assert.Equal("", PlaceAll());
        Add(Given.PodGroup("late", minCount: 1));
        Assert.Equal("late-0", PlaceAll());
    }

    [Fact]
    public void Freed_capacity_is_reserved_for_a_gang_and_small_pods_backfill()
    {
        Add(Given.Node("a", cpu: 3));
        Add(Given.Node("b", cpu: 2));
        var first = Add(Given.Pod("first", Given.Requesting("2", "'nodeName':'a'")));
        var second = Add(Given.Pod("second", Given.Requesting("2", "'nodeName':'b'")));
        AddGang("g", minCount: 2, podCount: 2, cpu: 2);
        Assert.Equal("", PlaceAll());
        Assert.True(UpdateReservation());
        Assert.False(UpdateReservation());
        _state.Apply(Given.Deleted(first));
        Assert.Empty(HoldStarter.StartPods(_state));
        // One core of the first node is available for backfill. The others are reserved.
        Add(Given.Pod("small", Given.Requesting("1")));
        Add(Given.Pod("other", Given.Requesting("1")));
        Assert.Equal("other", PlaceAll());
        _state.Apply(Given.Deleted(second));
        Assert.Equal(["g-0", "g-1"], HoldStarter.StartPods(_state).Select(pod => pod.Pod.Name));
    }

    [Fact]
    public void A_gang_stays_in_one_rack_and_a_recreated_pod_returns_to_it()
    {
        foreach (var (name, rack) in (IEnumerable<(string, string)>)[("a", "1"), ("b", "2"), ("c", "2"), ("d", "3")])
        {
            Add(Given.Node(name, cpu: 2, labels: $"{{'rack':'{rack}'}}"));
        }

        // The pods are observed before their group.
        for (var pod = 0; pod < 3; pod++) Add(Member("g", pod, cpu: 1));
        Add(Given.PodGroup("g", minCount: 3, topology: "rack"));
        Assert.Equal("g-0 g-1 g-2", PlaceAll());
        var nodes = _state.PodsOn("b").Concat(_state.PodsOn("c")).ToList();
        Assert.Equal(3, nodes.Count);
        _state.Apply(Given.Deleted(nodes[0].Pod));
        Add(Given.Pod("full", Given.Requesting("1", "'nodeName':'b'")));
        Add(Given.Pod("full-too", Given.Requesting("1", "'nodeName':'c'")));
        Add(Member("g", 3, cpu: 1));
        Assert.Equal("", PlaceAll());

        // These would not fit in any rack, even an empty one.
        Add(Given.PodGroup("h", minCount: 5, topology: "rack"));
        for (var pod = 0; pod < 5; pod++) Add(Member("h", pod, cpu: 1));
        Assert.Equal("", PlaceAll());
        Assert.False(UpdateReservation());
    }

    [Fact]
    public void A_reservation_expires_so_that_others_can_run()
    {
        Add(Given.Node("a", cpu: 4));
        Add(Given.Pod("endless", Given.Requesting("1", "'nodeName':'a'")));
        AddGang("g", minCount: 2, podCount: 2, cpu: 2);
        AddGang("h", minCount: 4, podCount: 4);
        Assert.Equal("", PlaceAll());
        Assert.True(UpdateReservation());
        Assert.Equal(2, ReservedCount("g"));
        Add(Given.Pod("small", Given.Requesting("1")));
        Assert.Equal("", PlaceAll());
        _state.Uptime += CapacityReservation.ReservationTimeout;
        Assert.True(UpdateReservation());
        Assert.Equal("small", PlaceAll());
        Assert.True(UpdateReservation());
        Assert.Equal((0, 4), (ReservedCount("g"), ReservedCount("h")));
    }

    [Fact]
    public void A_higher_priority_pod_in_the_queue_precedes_a_pending_gang()
    {
        Add(Given.Node("a", cpu: 4));
        Add(Given.Pod("endless", Given.Requesting("1", "'nodeName':'a'")));
        AddGang("g", minCount: 2, podCount: 2, cpu: 2);
        PlaceAll();
        Assert.True(UpdateReservation());
        Add(Given.Pod("high", Given.Requesting("3", "'priority':1")));
        Assert.Equal("", PlaceAll());
        Assert.Empty(Assert.Single(new VictimSelector().Choose(_state)).Victims);
        Assert.Equal(["high"], HoldStarter.StartPods(_state).Select(pod => pod.Pod.Name));
    }

    /// <summary>
    /// Gangs and single pods arrive and finish at random. No gang ever runs partially, and every gang eventually runs,
    /// so there is no deadlock.
    /// </summary>
    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public void No_gang_runs_partially_or_starves()
    {
        for (var seed = 0; seed < 300; seed++) new GangTests().Simulate(new Random(seed), seed);
    }

    private void Simulate(Random random, int seed)
    {
        var nodeCount = random.Next(1, 5);
        for (var node = 0; node < nodeCount; node++) Add(Given.Node($"n{node}", cpu: 4));
        var running = new List<ScheduledPod>();
        var started = new HashSet<Gang>();
        for (var step = 0; step < 30; step++)
        {
            if (random.Next(3) == 0)
            {
                var size = random.Next(1, nodeCount + 2);
                AddGang($"g{step}", size, size, cpu: random.Next(1, size > nodeCount ? 3 : 5), age: step);
            }
            else
            {
                Add(Given.Pod($"p{step}", Given.Requesting($"{random.Next(1, 5)}"), age: step));
            }

            Schedule(running);
            Check();
            if (running.Count > 0 && random.Next(2) == 0) FinishRandomPod(running, random);
        }

        for (var left = 0; running.Count > 0 || _state.Waiting.Any()
            || _state.Gangs.All.Any(gang => gang.Held.Count > 0);)
        {
            Assert.True(++left < 1_000, $"seed {seed}: {string.Join(' ', _state.Waiting.Select(pod => pod.Pod.Name))} wait");
            if (running.Count > 0) FinishRandomPod(running, random);
            Schedule(running);
            Check();
        }

        void Check()
        {
            foreach (var gang in _state.Gangs.All.Where(gang => gang.AssignedCount > 0 && started.Add(gang)))
            {
                Assert.True(gang.AssignedCount >= gang.MinCount, $"seed {seed}: {gang.Name} starts in part");
            }

            foreach (var node in running.GroupBy(pod => pod.NodeName))
            {
                Assert.True(node.Sum(pod => pod.Class.Requests[0].Amount) <= 4000, $"seed {seed}: {node.Key} is too full");
            }
        }
    }

    [Fact]
    public void Child_groups_get_one_zone_and_a_rack_each_in_any_creation_order()
    {
        // Zone a has enough capacity in total, but not per rack.
        (string Rack, int Cpu)[] racks = [("a1", 3), ("a2", 1), ("a3", 1), ("b1", 3), ("b2", 2)];
        ResourceObject[] items =
        [
            .. racks.Select(one =>
                Given.Node(one.Rack, one.Cpu, labels: $"{{'zone':'{one.Rack[0]}','rack':'{one.Rack}'}}")),
            Given.Composite("run", 2, "zone"),
            Given.PodGroup("g", 2, "rack", parent: "run"), Member("g", 0, 1), Member("g", 1, 1),
            Given.Composite("inner", 1, parent: "run"),
            Given.PodGroup("h", 3, "rack", parent: "inner"), Member("h", 0, 1), Member("h", 1, 1), Member("h", 2, 1),
        ];
        for (var seed = 0; seed < 200; seed++)
        {
            new Random(seed).Shuffle(items);
            var state = new ClusterState();
            var reservation = new CapacityReservation(state);
            var running = new List<ScheduledPod>();
            foreach (var item in items.Prepend(Given.Namespace("ns")))
            {
                state.Apply(Given.Added(item));
                state.Refresh();
                running.AddRange(HoldStarter.StartPods(state));
                while (state.Place(1000) is { } placed) running.AddRange(placed);
                reservation.Update();
                Assert.True(running.Count is 0 or 5, $"seed {seed}: {running.Count} of 5 pods run");
            }

            Assert.Equal(
                ["b2", "b2", "b1", "b1", "b1"], running.OrderBy(pod => pod.Pod.Name).Select(pod => pod.NodeName));
        }
    }

    [Fact]
    public void Enough_groups_start_and_the_others_follow_each_as_a_whole()
    {
        Add(Given.Node("a", cpu: 4));
        Add(Given.Composite("run", 2));
        AddPart("big", 3);
        AddPart("g", 2);
        Assert.Equal("", PlaceAll());
        AddPart("h", 2);
        Assert.Equal("h-0 h-1 g-0 g-1", PlaceAll());
        Add(Given.Node("b", cpu: 2));
        Assert.Equal("", PlaceAll());
        Add(Given.Node("c", cpu: 1));
        Assert.Equal("big-0 big-1 big-2", PlaceAll());
    }

    [Fact]
    public void Capacity_is_reserved_for_all_child_groups_until_one_is_deleted()
    {
        Add(Given.Node("a", cpu: 4));
        Add(Given.Pod("first", Given.Requesting("1", "'nodeName':'a'")));
        Add(Given.Composite("run", 2));
        var part = AddPart("g", 2);
        AddPart("h", 2);
        Assert.Equal("", PlaceAll());
        Assert.True(UpdateReservation());
        Add(Given.Pod("small", Given.Requesting("1"), age: 9));
        Assert.Equal(("", 4), (PlaceAll(), ReservedCount("run")));
        _state.Apply(Given.Deleted(part));
        Assert.Equal(("small", 0), (PlaceAll(), ReservedCount("run")));
    }

    [Fact]
    public void Pods_under_a_cycle_of_groups_stay_pending_until_it_is_broken()
    {
        Add(Given.Node("a", cpu: 4));
        AddPart("g", 1);
        var link = Add(Given.Composite("top", 1, parent: "run"));
        Add(Given.Composite("run", 1, parent: "top"));
        Assert.Equal(("", "CompositePodGroup \"run\" is its own ancestor."), (PlaceAll(), Reason()));
        _state.Apply(Given.Deleted(link));
        Assert.Equal(("", "CompositePodGroup \"top\" does not exist."), (PlaceAll(), Reason()));
        Add(Given.Composite("top", 1));
        Assert.Equal("g-0", PlaceAll());
    }

    [Fact]
    public void A_gang_nested_too_deeply_stays_pending_with_that_reason()
    {
        Add(Given.Node("a", cpu: 4));
        AddPart("g", 2);
        Add(Given.Composite("run", 1, parent: "l0"));
        for (var level = 0; level < 3; level++) Add(Given.Composite($"l{level}", 1, parent: $"l{level + 1}"));
        Add(Given.Composite("l3", 1));
        Assert.Equal(("", "PodGroup \"g\" is nested more than 4 levels deep."), (PlaceAll(), Reason()));
    }

    private string Reason() => PendingReason.Of(_state, _state.Waiting.First(), []).Text;

    private ResourceObject AddPart(string name, int podCount)
    {
        var group = Add(Given.PodGroup(name, podCount, parent: "run"));
        for (var pod = 0; pod < podCount; pod++) Add(Member(name, pod, cpu: 1));
        return group;
    }

    // Mirrors the scheduling loop.
    private void Schedule(List<ScheduledPod> running)
    {
        _state.Refresh();
        do
        {
            running.AddRange(HoldStarter.StartPods(_state));
            while (_state.Place(1000) is { } placed) running.AddRange(placed);
        }
        while (UpdateReservation());
    }

    private void FinishRandomPod(List<ScheduledPod> running, Random random)
    {
        var pod = running[random.Next(running.Count)];
        running.Remove(pod);
        _state.Apply(Given.Deleted(pod.Pod));
    }

    private bool UpdateReservation() => _reservation.Update();

    private int ReservedCount(string gang) => _state.Gangs.All.Single(one => one.Name == gang).Held.Count;

    private void AddGang(string name, int minCount, int podCount, int cpu = 1, int age = 0)
    {
        Add(Given.PodGroup(name, minCount));
        for (var pod = 0; pod < podCount; pod++) Add(Member(name, pod, cpu, age));
    }

    private static ResourceObject Member(string gang, int number, int cpu, int age = 0) => Given.Pod(
        $"{gang}-{number}", Given.Requesting($"{cpu}", $"'schedulingGroup':{{'podGroupName':'{gang}'}}"), age: age);

    private ResourceObject Add(ResourceObject item)
    {
        _state.Apply(Given.Added(item));
        return item;
    }

    private string PlaceAll()
    {
        _state.Refresh();
        var names = new List<string>();
        while (_state.Place(1000) is { } placed) names.AddRange(placed.Select(pod => pod.Pod.Name));
        return string.Join(' ', names);
    }
}
