using ControlPlane.Scheduling.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

public sealed class SearchOrderTests
{
    private readonly ClusterState _state = new();
    private readonly VictimSelector _selector = new();

    [Fact]
    public void A_new_pod_is_nominated_in_the_next_pass_although_the_backlog_needs_several()
    {
        Add(Given.Namespace("ns"));
        Add(Given.Node("a", cpu: 4));
        for (var pod = 0; pod < 4; pod++) Add(Given.Pod($"low-{pod}", Given.Requesting("1", "'nodeName':'a'")));
        for (var pod = 0; pod < 700; pod++)
        {
            // Each priority needs a search of its own.
            Add(Given.Pod($"stuck-{pod}", Given.Requesting("1", $"'priority':{pod + 2},'preemptionPolicy':'Never'")));
        }

        Assert.Empty(RunPass());
        for (var pod = 0; pod < 4; pod++)
        {
            Assert.True(_selector.HasMore);
            Add(Given.Pod($"web-{pod}", Given.Requesting("1", "'priority':1")));
            Assert.Equal([$"web-{pod}"], RunPass());
        }
    }

    private List<string> RunPass()
    {
        _state.Refresh();
        Assert.Empty(_state.Place(100) ?? []);
        return _selector.Choose(_state).ConvertAll(decision => decision.Pod.Pod.Name);
    }

    private void Add(ResourceObject item) => _state.Apply(Given.Added(item));
}
