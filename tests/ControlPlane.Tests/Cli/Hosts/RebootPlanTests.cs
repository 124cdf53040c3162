using System.Text.Json;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Hosts;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Cli.Hosts;

/// <summary>The host <c>a</c> is to reboot. The nodes are <c>a</c> to <c>d</c>.</summary>
public sealed class RebootPlanTests
{
    private const string Claim = "'volumes':[{'name':'v','persistentVolumeClaim':{'claimName':'data'}}],";

    private readonly List<Pod> _pods = [];
    private readonly List<PodDisruptionBudget> _budgets = [];
    private string _marked = "";
    private string _states = "reachable reachable reachable";

    [Theory]
    [InlineData("reachable reachable reachable", "", null)]
    [InlineData("reachable reachable reachable", "d", null)]
    [InlineData("reachable reachable reachable", "b", "the quorum, which needs the server b")]
    [InlineData("reachable reachable stalled", "", "the quorum, which needs the server c")]
    [InlineData("reachable reachable reachable reachable reachable", "b", null)]
    [InlineData("reachable unreachable", "", null)]
    [InlineData("reachable", "bcd", "b, c, d to return: no other node takes pods")]
    public void A_reboot_waits_unless_the_other_hosts_suffice(string states, string marked, string? obstacle)
    {
        _states = states;
        _marked = marked;
        Assert.Equal(obstacle, Plan().FindObstacles(_ => true).SingleOrDefault());
    }

    [Fact]
    public void What_no_wait_can_prevent_is_named()
    {
        _states = "reachable reachable";
        Add("alone", "a", owner: "one", Claim);
        Add("spread-1", "a", owner: "two");
        Add("spread-2", "b", owner: "two");
        Add("task", "a", owner: "job", "'restartPolicy':'Never',");
        string[] outages =
        [
            "the API, because the cluster has only two voters", "pod ns/alone", "pod ns/task, whose run is interrupted",
        ];
        Assert.Equal(outages, Plan().FindOutages());
        Assert.Equal(["spread-1"], Plan().OwnPods.Where(Plan().CanMove).Select(pod => pod.Metadata.Name));
    }

    [Theory]
    [InlineData(true, "", false)]
    [InlineData(false, "", true)]
    [InlineData(true, "d", true)]
    public void A_member_of_a_database_waits_for_both_others(bool isThirdReady, string marked, bool waits)
    {
        _marked = marked;
        Add("db-a", "a", owner: "a", Claim);
        Add("db-b", "b", owner: "b");
        Add("db-c", "d", owner: "c", isReady: isThirdReady);
        _budgets.Add(Read<PodDisruptionBudget>(
            "{'metadata':{'name':'db','namespace':'ns'},'spec':{'selector':{}},'status':{'desiredHealthy':2}}"));
        const string obstacle = "the disruption budget ns/db, which needs 2 ready pods on other hosts, and has 1";
        Assert.Equal(waits ? obstacle : null, Plan().FindObstacles(_ => true).SingleOrDefault());
        Assert.Empty(Plan().FindOutages());
    }

    [Fact]
    public void The_last_replica_waits_for_the_host_of_another()
    {
        _marked = "d";
        Add("set-0", "a", owner: "set", Claim);
        Add("set-1", "d", owner: "set");
        var obstacle = Assert.Single(Plan().FindObstacles(_ => true));
        Assert.Equal("d to return: pod ns/set-0 is the last of its replicas", obstacle);
    }

    [Fact]
    public void Of_replicas_that_share_the_host_one_goes_ahead_and_the_rest_follow_once_it_is_ready()
    {
        Add("web-1", "a", owner: "web");
        Add("web-2", "a", owner: "web");
        Assert.Equal([true, false], Plan().OwnPods.Select(Plan().MayEvict));

        _pods.RemoveAt(0);
        Add("web-3", "b", owner: "web", isReady: false);
        Assert.False(Plan().MayEvict(_pods[0]));

        _pods.RemoveAt(1);
        Add("web-3", "b", owner: "web");
        Assert.True(Plan().MayEvict(_pods[0]));
    }

    [Fact]
    public void Only_the_runs_of_schedules_are_awaited()
    {
        Add("nightly", "a", owner: "scheduled", "'restartPolicy':'Never',");
        Add("training", "a", owner: "batch", "'restartPolicy':'Never',");
        Assert.Equal("nightly", Assert.Single(Plan().FindScheduledRuns()).Metadata.Name);
    }

    private static T Read<T>(string json) where T : class, IResource<T> => Given.Parse(json).Deserialize(T.TypeInfo)!;

    private static string OwnedBy(string kind, string uid) =>
        $"'ownerReferences':[{{'kind':'{kind}','name':'o','uid':'{uid}','controller':true}}]";

    private void Add(string name, string node, string owner, string spec = "", bool isReady = true) =>
        _pods.Add(Read<Pod>($$"""
            {'metadata':{'name':'{{name}}','namespace':'ns','uid':'{{name}}',{{OwnedBy("ReplicaSet", owner)}} },
             'spec':{ {{spec}} 'nodeName':'{{node}}'},
             'status':{'conditions':[{'type':'Ready','status':'{{isReady}}'}]} }
            """));

    private RebootPlan Plan()
    {
        var members = _states.Split(' ').Select(
            (state, index) => new ListedMember($"{(char)('a' + index)}", $"{index}", "follower", "h:1", state));
        var nodes = "abcd".Select(name => Read<Node>($$"""
            {'metadata':{'name':'{{name}}','labels':{'{{Node.ServerLabel}}':'true'},
              'annotations':{'{{(_marked.Contains(name) ? PlannedReboot.Annotation : "other")}}':'boot'} },
             'status':{'conditions':[{'type':'Ready','status':'True'}]} }
            """)).ToList();
        return new RebootPlan(nodes[0], new MemberListing([.. members], VersionFloor: 8), nodes, _pods)
        {
            Budgets = _budgets,
            Volumes = [Read<PersistentVolume>("{'spec':{'claimRef':{'namespace':'ns','name':'data'}}}")],
            Jobs = [Read<Job>($"{{'metadata':{{'uid':'scheduled',{OwnedBy("CronJob", "cron")} }} }}")],
        };
    }
}
