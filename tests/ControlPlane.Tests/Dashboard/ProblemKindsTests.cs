using ControlPlane.Api.Kinds;
using ControlPlane.ApiServer.Backends;
using ControlPlane.Dashboard.Actions;
using ControlPlane.Dashboard.Objects;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
using ControlPlane.PluginHosting;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Health.Objects;
using ControlPlane.Tests.Health.Surveys;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using static ControlPlane.Tests.Health.Objects.GivenItems;

namespace ControlPlane.Tests.Dashboard;

/// <summary>Tests the problems of kinds other than workloads, and the order and start time of all problems.</summary>
public sealed class ProblemKindsTests
{
    private const string Ready = "status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}";

    private const string Crashing = """
        status: {phase: Running, containerStatuses: [{name: c, restartCount: 7,
         state: {waiting: {reason: CrashLoopBackOff}},
         lastState: {terminated: {exitCode: 1, finishedAt: '2026-01-05T00:15:00Z'}}}]}
        """;

    private readonly GivenItems _items = [];
    private readonly List<FailingWebhook> _webhooks = [];

    private ClusterSnapshot Cluster => new(_items, DateTimeOffset.UtcNow, _webhooks);

    [Fact]
    public void A_service_whose_selector_matches_no_pod_names_the_labels_that_exist()
    {
        Add("Pod", "ns/p", Ready, "labels: {app: web}");
        Add("Service", "ns/typo", "spec: {selector: {app: wbe}}");
        Add("Service", "ns/external", "spec: {type: ExternalName}");
        Add("Service", "ns/fine", "spec: {selector: {app: web}, ports: [{port: 80}]}");
        Add("EndpointSlice", "ns/fine-1", "ports: [{port: 80}], endpoints: [{conditions: {ready: true}}]",
            "labels: {kubernetes.io/service-name: fine}");
        AssertProblems(
            "typo has no endpoints: Its selector app=wbe matches no pod. Pods in its namespace have app=web.");
        Assert.Empty(Cluster.Filter(permission => permission.Resource.Plural != "pods").Problems);
        Assert.Empty(Cluster.Filter(permission => permission.Resource.Plural != "endpointslices").Problems);
    }

    [Fact]
    public void A_service_may_precede_the_workload_of_a_first_release_or_of_a_new_database()
    {
        const string Selector = "spec: {selector: {app: none}}";
        Add("Service", "ns/blog", Selector, "annotations: {controlplane.dev/release-pending: 'lock,blog.v1,created'}");
        Add("Service", "ns/new", Selector);
        Add("DatabaseServer", "ns/new", "status: {phase: Creating}");
        Add("Service", "ns/old", Selector);
        Add("DatabaseServer", "ns/old", "status: {phase: Ready}");
        AssertProblems("old has no endpoints: Its selector app=none matches no pod.");
    }

    [Fact]
    public void A_service_of_a_starting_or_idle_workload_is_not_a_problem_but_a_wrong_port_name_is()
    {
        Add("Deployment", "ns/idle", "spec: {replicas: 0, template: {metadata: {labels: {app: idle}}}}");
        Add("Pod", "ns/starting", "status: {phase: Pending}", "labels: {app: starting}");
        Add("Pod", "ns/up", $"spec: {{containers: [{{name: c, ports: [{{name: web}}]}}]}}, {Ready}",
            "labels: {app: up}");
        Add("Service", "ns/idle", "spec: {selector: {app: idle}}");
        Add("Service", "ns/starting", "spec: {selector: {app: starting}}");
        Add("Service", "ns/up", "spec: {selector: {app: up}, ports: [{port: 80, targetPort: http}]}");
        AssertProblems("up has no endpoints: Its targetPort http is not the name of a port of its pods.");
    }

    [Fact]
    public void A_crash_loop_dates_from_its_first_crash_and_explains_its_service()
    {
        var pod = Add("Pod", "ns/p", Crashing, "labels: {app: p}");
        Add("Service", "ns/s", "spec: {selector: {app: p}}");
        Add("Event", "ns/e", $"type: Warning, reason: BackOff, involvedObject: {{uid: {pod.Uid}}}, "
            + "firstTimestamp: '2026-01-05T00:00:00Z', lastTimestamp: '2026-01-05T00:15:00Z'");
        Assert.Equal(pod.Key, Cluster.Problems.Single(problem => problem.About.Name == "s").CausedBy);
        Assert.All(Cluster.Problems, problem => Assert.Equal("2026-01-05T00:00:00Z", Timestamps.Format(problem.Since)));
    }

    [Fact]
    public void A_claim_is_a_problem_unless_it_is_bound_or_waits_for_its_first_pod()
    {
        Add("StorageClass", "local", "provisioner: controlplane.dev/local");
        Add("PersistentVolumeClaim", "ns/bound", "status: {phase: Bound}");
        Add("PersistentVolumeClaim", "ns/waits", "spec: {storageClassName: local}");
        Add("PersistentVolumeClaim", "ns/typo", "spec: {storageClassName: fast}");
        Add("PersistentVolumeClaim", "ns/lost", "spec: {volumeName: v}, status: {phase: Lost}");
        var block = Add("PersistentVolumeClaim", "ns/block", "spec: {storageClassName: local}");
        Add("Event", "ns/e", $"type: Warning, message: use Filesystem, involvedObject: {{uid: {block.Uid}}}");
        AssertProblems(
            "lost has lost its volume: The PersistentVolume v no longer exists, or belongs to another claim.",
            "block is not bound: use Filesystem", "typo is not bound: The storage class fast does not exist.");
    }

    [Fact]
    public void A_webhook_is_a_problem_if_its_service_is_missing_or_its_last_call_failed()
    {
        const string Kind = "ValidatingWebhookConfiguration";
        Add(Kind, "gone", "webhooks: [{name: a, clientConfig: {service: {namespace: ns, name: s}}}]");
        var ignored = Add(Kind, "ignored", "webhooks: [{name: b, failurePolicy: Ignore}]");
        var repaired = Add(Kind, "repaired", "webhooks: [{name: c}]");
        _webhooks.AddRange(new(ignored.Key, "2", "b", "timeout", default), new(repaired.Key, "1", "c", "x", default));
        AssertProblems(
            "gone is failing: Webhook a calls the Service ns/s, which does not exist. Matching writes are rejected.",
            "ignored is being skipped: Webhook b failed its last call: timeout. "
                + "Matching writes are admitted without it.");
        Assert.Empty(Cluster.Filter(permission => permission.Namespace is not null).Problems);
    }

    [Fact]
    public void Webhook_failures_date_from_the_first_one_and_end_with_a_success_or_after_ten_minutes()
    {
        var time = new SteppingClock();
        var failures = new WebhookFailures(time);
        var start = time.GetUtcNow();
        var one = new WebhookId(default, "1", "one");
        var other = new WebhookId(default, "1", "other");
        failures.Record(one, "first");
        time.Advance(TimeSpan.FromMinutes(9));
        failures.Record(one, "second");
        failures.Record(other, "third");
        failures.Clear(other);
        time.Step(TimeSpan.FromHours(1));
        time.Advance(TimeSpan.FromMinutes(9));
        Assert.Equal([("second", start)], failures.Recent().Select(failure => (failure.Cause, failure.Since)));
        time.Advance(TimeSpan.FromMinutes(2));
        Assert.Empty(failures.Recent());
    }

    [Theory]
    [InlineData("state: Running, errors: 3, lastError: old", null)]
    [InlineData("state: Starting", null)]
    [InlineData("state: Starting, failingSince: '2026-01-01T00:00:00Z'", "is crash-looping")]
    [InlineData("state: Running, failingSince: '2026-01-01T00:00:00Z'", "has restarted after a crash")]
    [InlineData("state: Waiting", "is crash-looping")]
    [InlineData("state: Failed", "cannot start")]
    [InlineData("state: Running, setAside: ['Website ns/a: boom']", "has set an object aside")]
    public void A_plugin_is_a_problem_while_it_fails(string state, string? symptom) =>
        Assert.Equal(symptom, PluginProblems.Of(default, "p", TestPipeline.Parse(state))?.What);

    [Fact]
    public void A_plugin_problem_is_read_from_the_state_that_the_leader_writes()
    {
        var began = DateTimeOffset.UnixEpoch.AddYears(56);
        var state = new PluginState("Waiting", began.AddHours(1), LastError: "boom") { FailingSince = began };
        Add("Secret", "kube-system/plugin.p", $"type: {PluginArchive.HeadType}",
            $"labels: {{{PluginArchive.Label}: p}}, "
                + $"annotations: {state.ToPatch().Object("metadata", "annotations")!.ToJsonString()}");
        var problem = Assert.Single(Cluster.Problems);
        Assert.Equal(("plugin/p", "boom", began), (problem.Subject, problem.Output, problem.Since));
    }

    [Fact]
    public void A_custom_object_dates_from_its_condition_and_needs_no_message()
    {
        var item = Add("ConfigMap", "ns/c", "status: {conditions: [{type: Ready, status: 'False', reason: NoQuota, "
            + "lastTransitionTime: '2026-02-02T00:00:00Z'}]}");
        AssertProblems("c is not ready: NoQuota");
        Assert.Equal((item.Key, 2), (Cluster.Problems[0].About, Cluster.Problems[0].Since.Month));
    }

    [Fact]
    public void What_is_down_comes_first_then_production_and_pods_that_fit_an_empty_node_only_wait()
    {
        Add("Queue", "top", "spec: {tier: production}");
        Add("Queue", "shop", "spec: {parent: top}");
        Add("Namespace", "shop", "spec: {}", "labels: {controlplane.dev/queue: shop}");
        Add("Node", "n", "status: {allocatable: {cpu: '4'}, conditions: [{type: Ready, status: 'True'}]}");
        Add("Service", "dev/down", "spec: {selector: {app: none}}");
        Add("Node", "lost", "status: {conditions: [{type: Ready, status: Unknown}]}");
        Add("Service", "shop/shop", "spec: {selector: {app: none}}");
        Add("Job", "dev/test", "status: {conditions: [{type: Failed, status: 'True'}]}");
        Add("Job", "shop/report", "status: {conditions: [{type: Failed, status: 'True'}]}");
        foreach (var cpu in (int[])[2, 8])
        {
            Add("Pod", $"dev/cpu-{cpu}", $"spec: {{containers: [{{resources: {{requests: {{cpu: '{cpu}'}}}}}}]}}, "
                + Waiting("1 Insufficient cpu."));
        }

        Assert.Equal(
            ["shop", "lost", "down", "report", "test", "cpu-2", "cpu-8"],
            Cluster.Problems.Select(problem => problem.About.Name));
        Assert.Equal("cpu-2", Cluster.Problems.Single(problem => problem.WaitsForCapacity).About.Name);
    }

    [Theory]
    [InlineData("labels: {}")]
    [InlineData("deletionTimestamp: '2026-01-01T01:00:00Z'")]
    public async Task A_database_on_a_lost_node_is_down_for_that_reason(string metadata)
    {
        Add("Node", "n", "status: {conditions: [{type: Ready, status: Unknown}]}");
        var set = Add("StatefulSet", "ns/db", "spec: {replicas: 1}");
        var pod = Add("Pod", "ns/db-0", "spec: {nodeName: 'n'}, status: {phase: Running}",
            $"{OwnedBy(set)}, {metadata}");
        Add("Event", "ns/start",
            $"type: Warning, reason: Unhealthy, message: refused, involvedObject: {{uid: {pod.Uid}}}");
        Assert.StartsWith("Its pod is on node n, which is not ready.", Database().Reason);

        Add("Event", "ns/advice",
            $"type: Warning, reason: VolumeNodeLost, message: restore it, involvedObject: {{uid: {pod.Uid}}}");
        Assert.Equal(("has its volume on a lost node", "restore it"), (Database().What, Database().Reason));
        Assert.True(Database() is { IsDown: true, IsCausedByNode: true });
        await using var services = new ServiceCollection().BuildServiceProvider();
        var html = await new PageRenderer(services, NullLoggerFactory.Instance, TimeProvider.System).RenderAsync(
            new("problem-list", typeof(ProblemList)), Cluster, PageView.Find("/", KindTable.Served)!);
        Assert.Matches("(?s)<article.*statefulset/db.*restore it", html);

        ClusterProblem Database() => Cluster.Problems.Single(problem => problem.About == set.Key);
    }

    [Fact]
    public void The_page_of_a_database_has_its_members_and_backups()
    {
        var server = Add("DatabaseServer", "ns/a-postgres", "spec: {engine: postgres}, status: {version: 17}");
        var owner = "ownerReferences: [{apiVersion: controlplane.dev/v1, kind: DatabaseServer, name: a-postgres, "
            + $"uid: {server.Uid}}}]";
        foreach (var (name, metadata) in (IEnumerable<(string, string)>)[("a-postgres", owner), ("b", "labels: {}")])
        {
            Add("Pod", $"ns/{name}-0", Ready, OwnedBy(Add("StatefulSet", $"ns/{name}", "spec: {}", metadata)));
            Add("VolumeBackup", $"ns/of-{name}", $"spec: {{claim: {name[0]}.postgres-17}}");
        }

        Assert.Equal(["a-postgres-0"], Cluster.PodItemsOf(server.Key).Select(pod => pod.Key.Name));
        var related = ObjectRelations.Of(server, Cluster, new ObjectCatalog(KindTable.Served));
        Assert.Equal("of-a-postgres", Assert.Single(related, one => one.Relation == "Backups").Key.Name);
    }

    [Fact]
    public void A_probe_that_failed_at_the_start_does_not_explain_a_later_problem()
    {
        var pod = Add("Pod", "ns/p", "status: {phase: Running, conditions: "
            + "[{type: Ready, status: 'False', lastTransitionTime: '2026-01-01T00:30:00Z'}]}");
        var probe = $"type: Warning, reason: Unhealthy, involvedObject: {{uid: {pod.Uid}}}";
        Add("Event", "ns/old", $"{probe}, message: starting, lastTimestamp: '2026-01-01T00:00:05Z'");
        AssertProblems();
        Add("Event", "ns/new", $"{probe}, message: timeout, lastTimestamp: '2026-01-01T00:29:59Z'");
        AssertProblems("p is not ready: timeout");
    }

    [Theory]
    [InlineData("spec: {}", "1", "", "kubectl -n ns rollout restart statefulset/web")]
    [InlineData("spec: {}", "1", ", volumes: [{name: v, persistentVolumeClaim: {claimName: data-$POD}}]",
        "controlplane volume move -n ns data-web-0 --node other")]
    [InlineData("spec: {}", "1", ", volumes: [{name: v, persistentVolumeClaim: {claimName: shared}}]", null)]
    [InlineData("spec: {}", "1", ", nodeSelector: {disk: ssd}", null)]
    [InlineData("spec: {}", "3", "", null)]
    [InlineData("spec: {unschedulable: true}", "1", "", null)]
    [InlineData("spec: {taints: [{key: gpu, effect: NoSchedule}]}", "1", "", null)]
    [InlineData("spec: {taints: [{key: gpu, effect: PreferNoSchedule}]}", "1", "", null)]
    [InlineData("spec: {taints: [{key: spot, effect: PreferNoSchedule}]}", "1", "",
        "kubectl -n ns rollout restart statefulset/web")]
    public void Replicas_on_one_node_are_a_problem_if_another_could_take_one(
        string other, string cpu, string more, string? cure)
    {
        const string Status = "status: {allocatable: {cpu: '2'}, conditions: [{type: Ready, status: 'True'}]}";
        Add("Node", "n", $"spec: {{taints: [{{key: spot, effect: PreferNoSchedule}}]}}, {Status}");
        Add("Node", "other", $"{other}, {Status}");
        Add("StorageClass", "local", "provisioner: controlplane.dev/local");
        Add("PersistentVolumeClaim", "ns/data-web-0", "spec: {storageClassName: local}, status: {phase: Bound}");
        var set = Add("StatefulSet", "ns/web", "spec: {replicas: 2}, status: {readyReplicas: 2}");
        foreach (var name in (string[])["web-0", "web-1"])
        {
            var container = $"containers: [{{resources: {{requests: {{cpu: '{cpu}'}}}}}}]";
            Add("Pod", $"ns/{name}", $"spec: {{nodeName: 'n', {container}{more.Replace("$POD", name)}}}, {Ready}",
                OwnedBy(set));
        }

        Assert.Equal(cure, Cluster.Problems.SingleOrDefault()?.Command);
    }

    [Fact]
    public void A_claim_is_a_problem_until_a_backup_succeeds_again()
    {
        Add("PersistentVolumeClaim", "ns/data", "status: {phase: Bound}");
        AddBackup(1, "phase: Succeeded");
        AssertProblems();
        AddBackup(2, "phase: Failed, message: access denied");
        Add("VolumeBackup", "ns/running", "spec: {claim: data}, status: {phase: Running, message: copying}");
        AssertProblems("data cannot be backed up: access denied");
        Assert.Empty(Cluster.Filter(permission => permission.Resource.Plural != "volumebackups").Problems);
        AddBackup(3, "phase: Succeeded");
        AssertProblems();

        void AddBackup(int day, string status) => Add("VolumeBackup", $"ns/b{day}",
            $"spec: {{claim: data}}, status: {{{status}, completionTime: '2026-01-0{day}T01:00:00Z'}}");
    }

    [Fact]
    public void An_ingress_is_a_problem_until_the_host_that_failed_has_its_certificate()
    {
        var ingress = Add("Ingress", "ns/shop", "spec: {}");
        AddEvent(60, "Warning", "CertificateFailed", "removed.test");
        AssertProblems();
        AddEvent(3, "Warning", "CertificateFailed", "a.test");
        AddEvent(2, "Normal", "CertificateIssued", "www.a.test");
        AssertProblems("shop cannot get a certificate: about a.test");
        AddEvent(1, "Normal", "CertificateIssued", "a.test");
        AssertProblems();

        void AddEvent(int minutesAgo, string type, string reason, string host) => Add("Event", $"ns/e{minutesAgo}",
            $"type: {type}, reason: {reason}, message: about {host}, "
            + $"involvedObject: {{uid: {ingress.Uid}, fieldPath: 'spec.rules{{{host}}}'}}, "
            + $"lastTimestamp: '{Timestamps.Format(DateTimeOffset.UtcNow.AddMinutes(-minutesAgo))}'");
    }

    [Fact]
    public async Task The_overview_lists_further_problems_and_waiting_pods_below_its_ten_cards()
    {
        Add("Node", "n", "status: {conditions: [{type: Ready, status: 'True'}]}");
        Add("Pod", "dev/queued", Waiting("1 Insufficient <b>"));
        for (var i = 10; i < 62; i++) Add("Service", $"ns/s{i}", "spec: {selector: {app: none}}");
        await using var services = new ServiceCollection().BuildServiceProvider();
        var html = await new PageRenderer(services, NullLoggerFactory.Instance, TimeProvider.System).RenderAsync(
            new("problem-list", typeof(ProblemList)), Cluster, PageView.Find("/", KindTable.Served)!);
        Assert.Equal(10, html.AsSpan().Count("<article"));
        Assert.Matches("(?s)52 problems.*service/s59.*And 2 more.*Queued.*&lt;b&gt;.*pod/queued", html);
    }

    [Fact]
    public async Task A_service_without_a_ready_pod_gets_a_card_even_if_it_only_waits_for_capacity()
    {
        Add("Node", "n", "status: {conditions: [{type: Ready, status: 'True'}]}");
        Add("StatefulSet", "dev/db", "spec: {replicas: 1}");
        Add("Pod", "dev/db-0", Waiting("Insufficient cpu"),
            $"ownerReferences: [{{kind: StatefulSet, name: db, uid: '{_items[1].Object.Uid}', controller: true}}]");
        Assert.True(Assert.Single(Cluster.Problems).WaitsForCapacity);
        await using var services = new ServiceCollection().BuildServiceProvider();
        var html = await new PageRenderer(services, NullLoggerFactory.Instance, TimeProvider.System).RenderAsync(
            new("problem-list", typeof(ProblemList)), Cluster, PageView.Find("/", KindTable.Served)!);
        Assert.Matches("(?s)1 problem.*<article.*statefulset/db", html);
    }

    [Fact]
    public async Task Only_administrators_see_the_survey_and_its_warnings_get_no_card()
    {
        var survey = GivenSurvey.With("controlplane_store_alarms 1\netcd_mvcc_db_total_size_in_use_in_bytes 90");
        var whole = new ClusterSnapshot(_items, GivenSurvey.Now, serverProblems: SurveyRules.ReportOf(survey).Problems);
        await using var services = new ServiceCollection().BuildServiceProvider();
        var html = await new PageRenderer(services, NullLoggerFactory.Instance, TimeProvider.System).RenderAsync(
            new("problem-list", typeof(ProblemList)), whole, PageView.Find("/", KindTable.Served)!);
        Assert.Matches("(?s)1 problem.*<article.*NOSPACE.*</article>.*Warnings.*uses 90 % of its quota", html);
        Assert.Empty(whole.Filter(_ => true).Problems);
    }

    [Fact]
    public void A_schedule_is_a_problem_once_it_has_been_blocked_past_its_next_slot()
    {
        var workflow = Add("Workflow", "ns/w", "spec: {schedule: '0 2 * * *', concurrencyPolicy: Forbid}");
        Add("CronJob", "ns/skips-missed-slots", "spec: {schedule: '0 2 * * *', concurrencyPolicy: Forbid}");
        Add("WorkflowRun", "ns/r", "spec: {attempt: 1}, status: {message: 'step a waits: node n1'}", OwnedBy(workflow));
        var secondSlot = new DateTimeOffset(2026, 1, 2, 2, 0, 0, TimeSpan.Zero);
        Assert.Empty(new ClusterSnapshot(_items, secondSlot.AddSeconds(-1)).Problems);
        Assert.Equal(
            "The run of 2026-01-01T02:00:00Z has not started. Run r is still active, and the policy is Forbid: step a "
                + "waits: node n1.",
            Assert.Single(new ClusterSnapshot(_items, secondSlot).Problems).Reason);
    }

    [Fact]
    public void A_held_schedule_is_a_problem_while_its_warning_is_repeated()
    {
        var cronJob = Add("CronJob", "ns/c", "spec: {schedule: '0 2 * * *'}");
        Add("Event", "ns/e", "type: Warning, reason: SchedulesHeld, message: held, lastTimestamp: "
            + $"'2026-01-03T00:00:00Z', involvedObject: {{uid: {cronJob.Uid}, namespace: ns}}");
        var warned = new DateTimeOffset(2026, 1, 3, 0, 0, 0, TimeSpan.Zero);
        Assert.Equal("is blocked", Assert.Single(new ClusterSnapshot(_items, warned).Problems).What);
        Assert.Empty(new ClusterSnapshot(_items, warned.AddHours(1)).Problems);
    }

    [Fact]
    public void After_an_automatic_rollback_the_broken_revision_is_not_offered()
    {
        const string Revision = "deployment.kubernetes.io/revision";
        var web = Add("Deployment", "ns/web", "spec: {}",
            $"annotations: {{{Revision}: '3', controlplane.dev/rollback-on-failure: 'true'}}");
        var owner = $"ownerReferences: [{{uid: {web.Uid}, controller: true}}]";
        Add("ReplicaSet", "ns/broken", "spec: {template: {}}", $"{owner}, annotations: {{{Revision}: '2'}}");
        Assert.Null(Undo());
        Add("ReplicaSet", "ns/good", "spec: {template: {}}",
            $"{owner}, annotations: {{{Revision}: '1', controlplane.dev/rollout-completed: 'true'}}");
        Assert.Equal("kubectl -n ns rollout undo deployment web --to-revision=1", Undo());

        string? Undo() => ObjectActions.Of(web, Cluster, default).FirstOrDefault(one => one.Name == "undo")?.Command;
    }

    private void AssertProblems(params string[] expected) => Assert.Equal(
        expected, Cluster.Problems.Select(problem => $"{problem.About.Name} {problem.What}: {problem.Reason}"));

    private ResourceObject Add(string kind, string path, string members, string metadata = "labels: {}") =>
        _items.Add(kind, path, members, metadata);
}
