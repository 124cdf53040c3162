using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using static ControlPlane.Tests.Health.Objects.GivenItems;

namespace ControlPlane.Tests.Health.Objects;

/// <summary>Tests that an object counts as well only if that can be seen.</summary>
public sealed class RecoveryTests
{
    private const string Ready = "status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}";
    private const string Creating = "containerStatuses: [{name: c, state: {waiting: {reason: ContainerCreating}}}]";

    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly GivenItems _items = [];

    [Fact]
    public void The_stopped_apps_of_any_team_do_not_hide_a_service_without_endpoints()
    {
        var checkout = _items.Add("Service", "shop/checkout", "spec: {selector: {app: none}}");
        for (var i = 0; i < 500; i++)
        {
            var team = i % 2 == 0 ? "shop" : "previews";
            _items.Add("Deployment", $"{team}/a{i}",
                $"spec: {{replicas: 0, template: {{metadata: {{labels: {{app: a{i}}}}}}}}}");
            _items.Add("Service", $"{team}/a{i}", $"spec: {{selector: {{app: a{i}}}}}");
        }

        Assert.Equal(checkout.Key, Assert.Single(ReportAfter(0).Problems).About);
        Assert.True(ReportAfter(0).IsWell("shop/services/a0"));
    }

    [Fact]
    public void A_service_is_not_well_while_its_pods_start()
    {
        var service = _items.Add("Service", "ns/web", "spec: {selector: {app: web}}");
        _items.Add("Pod", "ns/p", "status: {phase: Pending}", "labels: {app: web}");
        Assert.Empty(ReportAfter(0).Problems);
        Assert.False(IsWell(service));
        _items.Add("EndpointSlice", "ns/web-1", "endpoints: [{conditions: {ready: true}}]",
            "labels: {kubernetes.io/service-name: web}");
        Assert.True(IsWell(service));
    }

    [Fact]
    public void A_database_whose_directory_is_lost_is_never_well_and_is_soon_down()
    {
        var set = _items.Add("StatefulSet", "ns/db", "spec: {replicas: 1}");
        var pod = _items.Add("Pod", "ns/db-0", $"status: {{phase: Pending, {Creating}}}", OwnedBy(set));
        Assert.True(Assert.Single(ReportAfter(5).Problems).IsNotice);
        Assert.False(IsWell(set));
        Assert.Equal("ContainerCreating", Assert.Single(ReportAfter(16).Problems).Reason);

        _items.Add("Event", "ns/e",
            $"type: Warning, reason: FailedMount, message: no directory, involvedObject: {{uid: {pod.Uid}}}");
        Assert.True(Assert.Single(ReportAfter(0).Problems).IsNotice);
        var problem = Assert.Single(ReportAfter(2).Problems);
        Assert.Equal(("is stuck starting", "FailedMount: no directory"), (problem.What, problem.Reason));
        Assert.True(problem.IsDown);

        _items.Remove(set);
        Assert.True(IsWell(set));
        Assert.True(IsWell(_items.Add("StatefulSet", "ns/db", "spec: {replicas: 1}, status: {readyReplicas: 1}")));
    }

    [Fact]
    public void A_pod_whose_init_container_runs_for_long_is_not_stuck()
    {
        _items.Add("Pod", "ns/p", "status: {phase: Pending, initContainerStatuses: [{name: i, state: {running: {}}}], "
            + "containerStatuses: [{name: c, state: {waiting: {reason: PodInitializing}}}]}");
        Assert.Empty(ReportAfter(600).Problems);
    }

    [Fact]
    public void A_failed_schedule_is_well_when_a_run_has_succeeded_and_not_when_one_starts()
    {
        var cron = _items.Add("CronJob", "ns/report", "spec: {schedule: '0 2 * * *'}");
        var failed = _items.Add("Job", "ns/report-1", "status: {conditions: [{type: Failed, status: 'True'}]}",
            OwnedBy(cron));
        var next = _items.Add("Job", "ns/report-2", "status: {active: 1}", OwnedBy(cron));
        _items.Add("Pod", "ns/p", Ready, OwnedBy(next));
        Assert.Empty(ReportAfter(0).Problems);
        Assert.False(IsWell(cron));

        _items.Remove(failed);
        _items.Add("Job", "ns/report-3", "status: {conditions: [{type: Complete, status: 'True'}]}", OwnedBy(cron));
        Assert.True(IsWell(cron));
    }

    [Fact]
    public void Replicas_on_one_node_stay_at_risk_when_no_other_has_room()
    {
        var set = _items.Add("StatefulSet", "ns/web", "spec: {replicas: 2}, status: {readyReplicas: 2}");
        _items.Add("Pod", "ns/web-0", $"spec: {{nodeName: a}}, {Ready}", OwnedBy(set));
        var second = _items.Add("Pod", "ns/web-1", $"spec: {{nodeName: a}}, {Ready}", OwnedBy(set));
        Assert.False(IsWell(set, ProblemRank.AtRisk));
        _items.Remove(second);
        _items.Add("Pod", "ns/web-1", $"spec: {{nodeName: b}}, {Ready}", OwnedBy(set));
        Assert.True(IsWell(set, ProblemRank.AtRisk));
    }

    [Fact]
    public void A_claim_whose_failed_backups_were_deleted_is_well_only_after_a_backup()
    {
        var claim = _items.Add("PersistentVolumeClaim", "ns/data", "status: {phase: Bound}",
            "annotations: {controlplane.dev/backup-schedule: '@daily'}");
        Assert.False(IsWell(claim, ProblemRank.BackupFailed));
        _items.Add("VolumeBackup", "ns/b", "spec: {claim: data}, status: {phase: Succeeded}");
        Assert.True(IsWell(claim, ProblemRank.BackupFailed));
    }

    [Fact]
    public void Nothing_is_well_while_a_built_in_kind_is_not_listed()
    {
        const string Id = "ns/deployments.apps/web";
        Assert.True(ReportAfter(0).IsWell(Id));
        Assert.False(Recovery.ReportOf(new(_items, Start) { UnlistedKinds = [Pod.Resource] }).IsWell(Id));
    }

    private HealthReport ReportAfter(int minutes) => Recovery.ReportOf(new(_items, Start.AddMinutes(minutes)));

    private bool IsWell(ResourceObject item, ProblemRank rank = ProblemRank.ServiceDown) =>
        ReportAfter(0).IsWell(ObjectProblemId.Format(item.Key, rank));
}
