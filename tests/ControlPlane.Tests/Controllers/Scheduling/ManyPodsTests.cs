using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>What keeps the scheduler from visiting every pod or node.</summary>
public sealed class ManyPodsTests
{
    private readonly ClusterState _state = new();

    public ManyPodsTests() => _state.Apply(Given.Added(Given.Namespace("ns")));

    [Fact]
    public void Each_pod_of_a_large_backlog_is_checked_once_and_another_namespace_does_not_wait_for_that()
    {
        const int Count = ReportLine.SmallBacklogMax + 500;
        for (var i = 0; i < Count; i++) _state.Apply(Given.Added(Given.Pod($"p{i}")));
        _state.Apply(Given.Added(Given.Namespace("other")));
        _state.Apply(Given.Added(Given.Pod("late", age: 9, @namespace: "other")));
        _state.Refresh();
        var line = new ReportLine();
        var names = new List<string>();
        do
        {
            var batch = line.Next(_state, TimeSpan.Zero, _ => true).TakeWhile((_, index) => index < 100);
            names.AddRange(batch.Select(pod => pod.Pod.Name));
        }
        while (line.HasMore);

        Assert.Equal("late", names[1]);
        Assert.Equal(_state.Waiting.Select(pod => pod.Pod.Name).Order(), names.Order());
        Assert.Empty(line.Next(_state, TimeSpan.Zero, _ => true));
        Assert.Single(line.Next(_state, TimeSpan.FromSeconds(1), pod => pod.Pod.Name == "p7"));
    }

    [Fact]
    public void Apps_that_differ_only_in_their_affinity_share_the_evaluation_of_nodes()
    {
        var first = _state.ClassOf(Given.Pod("a", Avoiding("a")).As<Pod>());
        var second = _state.ClassOf(Given.Pod("b", Avoiding("b")).As<Pod>());
        Assert.NotSame(first, second);
        Assert.Same(first.Constraints, second.Constraints);
    }

    [Fact]
    public void A_new_selector_finds_the_pods_that_have_its_label_now()
    {
        _state.Apply(Given.Added(Given.Node("n", labels: "{'host':'n'}")));
        Assert.True(PlacesPodAvoiding("absent"));
        var old = Given.Pod("relabeled", "{'nodeName':'n'}", labels: "{'app':'old'}");
        var deleted = Given.Pod("deleted", "{'nodeName':'n'}", labels: "{'app':'deleted'}");
        _state.Apply(Given.Added(old));
        _state.Apply(Given.Added(deleted));
        _state.Apply(Given.Added(Given.Pod("added", "{'nodeName':'n'}", labels: "{'app':'added'}")));
        _state.Apply(Given.Changed(old, Given.Pod("relabeled", "{'nodeName':'n'}", labels: "{'app':'new'}")));
        _state.Apply(Given.Deleted(deleted));

        string[] apps = ["old", "new", "added", "deleted"];
        Assert.Equal(["old", "deleted"], Array.FindAll(apps, PlacesPodAvoiding));
    }

    private static string Avoiding(string app) => $$"""
        {'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{'topologyKey':'host',
        'labelSelector':{'matchExpressions':[{'key':'app','operator':'In','values':['{{app}}']}]} }]} } }
        """;

    private bool PlacesPodAvoiding(string app)
    {
        _state.Apply(Given.Added(Given.Pod($"not-{app}", Avoiding(app))));
        _state.Refresh();
        return _state.Place(10)?.Count > 0;
    }
}
