using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Patches;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>A simulated user that sequentially creates, updates and deletes workloads.</summary>
internal sealed class Tenant(
    IResourceClient api, Func<ResourceKey, Task> evict, SimulatedTime time, SeededRandom random, Action<string> log)
{
    /// <summary>The namespace whose queue is in the highest tier.</summary>
    public const string Important = "shop";

    /// <summary>The service whose disruption budget requires <see cref="GuardedMin"/> available pods.</summary>
    public const string Guarded = "guarded";

    public const int GuardedMin = 2;

    private const string DefaultNamespace = "default";

    // Services never exit. Even if all their pods ran on one node, it would still fit the largest Job pod.
    private const int ReplicasMax = 15;

    private readonly List<string> _cronJobs = [];
    private readonly List<string> _deployments = [];
    private readonly Dictionary<string, int> _replicas = [];
    private readonly List<string> _jobs = [];
    private readonly Dictionary<string, string> _namespaces = [];
    private int _number;

    public async Task WorkAsync(TimeSpan end, bool hasWorkflows)
    {
        await CreateAsync(PriorityClass.Resource, """{"metadata":{"name":"urgent"},"value":1000}""");
        await CreateAsync(Queue.Resource, """{"metadata":{"name":"production"},"spec":{"tier":"production"}}""");
        await CreateAsync(
            Namespace.Resource,
            Fill(
                """{"metadata":{"name":"$name","labels":{"$label":"production"}}}""",
                ("$name", Important), ("$label", Queue.NamespaceLabel)));
        if (hasWorkflows)
        {
            await MakeWorkflowAsync();
            await CreateAsync(WorkflowRun.Resource, FanOutLedger.Document(() => JobSpec(isFailing: false)));
        }

        while (time.Elapsed < end)
        {
            try
            {
                await ActAsync();
            }
            catch (ApiException rejection) when (rejection.IsNotFound || rejection.IsConflict
                || rejection.Status.Code == 429)
            {
                log($"tenant: {rejection.Message}");
            }

            await time.PauseAsync(TimeSpan.FromMilliseconds(random.Between(500, 20_000)), CancellationToken.None);
        }

        // Suspend the CronJobs, which would otherwise never converge.
        foreach (var name in _cronJobs) await ChangeAsync(CronJob.Resource, name, """{"spec":{"suspend":true}}""");
    }

    private Task ActAsync() => random.Below(15) switch
    {
        < 4 => MakeJobAsync(),
        12 => MakeGangAsync(),
        > 12 => DrainGuardedAsync(),
        4 => MakeCronJobAsync(),
        5 or 6 => MakeDeploymentAsync(),
        7 => PickAsync(_deployments, name => ChangeAsync(
            Deployment.Resource, name,
            Fill("""{"spec":{"replicas":$count}}""", ("$count", Claim(name, random.Below(5)))))),
        8 => PickAsync(_deployments, name => ChangeAsync(
            Deployment.Resource, name,
            Fill("""{"spec":{"template":{"metadata":{"annotations":{"round":"$round"}}}}}""", ("$round", ++_number)))),
        9 => PickAsync(_jobs, name => DeleteAsync(Job.Resource, name)),
        10 => PickAsync(_deployments, name =>
        {
            _replicas.Remove(name);
            return DeleteAsync(Deployment.Resource, name);
        }),
        _ => DeleteSomePodAsync(),
    };

    // Grants a Deployment as many of the requested replicas as capacity allows.
    private int Claim(string deployment, int wanted)
    {
        _replicas.Remove(deployment);
        return _replicas[deployment] = Math.Min(wanted, ReplicasMax - _replicas.Values.Sum());
    }

    private Task MakeJobAsync()
    {
        var name = Next("job");
        _jobs.Add(name);
        return CreateAsync(Job.Resource, Fill(
            """{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"$name"},"spec":$spec}""",
            ("$name", name), ("$spec", JobSpec(isFailing: random.NextBool(0.1)))));
    }

    // A gang of three pods, which fit on one node together with all services. The Job is never deleted, because its
    // orphaned pods would wait for each other indefinitely.
    private async Task MakeGangAsync()
    {
        var name = Next("gang");
        await CreateAsync(PodGroup.Resource, Fill(
            """{"metadata":{"name":"$name"},"spec":{"schedulingPolicy":{"gang":{"minCount":3}}}}""", ("$name", name)));
        await CreateAsync(Job.Resource, Fill(
            """
            {"metadata":{"name":"$name"},"spec":{"completions":3,"parallelism":3,"backoffLimit":1000,
            "template":{"metadata":{"annotations":{"controlplane.dev/run-seconds":"$seconds"}},"spec":$spec}}}
            """,
            ("$seconds", random.Below(30)),
            ("$spec", """{"schedulingGroup":{"podGroupName":"$name"},""" + PodSpec("Never", 200)[1..]),
            ("$name", name)));
    }

    private Task MakeCronJobAsync()
    {
        var name = Next("cron");
        _cronJobs.Add(name);
        return CreateAsync(CronJob.Resource, Fill(
            """
            {"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"$name"},"spec":{"schedule":"* * * * *",
            "concurrencyPolicy":"$policy","successfulJobsHistoryLimit":$kept,"jobTemplate":{"spec":$spec}}}
            """,
            ("$name", name), ("$policy", random.Pick(["Allow", "Forbid", "Replace"])), ("$kept", random.Below(3)),
            ("$spec", JobSpec(isFailing: false))));
    }

    // A random graph that runs twice. Some steps fail, and some Jobs are deleted as soon as they finish.
    private Task MakeWorkflowAsync()
    {
        var steps = new JsonArray();
        for (var count = random.Between(3, 6); steps.Count < count;)
        {
            var step = new JsonObject { ["name"] = $"s{steps.Count}" };
            step.SetTexts("after", [.. steps.Select(parent => parent.Text("name")).Where(_ => random.NextBool(0.6))]);
            if (step.Count("after") > 0 && random.NextBool(0.4)) step["when"] = random.Pick(["AnyFailed", "AllEnded"]);
            var job = step["job"] = JsonNode.Parse(JobSpec(isFailing: random.NextBool(0.2)))!;
            job["completions"] = 1;
            if (random.NextBool(0.5)) job["ttlSecondsAfterFinished"] = 0;
            steps.Add(step);
        }

        return CreateAsync(Workflow.Resource, Fill(
            """
            {"metadata":{"name":"$name"},"spec":{"schedule":"R2//PT30S","concurrencyPolicy":"$policy",
            "successfulRunsHistoryLimit":$kept,"failedRunsHistoryLimit":$kept,"steps":$steps}}
            """,
            ("$name", Next("flow")), ("$policy", random.Pick(["Allow", "Forbid", "Replace"])),
            ("$kept", random.Below(2)), ("$steps", steps.ToJsonString())));
    }

    private Task MakeDeploymentAsync()
    {
        var name = Next("web");
        _deployments.Add(name);
        return MakeDeploymentAsync(name, random.Below(4));
    }

    private Task MakeDeploymentAsync(string name, int replicas)
    {
        return CreateAsync(Deployment.Resource, Fill(
            """
            {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"$name"},"spec":{"replicas":$count,
            "selector":{"matchLabels":{"app":"$name"}},
            "template":{"metadata":{"labels":{"app":"$name"}},"spec":$spec}}}
            """,
            ("$name", name), ("$count", Claim(name, replicas)), ("$spec", PodSpec("Always", 100))));
    }

    // Requests the eviction of every pod, like a drain of all nodes.
    private async Task DrainGuardedAsync()
    {
        if (!_replicas.ContainsKey(Guarded))
        {
            await MakeDeploymentAsync(Guarded, GuardedMin + 1);
            await CreateAsync(PodDisruptionBudget.Resource, Fill(
                """
                {"metadata":{"name":"$name"},"spec":{"minAvailable":$least,"selector":{"matchLabels":{"app":"$name"}}}}
                """,
                ("$name", Guarded), ("$least", GuardedMin)));
        }

        var pods = await api.ListAsync(Pod.Resource, new(DefaultNamespace, $"app={Guarded}"), CancellationToken.None);
        foreach (var pod in pods.Items)
        {
            log($"tenant: evicts {pod.Name}");
            await evict(pod.Key);
            await time.PauseAsync(TimeSpan.FromMilliseconds(random.Below(300)), CancellationToken.None);
        }
    }

    private string JobSpec(bool isFailing) => Fill(
        """
        {"completions":$completions,"parallelism":$parallelism,"completionMode":"$mode","backoffLimit":$limit,
        "template":{"metadata":{"annotations":
        {"controlplane.dev/run-seconds":"$seconds","controlplane.dev/exit-code":"$code"}},
        "spec":$spec}}
        """,
        ("$completions", random.Between(1, 4)), ("$parallelism", random.Between(1, 3)),
        ("$mode", random.Pick(["Indexed", "NonIndexed"])), ("$limit", isFailing ? 1 : 1_000),
        ("$seconds", random.Below(30)), ("$code", isFailing ? 1 : 0),
        ("$spec", PodSpec("Never", random.Pick([200, 1_000, 2_500]), isUrgent: random.NextBool(0.2))));

    // Urgent pods preempt others if there is no capacity.
    private static string PodSpec(string restartPolicy, int milliCpu, bool isUrgent = false) => Fill(
        """
        {"restartPolicy":"$policy","priorityClassName":"$class","terminationGracePeriodSeconds":5,
        "containers":[{"name":"main","image":"none",
        "command":["work"],"resources":{"requests":{"cpu":"$cpum"}}}]}
        """,
        ("$policy", restartPolicy), ("$class", isUrgent ? "urgent" : ""), ("$cpu", milliCpu));

    private static string Fill(string template, params (string Place, object Value)[] values)
    {
        foreach (var (place, value) in values)
        {
            template = template.Replace(
                place, Convert.ToString(value, CultureInfo.InvariantCulture), StringComparison.Ordinal);
        }

        return template.ReplaceLineEndings("");
    }

    private async Task DeleteSomePodAsync()
    {
        var pods = (await api.ListAsync(Pod.Resource, new ListQuery(null), CancellationToken.None)).Items;
        if (pods.Count == 0) return;
        var pod = pods[random.Below(pods.Count)];
        _namespaces[pod.Name] = pod.Namespace!;
        await DeleteAsync(Pod.Resource, pod.Name);
    }

    private string Next(string kind)
    {
        var name = string.Create(CultureInfo.InvariantCulture, $"{kind}{++_number}");
        _namespaces[name] = random.Pick([DefaultNamespace, DefaultNamespace, Important]);
        return name;
    }

    private Task PickAsync(List<string> names, Func<string, Task> act) =>
        names.Count == 0 ? Task.CompletedTask : act(random.Pick(names));

    private Task CreateAsync(ResourceDescriptor resource, string document)
    {
        var home = _namespaces.GetValueOrDefault(JsonNode.Parse(document).Text("metadata", "name"), DefaultNamespace);
        log($"tenant: creates in {home}: {document}");
        return api.CreateAsync(
            resource, resource.IsNamespaced ? home : null, Encoding.UTF8.GetBytes(document), WriteQuery.Default,
            CancellationToken.None);
    }

    private Task ChangeAsync(ResourceDescriptor resource, string name, string patch)
    {
        log($"tenant: changes {name}: {patch}");
        return api.PatchAsync(
            new ResourceKey(resource, _namespaces[name], name), null, PatchKind.Merge, Encoding.UTF8.GetBytes(patch),
            WriteQuery.Default,
            CancellationToken.None);
    }

    private Task DeleteAsync(ResourceDescriptor resource, string name)
    {
        log($"tenant: deletes {resource.Plural} {name}");
        return api.DeleteAsync(
            new ResourceKey(resource, _namespaces[name], name), DeleteQuery.Default, CancellationToken.None);
    }
}
