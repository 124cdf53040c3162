using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>Three nodes with 8 CPUs and 4 GPUs each. <c>prod</c> has the production tier and 12 CPUs.</summary>
public sealed class FullClusterTests : IDisposable
{
    private static readonly App Dev = new("dev", "dev"), Web = new("web", "prod"), Other = new("other", "other");

    private readonly SteppedCluster _cluster = new();

    public FullClusterTests()
    {
        for (var node = 0; node < 3; node++) _cluster.AddNode($"n{node}", gpus: 4, zone: node == 0 ? "a" : "b");
        _cluster.AddQueue("prod", "'tier':'production','guarantee':{'cpu':'12'},'limit':{'nvidia.com/gpu':'2'}");
        _cluster.AddQueue("dev");
        _cluster.AddQueue("other");
    }

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(8, 4, null, 4)]
    [InlineData(8, 1, "n0", 1)]
    [InlineData(5, 4, null, 1)]
    public async Task Production_starts_with_the_fewest_victims_wherever_the_youngest_pods_are(
        int podsPerNode, int cpu, string? host, int victimCount)
    {
        for (var pod = 0; pod < 3 * podsPerNode; pod++) _cluster.Add(Dev, node: $"n{pod % 3}");
        await RunAsync(Web with { Cpu = cpu, Selector = host is null ? null : ("host", host) });
        Assert.Equal((1, victimCount), (Count("web"), _cluster.VictimCount));
    }

    [Fact]
    public async Task A_critical_pod_starts_on_every_node_and_is_no_victim()
    {
        await RunAsync(Web, 30);
        for (var node = 0; node < 3; node++)
        {
            _cluster.Add(new($"daemon{node}", "kube-system")
            {
                PriorityClass = "system-node-critical",
                Selector = ("host", $"n{node}"),
            });
        }

        await RunAsync(Dev with { PriorityClass = "system-node-critical" });
        Assert.Equal((21, 0, 3), (Count("web"), Count("dev"), _cluster.VictimCount));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Production_comes_back_after_its_node_is_drained_or_lost(bool isLost)
    {
        _cluster.Add(Web, 8, "n0");
        await RunAsync(Dev, 20);
        if (isLost) _cluster.Lose("n0");
        else _cluster.Drain("n0");
        await _cluster.StepAsync();
        // All victims stop at once, so production waits for one grace period.
        Assert.Equal(8, _cluster.Terminating.Count);
        await _cluster.SettleAsync();
        Assert.Equal((8, 8, "33.3%"), (Count("web"), Count("dev"), EntitlementOf("dev")));
    }

    [Fact]
    public async Task Pending_gpu_pods_do_not_change_who_keeps_cpus()
    {
        await RunAsync(Web, 10);
        await RunAsync(Dev, 20);
        await RunAsync(new("train", "prod", Cpu: 0, Gpus: 1), 10);
        Assert.Equal((10, 2, 0), (Count("web"), Count("train"), _cluster.VictimCount));
    }

    [Fact]
    public async Task Replicas_that_can_never_be_placed_do_not_stop_other_queues_from_sharing()
    {
        await RunAsync(Web with { Cpu = 2, More = Rule("podAntiAffinity", "web") }, 12);
        await RunAsync(Dev, 18);
        await RunAsync(Other, 30);
        Assert.Equal((3, 9, 9), (Count("web"), Count("dev"), Count("other")));
        Assert.Equal("25% 37.5% 37.5%", $"{EntitlementOf("prod")} {EntitlementOf("dev")} {EntitlementOf("other")}");
        Assert.Contains("queue \"other\" would exceed its fair share", MessageOf("other"));
    }

    [Fact]
    public async Task A_team_cannot_evict_a_small_neighbor_by_selecting_its_node()
    {
        _cluster.Add(Dev, 8, "n0");
        await RunAsync(Other with { Selector = ("host", "n0") });
        Assert.Equal((0, 0), (Count("other"), _cluster.VictimCount));
    }

    [Theory]
    [InlineData(18, 0)]
    [InlineData(3, 1)]
    public async Task A_pod_without_a_cpu_request_still_answers_for_its_queues_cpus(int cpuCount, int startedCount)
    {
        for (var node = 0; node < 3; node++) _cluster.Add(Other with { MemoryGi = 10 }, 2, $"n{node}");
        await RunAsync(Dev, cpuCount);
        await RunAsync(new("cache", "dev", Cpu: 0, MemoryGi: 16));
        Assert.Equal((startedCount, startedCount), (Count("cache"), _cluster.VictimCount));
    }

    [Fact]
    public async Task The_message_names_the_resource_in_which_a_guarantee_is_used_up()
    {
        _cluster.AddQueue("small", "'guarantee':{'cpu':'6'}");
        await RunAsync(Web, 24);
        await RunAsync(new("cache", "small", MemoryGi: 30));
        Assert.Contains("the guarantee covers no more memory", MessageOf("cache"));
    }

    [Fact]
    public async Task A_tainted_pool_does_not_count_as_room_for_the_others()
    {
        _cluster.AddNode("gpu", cpu: 64, spec: "{'taints':[{'key':'gpu','effect':'NoSchedule'}]}");
        await RunAsync(Dev, 30);
        await RunAsync(Web, 4);
        Assert.Equal((4, 20), (Count("web"), Count("dev")));
    }

    [Fact]
    public async Task A_gang_starts_beside_a_replica_that_can_never_be_placed()
    {
        await RunAsync(Web with { More = Rule("podAntiAffinity", "web") }, 4);
        await RunAsync(Dev, 21);
        _cluster.AddGang(Other, 4);
        await _cluster.SettleAsync();
        Assert.Equal((3, 17, 4), (Count("web"), Count("dev"), Count("other")));
    }

    [Fact]
    public async Task A_sibling_on_another_node_makes_room_under_a_parents_limit()
    {
        _cluster.AddQueue("team", "'limit':{'cpu':'8'}");
        _cluster.AddQueue("staging", "'parent':'team'");
        _cluster.AddQueue("live", "'parent':'team','tier':'production','guarantee':{'cpu':'4'}");
        _cluster.Add(new("trial", "staging"), 8, "n0");
        await RunAsync(new("shop", "live") { Selector = ("host", "n1") });
        Assert.Equal((1, 7), (Count("shop"), Count("trial")));
    }

    [Fact]
    public async Task A_reservation_yields_to_whatever_could_preempt_it_and_is_named_to_the_rest()
    {
        await RunAsync(Dev);
        _cluster.AddGang(new("train", "dev", Cpu: 8), 3);
        await _cluster.SettleAsync();
        Assert.Equal("4.2%", QueueStatuses.Of(_cluster.State)["dev"].Text("share"));
        await RunAsync(Other);
        _cluster.AddGang(Web, 2);
        await RunAsync(Dev);
        Assert.Equal((1, 2, 1, 0), (Count("other"), Count("web"), Count("dev"), _cluster.VictimCount));
        Assert.Contains("reserved for PodGroup \"train\" of queue \"dev\"", MessageOf("dev"));
    }

    [Fact]
    public async Task A_gang_preempts_although_larger_ones_wait_before_it()
    {
        await RunAsync(Dev, 24);
        _cluster.AddGang(Other with { Name = "six", Cpu = 3 }, 6);
        _cluster.AddGang(Other with { Name = "five", Cpu = 3 }, 5);
        await _cluster.SettleAsync();
        _cluster.AddGang(Other with { Cpu = 2 }, 4);
        await _cluster.SettleAsync();
        Assert.Equal((4, 8), (Count("other"), _cluster.VictimCount));
    }

    [Fact]
    public async Task A_gang_preempts_in_the_zone_that_has_room_for_all_of_it()
    {
        _cluster.Add(Dev with { Cpu = 8 }, node: "n0");
        for (var node = 1; node < 3; node++) _cluster.Add(Dev with { Name = "small", Cpu = 4 }, 2, $"n{node}");
        _cluster.AddGang(Web with { Cpu = 8 }, 2, topology: "zone");
        await _cluster.StepAsync();
        Assert.Equal(["n1", "n1", "n2", "n2"], _cluster.Terminating.Select(pod => pod.Spec.NodeName));
        await _cluster.SettleAsync();
        Assert.Equal(2, Count("web"));
    }

    [Fact]
    public async Task A_large_pod_reserves_a_node_against_streams_of_small_ones()
    {
        App[] streams = [JobOf("dev", Dev.Namespace, gpus: 1), JobOf("other", Other.Namespace, gpus: 1)];
        foreach (var stream in streams) _cluster.Add(stream, 30);
        await _cluster.SettleAsync();
        _cluster.AddQueue("third");
        await RunAsync(JobOf("small", "third", gpus: 1));
        // Its queue's share would be larger than what the others are left with, so it cannot preempt.
        await RunAsync(JobOf("large", "third", gpus: 4));
        _cluster.Remove(_cluster.Running("dev")[0]);
        await _cluster.SettleAsync();
        var node = Assert.Single(_cluster.State.Reserving).NodeName;
        foreach (var pod in _cluster.Pods.Where(pod => pod.Spec.NodeName == node))
        {
            _cluster.Remove(pod);
            await _cluster.StepAsync();
        }

        Assert.Equal(node, Assert.Single(_cluster.Running("large")).Spec.NodeName);

        static App JobOf(string name, string queue, int gpus) =>
            BacklogCluster.JobOf(name, queue, gpus) with { Cpu = 0 };
    }

    [Theory]
    [InlineData("DaemonSet", false)]
    [InlineData("DaemonSet", true)]
    [InlineData("ReplicaSet", false)]
    public async Task Nothing_is_reserved_beside_pods_that_never_finish(string ownerKind, bool isGang)
    {
        var service = Web with { IsOwned = true, OwnerKind = ownerKind };
        for (var node = 0; node < 3; node++) _cluster.Add(service, node: $"n{node}");
        var whole = Other with { Cpu = 8 };
        if (isGang) _cluster.AddGang(whole, 2);
        else _cluster.Add(whole);
        await _cluster.SettleAsync();
        await RunAsync(Dev, 5);
        await RunAsync(Dev, 16);
        Assert.Equal((21, 0), (Count("dev"), _cluster.State.Reserving.Count));
    }

    [Fact]
    public async Task A_gang_reserves_under_its_queues_limit()
    {
        _cluster.AddQueue("capped", "'limit':{'cpu':'12'}");
        await RunAsync(new("jobs", "capped"), 60);
        _cluster.AddGang(new("train", "capped", Cpu: 2), 4);
        await _cluster.SettleAsync();
        Assert.Contains("that would exceed the limit of queue \"capped\"", MessageOf("train"));
        for (var count = 0; count < 8; count++)
        {
            _cluster.Remove(_cluster.Running("jobs")[0]);
            await _cluster.SettleAsync();
        }

        Assert.Equal((4, 4), (Count("train"), Count("jobs")));
    }

    [Fact]
    public async Task Victims_on_any_node_make_room_under_a_limit()
    {
        _cluster.AddQueue("capped", "'limit':{'cpu':'6'}");
        for (var node = 0; node < 3; node++) _cluster.Add(new("low", "capped"), 2, $"n{node}");
        await RunAsync(new("urgent", "capped", Cpu: 4) { PriorityClass = "high" });
        Assert.Equal((1, 2, 4), (Count("urgent"), Count("low"), _cluster.VictimCount));
    }

    [Fact]
    public async Task Stuck_pods_do_not_hide_those_behind_them()
    {
        await RunAsync(Dev, 24);
        for (var number = 0; number < 250; number++)
        {
            // Each needs a search of its own, and together they need more than one pass.
            _cluster.Add(Web with { Name = $"stuck{number}", More = Rule("podAffinity", $"none{number}") });
        }

        await RunAsync(Web with { Cpu = 2 });
        Assert.Equal((1, 2), (Count("web"), _cluster.VictimCount));
    }

    [Fact]
    public async Task A_nominated_pod_takes_another_node_that_is_free_first()
    {
        await RunAsync(Dev with { Cpu = 8 }, 3);
        _cluster.Add(Web with { Cpu = 8 });
        await _cluster.StepAsync();
        var finished = _cluster.Running("dev")[0];
        _cluster.Remove(finished);
        _cluster.Add(Dev with { Cpu = 8 });
        await _cluster.StepAsync();
        Assert.Equal(finished.Spec.NodeName, Assert.Single(_cluster.Running("web")).Spec.NodeName);
    }

    [Fact]
    public async Task A_nomination_survives_a_new_leader()
    {
        await RunAsync(Dev, 24);
        _cluster.Add(Web with { Cpu = 4 });
        await _cluster.StepAsync();
        _cluster.Terminating[..3].ForEach(_cluster.Finish);
        _cluster.ChangeLeader();
        await _cluster.SettleAsync();
        Assert.Equal((1, 4), (Count("web"), _cluster.VictimCount));
    }

    [Fact]
    public async Task The_nominated_node_is_cleared_when_it_is_deleted()
    {
        await RunAsync(Dev, 24);
        _cluster.Add(Web with { Selector = ("host", "n1") });
        await _cluster.StepAsync();
        Assert.Equal("n1", _cluster.Pending("web")[0].Status.NominatedNodeName);
        _cluster.Api.Delete(new(Node.Resource, null, "n1"));
        await _cluster.StepAsync();
        Assert.Null(_cluster.Pending("web")[0].Status.NominatedNodeName);
    }

    [Theory]
    [InlineData("dev", 1, 2)]
    [InlineData("prod", 0, 0)]
    public async Task An_anti_affinity_preempts_only_in_the_pods_own_queue(string queue, int count, int victimCount)
    {
        for (var node = 0; node < 3; node++) _cluster.Add(Dev, 2, $"n{node}");
        var rule = Rule("podAntiAffinity", "dev").Replace("'topologyKey'", "'namespaces':['dev'],'topologyKey'");
        await RunAsync(new("shy", queue) { PriorityClass = "high", More = rule });
        Assert.Equal((count, victimCount), (Count("shy"), _cluster.VictimCount));
    }

    [Fact]
    public async Task A_pod_does_not_preempt_the_pod_that_it_must_be_near()
    {
        _cluster.Add(new("cache", "dev", Cpu: 6), node: "n0");
        await RunAsync(Dev with { Cpu = 4, PriorityClass = "high", More = Rule("podAffinity", "cache") });
        Assert.Equal((0, 0), (Count("dev"), _cluster.VictimCount));
    }

    [Fact]
    public async Task Replicas_spread_among_equally_cheap_nodes()
    {
        await RunAsync(Dev, 24);
        await RunAsync(Web with
        {
            More = "'affinity':{'podAntiAffinity':{'preferredDuringSchedulingIgnoredDuringExecution':[{'weight':1,"
                + "'podAffinityTerm':{'topologyKey':'host','labelSelector':{'matchLabels':{'app':'web'}}}}]}}",
        }, 3);
        Assert.Equal(["n0", "n1", "n2"], _cluster.Running("web").Select(pod => pod.Spec.NodeName).Order());
    }

    [Fact]
    public async Task An_apps_last_ready_pod_goes_last()
    {
        await RunAsync(Dev with { IsOwned = true }, 21);
        await RunAsync(new("young", "dev") { IsOwned = true }, 3);
        foreach (var pod in _cluster.Pods)
        {
            _cluster.Api.Patch(SteppedCluster.KeyOf(pod),
                Given.Parse("{'status':{'conditions':[{'type':'Ready','status':'True'}]}}"));
        }

        await RunAsync(Web, 3);
        Assert.Equal((3, 1), (Count("web"), Count("young")));
    }

    [Theory]
    [InlineData("budget", "a PodDisruptionBudget of another namespace allows no more disruptions. Relax that budget")]
    [InlineData("policy", "its preemptionPolicy is Never. Use a priority class that preempts.")]
    [InlineData("rollout", "For a rollout to proceed in place, raise its maxUnavailable.")]
    public async Task The_message_says_why_nothing_is_preempted(string obstacle, string expected)
    {
        await RunAsync(Dev, 30);
        if (obstacle == "budget") _cluster.Protect(Dev);
        if (obstacle == "rollout") await RunAsync(new("shop-old", "other") { IsOwned = true }, 12);
        var priorityClass = obstacle == "policy" ? "polite" : null;
        await RunAsync(new("shop-new", "other") { IsOwned = true, PriorityClass = priorityClass });
        Assert.Contains(expected, MessageOf("shop-new"));
    }

    [Fact]
    public async Task The_message_does_not_advise_a_guarantee_against_guaranteed_pods()
    {
        _cluster.Add(Web, 8, "n0");
        await RunAsync(Dev with { Selector = ("host", "n0") });
        Assert.Contains("the pods in its way use guaranteed capacity. Add capacity.", MessageOf("dev"));
    }

    [Theory]
    [InlineData("prod", true)]
    [InlineData("dev", false)]
    public async Task Only_a_pod_that_another_queue_preempts_is_marked_as_reclaimed(string queue, bool isMarked)
    {
        await RunAsync(Dev, 24);
        _cluster.Add(new("urgent", queue) { PriorityClass = "high" });
        await _cluster.StepAsync();
        Assert.Equal(isMarked, Reclaiming.WasReclaimed(Assert.Single(_cluster.Terminating)));
    }

    private static string Rule(string kind, string app) =>
        $"'affinity':{{'{kind}':{{'requiredDuringSchedulingIgnoredDuringExecution':"
        + $"[{{'topologyKey':'host','labelSelector':{{'matchLabels':{{'app':'{app}'}}}}}}]}}}}";

    private Task RunAsync(App app, int count = 1)
    {
        _cluster.Time.Advance(TimeSpan.FromSeconds(1));
        _cluster.Add(app, count);
        return _cluster.SettleAsync();
    }

    private int Count(string app) => _cluster.Running(app).Count;

    private string MessageOf(string app) => SteppedCluster.MessageOf(_cluster.Pending(app)[^1]);

    private string EntitlementOf(string queue) => QueueStatuses.Of(_cluster.State)[queue].Text("entitlement");
}
