using ControlPlane.Scheduling.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed class GangEvictionTests
{
    private readonly ClusterState _state = new();

    public GangEvictionTests()
    {
        Add(Given.Namespace("ns"));
        Add(Given.Node("a", cpu: 2));
        Add(Given.Node("b", cpu: 2));
    }

    [Theory]
    [InlineData(false, "g-1")]
    [InlineData(true, "g-0 g-1")]
    public void A_group_disrupted_as_a_whole_is_preempted_entirely_for_one_pod(bool endsTogether, string expected)
    {
        AddGroup("g", endsTogether, "a", "b");
        Add(Given.Pod("high", Given.Requesting("2", "'priority':1")));
        Assert.Equal(expected, Victims());
    }

    [Fact]
    public void A_single_pod_is_preempted_before_a_group_disrupted_as_a_whole()
    {
        AddGroup("g", true, "a");
        Add(Given.Pod("alone", Given.Requesting("2", "'nodeName':'b'")));
        Add(Member("g", 1, "c", cpu: 1));
        Add(Given.Pod("high", Given.Requesting("2", "'priority':1")));
        Assert.Equal("alone", Victims());
    }

    // One of the group's pods has the same priority as the pending pod, or is protected by a budget.
    [Fact]
    public void A_group_disrupted_as_a_whole_is_spared_if_any_of_its_pods_is_protected()
    {
        AddGroup("g", true, "a");
        Add(Member("g", 1, "b", priority: 1));
        Add(Given.Pod("high", Given.Requesting("2", "'priority':1")));
        Assert.Equal("", Victims());
    }

    [Fact]
    public void Each_victim_is_named_once_when_two_of_a_group_are_on_one_node()
    {
        Add(Given.PodGroup("g", 3, endsTogether: true));
        Add(Member("g", 0, "a", cpu: 1));
        Add(Member("g", 1, "a", cpu: 1));
        Add(Member("g", 2, "b", cpu: 2));
        Add(Given.Pod("high", Given.Requesting("2", "'priority':1")));
        Add(Given.Pod("high-too", Given.Requesting("2", "'priority':1")));
        // The second pod fits in the capacity that the first one's preemption freed.
        Assert.Equal("g-0 g-1 g-2", Victims());
        Assert.Equal(2, _state.InFlight(SchedulingPhase.Nominated).Count);
    }

    private string Victims()
    {
        _state.Refresh();
        Assert.Empty(_state.Place(100) ?? []);
        var chosen = new VictimSelector().Choose(_state);
        return string.Join(' ', chosen.SelectMany(freed => freed.Victims).Select(pod => pod.Pod.Name).Order());
    }

    private void AddGroup(string name, bool endsTogether, params string[] nodes)
    {
        Add(Given.PodGroup(name, nodes.Length, endsTogether: endsTogether));
        for (var pod = 0; pod < nodes.Length; pod++) Add(Member(name, pod, nodes[pod]));
    }

    private static ResourceObject Member(string group, int number, string node, int cpu = 2, int priority = 0) =>
        Given.Pod($"{group}-{number}", Given.Requesting($"{cpu}", $"'schedulingGroup':{{'podGroupName':'{group}'}},"
            + $"'nodeName':'{node}','priority':{priority}"), age: number);

    private void Add(ResourceObject item) => _state.Apply(Given.Added(item));
}
