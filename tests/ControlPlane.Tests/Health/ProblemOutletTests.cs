using System.Net;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Live;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Harness;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
using ControlPlane.PluginHosting;
using ControlPlane.Server.Hosting;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;
using ControlPlane.Tests.Cli;
using ControlPlane.Tests.Health.Objects;
using ControlPlane.Tests.Health.Surveys;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Health;

/// <summary>Reads given snapshots through <c>status</c>, the hub and the overview, as users with real roles.</summary>
public sealed partial class ProblemOutletTests(ProblemOutletTests.Outlets outlets)
    : IClassFixture<ProblemOutletTests.Outlets>
{
    // Each is a user and its token. A team may read everything in the namespace of its name.
    private const string Admin = ServerFixture.AdminToken, Team = "ns", OtherTeam = "other";

    private const string Time = "2026-01-03T00:00:00Z";
    private const string Ready = "phase: Running, conditions: [{type: Ready, status: 'True'}]";
    private const string OfDatabase = "controlplane.dev/app: shop, controlplane.dev/database: postgres";

    private static readonly DateTimeOffset Now = new(2026, 1, 3, 0, 0, 0, TimeSpan.Zero);

    private static readonly Dictionary<string, Case> Cases = new()
    {
        [nameof(WorkloadProblems)] = new(Team, "ErrImagePull: no busybx", items => AddWaitingPod(items, "no busybx")),
        ["job"] = new(Team, "no more tries", items =>
            items.Add("Job", "ns/j", "status: {conditions: [{type: Failed, status: 'True', message: no more tries}]}")),
        ["quota"] = new(Team, "exceeded quota", items => items.Add("Deployment", "ns/d",
            "status: {conditions: [{type: ReplicaFailure, status: 'True', message: exceeded quota}]}")),
        ["unplaced"] = new(Team, "No node matches", items =>
            items.Add("DaemonSet", "ns/d", "status: {observedGeneration: 1, desiredNumberScheduled: 0}")),
        [nameof(DeletionProblems)] = new(Team, "a.test/cleanup", items => items.Add(
            "Ingress", "ns/i", "spec: {}", $"finalizers: [a.test/cleanup], deletionTimestamp: '{GivenItems.Created}'")),
        [nameof(ConfigProblems)] = new(Team, "Secret token is missing", items => items.Add("CronJob", "ns/c",
            "spec: {schedule: '0 2 * * *', jobTemplate: {spec: {template: {spec: "
            + "{volumes: [{secret: {secretName: token}}]}}}}}")),
        [nameof(QueueProblems)] = new(Admin, "There is no queue research", items =>
            items.Add("Queue", "nlp", "spec: {parent: research}")),
        ["rolled back"] = new(Team, "from revision 2 to 1", items => items.Add("Deployment", "ns/d",
            "status: {conditions: [{type: RolledBack, status: 'True', message: from revision 2 to 1}]}")),
        ["terminating"] = new(Admin, "finalizers remain", items => items.Add("Namespace", "old",
            "status: {conditions: [{type: NamespaceFinalizersRemaining, status: 'True', message: finalizers remain}]}",
            $"deletionTimestamp: '{GivenItems.Created}'")),
        [nameof(CustomProblems)] = new(Team, "NoDisk", items =>
            items.Add("ConfigMap", "ns/c", "status: {conditions: [{type: Ready, status: 'False', reason: NoDisk}]}")),
        ["node"] = new(Admin, "no heartbeat", items =>
            items.Add("Node", "n", "status: {conditions: [{type: Ready, status: Unknown, message: no heartbeat}]}")),
        [nameof(DuplicateAgentProblems)] = new(Admin, "a second one at 10.0.0.4", items => items.Add(
            "Event", "default/e", $"type: Warning, reason: DuplicateAgent, lastTimestamp: '{Time}', "
            + "message: a second one at 10.0.0.4, involvedObject: {kind: Node, uid: '"
            + items.Add("Node", "n", "status: {conditions: [{type: Ready, status: 'True'}]}").Uid + "'}")),
        [nameof(ServiceProblems)] = new(Team, "app=wbe matches no pod", items =>
            items.Add("Service", "ns/s", "spec: {selector: {app: wbe}}")),
        [nameof(ClaimProblems)] = new(Team, "PersistentVolume v no longer exists", items =>
            items.Add("PersistentVolumeClaim", "ns/c", "spec: {volumeName: v}, status: {phase: Lost}")),
        [nameof(BackupProblems)] = new(Team, "access denied", items =>
        {
            items.Add("PersistentVolumeClaim", "ns/c", "status: {phase: Bound}");
            items.Add("VolumeBackup", "ns/b",
                $"spec: {{claim: c}}, status: {{phase: Failed, message: access denied, completionTime: '{Time}'}}");
        }),
        [nameof(CertificateProblems)] = new(Team, "a.test: CAA", items => AddWarning(
            items, items.Add("Ingress", "ns/i", "spec: {}"), "CertificateFailed", "no certificate for a.test: CAA")),
        [nameof(IngressProblems)] = new(Team, "all requests get 403", items =>
        {
            var ingress = items.Add("Ingress", "ns/i", "spec: {}",
                "annotations: {nginx.ingress.kubernetes.io/server-snippet: x}");
            AddWarning(items, ingress, IngressPolicy.DeniedReason, "all requests get 403");
        }),
        [nameof(WarningProblems)] = new(Team, "Service web is missing", items => AddWarning(
            items, items.Add("Ingress", "ns/i", "spec: {}"), "InvalidBackend", "Service web is missing")),
        [nameof(PortProblems)] = new(Team, "its pods declare 8080", items =>
        {
            const string Spec = "spec: {containers: [{ports: [{containerPort: 8080}]}]}";
            items.Add("Pod", "ns/p", $"{Spec}, status: {{{Ready}}}", "labels: {app: web}");
            items.Add("Service", "ns/s", "spec: {selector: {app: web}, ports: [{port: 80, targetPort: 80}]}");
        }),
        [nameof(AutoscalerProblems)] = new(Team, "no metrics", items => items.Add("HorizontalPodAutoscaler", "ns/h",
            "status: {conditions: [{type: ScalingActive, status: 'False', message: no metrics}]}")),
        ["unserved"] = new(Team, "no IngressClass", items => AddWarning(
            items, items.Add("Ingress", "ns/i", "spec: {}"), IngressPolicy.NoClassReason, "no IngressClass")),
        [nameof(ScheduleProblems)] = new(Team, "after a restore", items => AddWarning(
            items, items.Add("CronJob", "ns/c", "spec: {schedule: '0 2 * * *'}"), "SchedulesHeld", "after a restore")),
        [nameof(AppProblems)] = new(Team, "controlplane app", items =>
            items.Add("StatefulSet", "ns/shop-postgres", "spec: {replicas: 1}", $"labels: {{{OfDatabase}}}")),
        [nameof(TrafficProblems)] = new(Team, "60 of 60 requests failed", items =>
        {
            var service = items.Add("Service", "ns/shop", "spec: {}", "labels: {controlplane.dev/app: shop}");
            items.Add("Lease", $"kube-system/{BuiltInIngress.Name}-a", "spec: {}",
                $"annotations: {{{ServiceTraffic.Annotation}: \"{Now.ToUnixTimeSeconds()}\\n{service.Uid} 60 60\"}}");
        }),
        [nameof(DatabaseProblems)] = new(Team, "There is no primary", items =>
        {
            foreach (var member in DatabaseMembers.All)
            {
                items.Add("StatefulSet", $"ns/db-{member}", "spec: {replicas: 1}",
                    $"labels: {{{OfDatabase}, {DatabaseMembers.MemberLabel}: {member} }}");
            }
        }),
        [nameof(DatabaseServerProblems)] = new(Team, "the data is of version 16", items => items.Add(
            "DatabaseServer", "ns/shop-postgres", "status: {phase: Blocked, message: the data is of version 16}")),
        [nameof(SpreadProblems)] = new(Admin, "rollout restart statefulset/web", items =>
        {
            var set = items.Add("StatefulSet", "ns/web", "spec: {replicas: 2}, status: {readyReplicas: 2}");
            foreach (var name in (string[])["a", "b"])
            {
                items.Add("Node", name, $"status: {{allocatable: {{cpu: '2'}}, {Ready}}}");
                items.Add("Pod", $"ns/{name}", $"spec: {{nodeName: a}}, status: {{{Ready}}}", GivenItems.OwnedBy(set));
            }
        }),
        [nameof(WebhookProblems)] = new(Admin, "ns/s, which does not exist", items => items.Add(
            "ValidatingWebhookConfiguration", "w",
            "webhooks: [{name: a, clientConfig: {service: {namespace: ns, name: s}}}]")),
        [nameof(PluginProblems)] = new(Admin, "no key.txt", items =>
        {
            var state = new PluginState("Waiting", Now, LastError: "no key.txt").ToPatch().Metadata();
            items.Add("Secret", "kube-system/plugin.p", $"type: {PluginArchive.HeadType}",
                $"labels: {{{PluginArchive.Label}: p}}, annotations: {Fields.Show(state["annotations"])}");
        }),
        [nameof(ServerProblems)] = new(Admin, "does not respond at s2:7000", _ => { },
            [ServerProblems.OfMember("s2", "s2:7000", Now, isDiskFull: false, Now)!]),
        ["endless init"] = new(Team, "init container wait is still running", items =>
        {
            var set = items.Add("StatefulSet", "ns/db", "spec: {replicas: 1}");
            items.Add("Pod", "ns/db-0", "status: {initContainerStatuses: [{name: wait, state: {running: {}}}]}",
                GivenItems.OwnedBy(set));
        }),
        ["lost address"] = new(Admin, "no longer has 10.0.0.2", items => items.Add("Node", "n2", "status: {conditions: "
            + "[{type: Ready, status: 'False', reason: AddressLost, message: the host no longer has 10.0.0.2}]}")),
        ["pod network"] = OfSurvey(
            "does not reach n2", GivenSurvey.With("controlplane_peer_reachable{address=\"10.244.2.0\"} 0")),
        ["stalled voter"] = OfSurvey(
            "its log does not advance", SurveyOf([GivenSurvey.Member with { State = "stalled" }])),
        ["two voters"] = OfSurvey("2 servers", SurveyOf([GivenSurvey.Member, GivenSurvey.Member with { Name = "t" }])),
        ["credential"] = OfSurvey("expires in 3 days", SurveyOf([GivenSurvey.Member], new SurveyedCredential(
            "ci/ns/a", "the CI credential", "renew", GivenSurvey.Now.AddYears(-1), GivenSurvey.Now.AddDays(3)))),
        ["survey"] = new(Admin, "NOSPACE", _ => { },
            SurveyRules.ReportOf(GivenSurvey.With("controlplane_store_alarms 1")).Problems),
    };

    public static TheoryData<string> Kinds => [.. Cases.Keys];

    [Fact]
    public void Every_class_of_rules_has_a_case() => Assert.Empty(typeof(ProblemDetector).Assembly.GetTypes()
        .Select(type => type.Name).Where(name => name.EndsWith("Problems")).Except(Cases.Keys));

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Status_the_hub_and_the_overview_show_the_same_cause_and_another_team_sees_none(string kind)
    {
        var (reader, cause, add, unwatched) = Cases[kind];
        if (Cases[kind].Survey is { } survey)
        {
            Assert.Contains(SurveyRules.FindingsOf(survey), finding => finding.Problem.Contains(cause));
        }

        Show(add, unwatched);

        var problem = Assert.Single(await FromHubAsync(reader));
        string[] parts = [problem.Subject, problem.Symptom, problem.Reason, problem.Output ?? "", problem.Command];
        var status = await RunAsync(reader, "status", "--check");
        var overview = await OverviewAsync(reader);
        Assert.Contains(cause, string.Join('\n', parts));
        Assert.All(parts, part => Assert.Contains(part, status.Output));
        var isWarning = problem.Severity == ReportedProblem.Warning;
        Assert.All(isWarning ? parts[..3] : parts, part => Assert.Contains(part, overview));
        Assert.Equal(isWarning ? 0 : 1, status.ExitCode);
        Assert.EndsWith($"{(isWarning ? "No errors, 1 warning" : "1 problem")} in what you may read.\n", status.Output);

        Assert.Empty(await FromHubAsync(OtherTeam));
        Assert.Equal(new(0, "No problems in what you may read.\n", ""), await RunAsync(OtherTeam, "status", "--check"));
        Assert.Contains("No problems", await OverviewAsync(OtherTeam));
    }

    [Fact]
    public async Task A_stream_reports_each_change_and_hides_what_its_reader_may_no_longer_read()
    {
        Show(_ => { });
        var binding = await outlets.Server.GrantAsync("guest", Team, Outlets.ReadAll);
        await using var hub = outlets.Server.HubAs("guest");
        await hub.StartAsync();
        using var deadline = TestTimeout.CreateSource();
        await using var reports =
            hub.StreamAsync<ProblemReport>("Problems", new ProblemRequest(), deadline.Token).GetAsyncEnumerator();
        Assert.True(await reports.MoveNextAsync() && reports.Current.Items is []);

        Show(Cases[nameof(WorkloadProblems)].Add);
        Assert.True(await reports.MoveNextAsync() && reports.Current.Items is [{ Subject: "pod/p" }]);
        await outlets.Server.SendAsync("DELETE", binding);
        Assert.True(await reports.MoveNextAsync() && reports.Current.Items is []);
    }

    [Fact]
    public async Task A_namespace_selects_problems_and_is_forbidden_to_another_team()
    {
        Show(Cases[nameof(WorkloadProblems)].Add);
        Assert.Contains("1 problem in namespace ns.", (await RunAsync(Team, "status", "-n", Team)).Output);
        Assert.StartsWith("No problems", (await RunAsync(Admin, "status", "-n", OtherTeam)).Output);
        Assert.Contains("Forbidden", (await RunAsync(OtherTeam, "status", "-n", Team)).Error);
    }

    [Fact]
    public async Task A_server_without_a_quorum_says_so_to_every_reader_in_every_scope()
    {
        Show(_ => { }, [ServerProblems.OfSelf("it has no quorum", Now)!]);

        var status = await RunAsync(Team, "status", "--check", "-n", Team);

        Assert.Equal(1, status.ExitCode);
        Assert.Contains("it has no quorum", status.Output);
        Assert.Contains("it has no quorum", await OverviewAsync(OtherTeam));
    }

    [Fact]
    public async Task What_could_not_be_checked_fails_the_check()
    {
        Show(_ => { }, SurveyRules.ReportOfFailure("connection reset", Now).Problems);

        var status = await RunAsync(Admin, "status", "--check", "-A");

        Assert.Equal(1, status.ExitCode);
        Assert.StartsWith("unknown: the cluster's health cannot be checked", status.Output);
        Assert.DoesNotContain("No problems", await OverviewAsync(Admin));
    }

    [Fact]
    public async Task A_reason_cannot_control_the_terminal_or_forge_a_line()
    {
        Show(items => AddWaitingPod(items, "\"\\e[2J\\nforged\""));
        var output = (await RunAsync(Team, "status")).Output;
        Assert.Contains("forged", output);
        Assert.DoesNotMatch("\u001b|\nforged", output);
    }

    private static Case OfSurvey(string cause, ClusterSurvey survey) =>
        new(Admin, cause, _ => { }, SurveyRules.ReportOf(survey).Problems) { Survey = survey };

    private static ClusterSurvey SurveyOf(SurveyedMember[] members, params SurveyedCredential[] credentials) =>
        new(members, [new Surveyed("server s", GivenSurvey.Page(GivenSurvey.Healthy))], [], GivenSurvey.Now)
        {
            Credentials = credentials,
        };

    private static void AddWaitingPod(GivenItems items, string message) => items.Add("Pod", "ns/p",
        "status: {containerStatuses: [{name: c, state: {waiting: {reason: ErrImagePull, message: " + message + "}}}]}");

    private static void AddWarning(GivenItems items, ResourceObject about, string reason, string message) =>
        items.Add("Event", "ns/e", $"type: Warning, reason: {reason}, message: '{message}', lastTimestamp: '{Time}', "
            + $"involvedObject: {{uid: {about.Uid}, namespace: ns}}");

    private void Show(Action<GivenItems> add, IReadOnlyList<ClusterProblem>? unwatched = null)
    {
        GivenItems items = [];
        add(items);
        var configs = ConfigKeys.Unknown.WithList(Secret.Resource, []);
        outlets.Snapshot = new(items, Now, webhooks: null, may: null, unwatched, configs);
    }

    private async Task<Finished> RunAsync(string user, params string[] arguments)
    {
        using var scratch = new Scratch();
        var kubeconfig = CommandRunner.WriteKubeconfig(scratch, $"{outlets.Server.Address}", user);
        return await CommandRunner.RunAsync([.. arguments, "--kubeconfig", kubeconfig]);
    }

    private async Task<IReadOnlyList<ReportedProblem>> FromHubAsync(string user)
    {
        var address = new Uri(outlets.Server.Address, LiveHub.Path);
        await using var hub = new HubConnectionBuilder()
            .WithUrl(address, options => options.Headers["Authorization"] = $"Bearer {user}")
            .AddMessagePackProtocol().Build();
        await hub.StartAsync();
        return (await hub.StreamAsync<ProblemReport>("Problems", new ProblemRequest()).FirstAsync()).Items;
    }

    private async Task<string> OverviewAsync(string user)
    {
        var visible = new VisibleCluster(new DashboardUser(outlets.Server.Host, Outlets.Callers[user]));
        await using var services = new ServiceCollection().BuildServiceProvider();
        var renderer = new PageRenderer(services, NullLoggerFactory.Instance, TimeProvider.System);
        var view = PageView.Find("/", KindTable.Served)!;
        return WebUtility.HtmlDecode(
            await renderer.RenderAsync(new("problem-list", typeof(ProblemList)), visible.Of(outlets.Snapshot), view));
    }

    private sealed record Case(
        string Reader, string Cause, Action<GivenItems> Add, IReadOnlyList<ClusterProblem>? Unwatched = null)
    {
        /// <summary>What <c>doctor</c> reads, for a fault of the hosts.</summary>
        public ClusterSurvey? Survey { get; init; }
    }

    public sealed class Outlets : IAsyncLifetime
    {
        public const string ReadAll = "apiGroups: ['*'], resources: ['*'], verbs: [get, list, watch]";

        public static readonly Dictionary<string, Caller> Callers = new()
        {
            [Admin] = new("admin", [Caller.Masters]),
            [Team] = new(Team, []),
            [OtherTeam] = new(OtherTeam, []),
        };

        public ServerFixture Server { get; private set; } = null!;

        public ClusterSnapshot Snapshot { get; set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Server = new() { StartOptions = ServerFixture.Options() with { Tokens = Callers, Problems = ReaderFor } };
            await Server.InitializeAsync();
            foreach (var team in (string[])[Team, OtherTeam])
            {
                await Server.GrantAsync(team, await Server.NewNamespaceAsync(team), ReadAll);
            }
        }

        public ValueTask DisposeAsync() => Server.DisposeAsync();

        private ProblemReader ReaderFor(Caller caller)
        {
            var view = new VisibleProblems(new DashboardUser(Server.Host, caller));
            return (@namespace, about, _) => Task.FromResult(view.Of(Snapshot, @namespace, about));
        }
    }
}
