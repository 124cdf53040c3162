using System.Globalization;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Health.Objects;

/// <summary>Tests the problems on the overview page, formatted as text.</summary>
public sealed class ProblemDetectorTests
{
    private const string Containers = "'containers':[{'name':'c','image':'i'}]";

    private const string SetSpec = $$"""
        'selector':{'matchLabels':{'a':'b'} },
        'template':{'metadata':{'labels':{'a':'b'} },'spec':{ {{Containers}} } }
        """;

    private readonly TestApi _api = new();

    [Fact]
    public void Many_pods_that_fail_for_one_reason_are_one_problem_of_their_deployment()
    {
        var deployment = Create<Deployment>($$"""{'metadata':{'name':'web'},'spec':{ {{SetSpec}} } }""");
        var set = Create<ReplicaSet>(
            $$"""{'metadata':{'name':'web-1',{{OwnedBy(deployment)}} },'spec':{ {{SetSpec}} } }""");
        for (var pod = 0; pod < 30; pod++)
        {
            Create<Pod>($$"""
                {'metadata':{'name':'web-1-{{pod}}',{{OwnedBy(set)}} },'spec':{ {{Containers}} },
                 'status':{'phase':'Pending','containerStatuses':[
                  {'name':'c','image':'i','imageID':'','ready':false,'restartCount':0,
                   'state':{'waiting':{'reason':'CreateContainerConfigError','message':'configmap x not found'} } }]} }
                """);
        }

        AssertProblems("ServiceDown deployments.apps/ns/web cannot start: "
            + "CreateContainerConfigError: configmap x not found");
    }

    [Fact]
    public void A_cron_job_is_evaluated_by_its_last_run()
    {
        const string Template = $$"""'template':{'spec':{'restartPolicy':'Never',{{Containers}} } }""";
        var cron = Create<CronJob>($$"""
            {'metadata':{'name':'backup'},'spec':{'schedule':'0 * * * *','jobTemplate':{'spec':{ {{Template}} } } } }
            """);
        Run("backup-1", "Failed");
        AssertProblems("JobFailed cronjobs.batch/ns/backup failed: It was too slow. 1 attempt failed.");
        Run("backup-2", "Complete");
        AssertProblems();

        void Run(string name, string end) => Create<Job>($$"""
            {'metadata':{'name':'{{name}}',{{OwnedBy(cron)}} },'spec':{ {{Template}} },
             'status':{'failed':1,'startTime':'2026-01-01T00:00:00Z',
              'conditions':[{'type':'{{end}}','status':'True','message':'It was too slow'}]} }
            """);
    }

    [Fact]
    public void What_fails_in_a_namespace_that_is_being_deleted_is_no_problem()
    {
        var items = new GivenItems();
        items.Add("Job", "old/j", "status: {conditions: [{type: Failed, status: 'True'}]}");
        var now = DateTimeOffset.Parse(GivenItems.Created, CultureInfo.InvariantCulture);
        Assert.Equal("j", Assert.Single(new ClusterSnapshot(items, now).Problems).About.Name);

        items.Add("Namespace", "old", "spec: {}", $"deletionTimestamp: '{GivenItems.Created}', finalizers: [a.b/c]");
        Assert.Empty(new ClusterSnapshot(items, now).Problems);
        Assert.Equal("old", Assert.Single(new ClusterSnapshot(items, now.AddMinutes(5)).Problems).About.Name);
    }

    [Theory]
    [InlineData("NoSchedule", true)]
    [InlineData("NoExecute", false)]
    public void Unreachable_nodes_say_that_eviction_is_paused(string effect, bool isPaused)
    {
        var items = new GivenItems();
        items.Add("Pod", "ns/p", "spec: {nodeName: a}");
        foreach (var name in (string[])["a", "b", "c"])
        {
            items.Add("Node", name, $"spec: {{taints: [{{key: node.kubernetes.io/unreachable, effect: {effect}}}]}}, "
                + "status: {conditions: [{type: Ready, status: Unknown}]}");
        }

        var problems = new ClusterSnapshot(items, DateTimeOffset.UtcNow).Problems;
        Assert.Equal(isPaused, problems.Single(one => one.About.Name == "a").Reason.Contains("a partition is assumed"));
    }

    [Fact]
    public void A_failure_of_job_run_is_no_problem_of_the_cluster()
    {
        Create<Job>($$"""
            {'metadata':{'name':'lr','labels':{'controlplane.dev/job':'lr'} },
             'spec':{'template':{'spec':{'restartPolicy':'Never',{{Containers}} } } },
             'status':{'failed':1,'startTime':'2026-01-01T00:00:00Z','conditions':[{'type':'Failed','status':'True'}]} }
            """);
        AssertProblems();
    }

    [Fact]
    public void The_most_urgent_comes_first()
    {
        Create<Pod>($$"""
            {'metadata':{'name':'waits'},'spec':{ {{Containers}} },
             'status':{'phase':'Pending','conditions':[{'type':'PodScheduled','status':'False','message':'no room'}]} }
            """);
        Create<Node>("""
            {'metadata':{'name':'n'},
             'status':{'conditions':[{'type':'Ready','status':'Unknown','message':'It is silent.'}]} }
            """);
        var pod = Create<Pod>($$"""
            {'metadata':{'name':'ends'},'spec':{ {{Containers}} },
             'status':{'phase':'Running','containerStatuses':[
              {'name':'c','image':'i','imageID':'','ready':false,'restartCount':1,
               'state':{'waiting':{'reason':'CrashLoopBackOff'} },'lastState':{'terminated':{'exitCode':3} } }]} }
            """);
        Create<Event>($$"""
            {'metadata':{'name':'e'},'type':'Warning','reason':'Failed',
             'message':'Container c has failed\nno database',
             'involvedObject':{'kind':'Pod','namespace':'ns','name':'ends','uid':'{{pod.Uid}}',
              'fieldPath':'spec.containers{c}'} }
            """);
        AssertProblems(
            "NodeLost nodes/n is unreachable: It is silent. It has no pods.",
            "Waiting pods/ns/ends is crash-looping: "
                + "It exited with code 3. It has restarted once. | no database",
            "Waiting pods/ns/waits cannot be scheduled: no room");
    }

    [Fact]
    public void Owner_cycles_are_tolerated()
    {
        var one = Set("one");
        var other = Set("other");
        Own(one, by: other);
        Own(other, by: one);
        var self = Set("self");
        Own(self, by: self);
        Create<Pod>($$"""{'metadata':{'name':'p',{{OwnedBy(self)}} },'spec':{ {{Containers}} } }""");
        AssertProblems();

        ResourceObject Set(string name) =>
            Create<ReplicaSet>($$"""{'metadata':{'name':'{{name}}'},'spec':{ {{SetSpec}} } }""");

        void Own(ResourceObject owned, ResourceObject by) =>
            _api.Patch(owned.Key, Given.Parse($$"""{'metadata':{ {{OwnedBy(by)}} } }"""));
    }

    [Fact]
    public void Events_and_pods_of_another_namespace_do_not_attach_to_an_object_by_its_uid()
    {
        var set = Create<ReplicaSet>($$"""{'metadata':{'name':'web'},'spec':{ {{SetSpec}} } }""");
        _api.Create(ControlPlane.Api.Kinds.Namespaces.Namespace.Resource, Given.NamespaceDocument("red"));
        List<ClusterItem> items = [new(set, set.As<ReplicaSet>())];
        foreach (var space in (string[])["ns", "red"])
        {
            var pod = Create<Pod>(
                $$"""{'metadata':{'name':'p','namespace':'{{space}}',{{OwnedBy(set)}} },'spec':{ {{Containers}} } }""");
            var warning = Create<Event>($$"""
                {'metadata':{'name':'e','namespace':'{{space}}'},'type':'Warning','message':'{{space}}',
                 'involvedObject':{'namespace':'{{space}}','uid':'{{set.Uid}}'} }
                """);
            items.AddRange(new ClusterItem(pod, pod.As<Pod>()), new ClusterItem(warning, warning.As<Event>()));
        }

        var cluster = new ClusterSnapshot(items, DateTimeOffset.UtcNow);
        Assert.Equal("ns", Assert.Single(cluster.WarningsAbout(set.Uid)).Message);
        Assert.Equal("ns", Assert.Single(cluster.Events).Message);
        Assert.Equal("ns", Assert.Single(cluster.PodsOf(set.Key)).Metadata.Namespace);
        Assert.Equal(2, cluster.Workloads.Length);
    }

    private static string OwnedBy(ResourceObject owner) => $$"""
        'ownerReferences':[{'apiVersion':'{{owner.Resource.Kind.ApiVersion}}','kind':'{{owner.Resource.Kind.Kind}}',
         'name':'{{owner.Name}}','uid':'{{owner.Uid}}','controller':true}]
        """;

    private static string Write(ClusterProblem problem)
    {
        var output = problem.Output is { } said ? $" | {said}" : "";
        return $"{problem.Rank} {problem.About} {problem.What}: {problem.Reason}{output}";
    }

    private ResourceObject Create<T>(string json) where T : class, IResource<T> =>
        _api.Create(T.Resource, Given.Parse(json));

    private void AssertProblems(params string[] expected)
    {
        var items = Of<Node>().Concat(Of<Pod>()).Concat(Of<Event>()).Concat(Of<Deployment>()).Concat(Of<ReplicaSet>())
            .Concat(Of<Job>()).Concat(Of<CronJob>());
        var errors = new ClusterSnapshot(items, DateTimeOffset.UtcNow).Problems;
        Assert.Equal(expected,
            errors.OrderBy(problem => problem.Rank).ThenBy(problem => problem.About.Name).Select(Write));

        IEnumerable<ClusterItem> Of<T>() where T : class, IResource<T> =>
            _api.All(T.Resource).Select(item => new ClusterItem(item, item.As<T>()));
    }
}
