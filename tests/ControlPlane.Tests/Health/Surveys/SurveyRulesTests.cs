using System.Collections.Immutable;
using System.Net;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
using ControlPlane.Tests.Client.Http;
using static ControlPlane.Tests.Health.Surveys.GivenSurvey;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class SurveyRulesTests
{
    private const string Expiry = "controlplane_certificate_expiration_timestamp_seconds";

    private static Surveyed[] Servers => [new("server s", Page(Healthy))];

    [Fact]
    public void A_healthy_cluster_has_no_finding_even_on_a_slow_link() => Assert.Empty(Check(""));

    [Fact]
    public async Task Objects_that_cannot_be_read_are_a_warning()
    {
        using var servers = new FakeServers()
            .Respond("a", HttpStatusCode.InternalServerError, "{}")
            .Respond("a", HttpStatusCode.Forbidden, "{}");
        using var connection = new ApiConnection(ClientConfig.ForToken("https://a", ""), servers);
        var hold = await SurveyReader.ReadHoldAsync(connection, default);
        var survey = new ClusterSurvey([Member], Servers, [], Now) { Hold = hold, UsesExternalEtcd = true };
        var replicas = await ReplicaCheck.RunAsync(new HttpResourceClient(connection), TimeProvider.System, default);
        List<Finding> findings = [.. replicas, .. SurveyRules.FindingsOf(survey)];
        Assert.False(SurveyRules.ReportOf(survey).IsWell("schedules"));
        Assert.Equal([DoctorCheck.Replicas, DoctorCheck.Schedules], findings.Select(one => one.Check));
        Assert.All(findings, one => Assert.StartsWith("not checked: ", one.Problem));
        Assert.DoesNotContain(findings, one => one.IsError);
    }

    [Theory]
    [InlineData("controlplane_raft_has_leader 0", "there is no leader, so nothing can be written", true)]
    [InlineData("controlplane_time_seconds 100090", "the clock of server s is 90 s ahead of this host's", true)]
    [InlineData("controlplane_time_seconds 99980", "the clock of server s is 10 s behind this host's", false)]
    [InlineData("controlplane_disk_free_bytes 1048576", "server s has 1 MiB of 10,240 MiB free", true)]
    [InlineData("controlplane_disk_inodes 50000\ncontrolplane_disk_free_inodes 0",
        "server s has 0 of 50,000 inodes free", true)]
    [InlineData("controlplane_disk_stall_seconds 31", "the disk of server s does not respond", true)]
    [InlineData("etcd_mvcc_db_total_size_in_use_in_bytes 90", "the store uses 90 % of its quota", false)]
    [InlineData("controlplane_backup_last_success_timestamp_seconds 64000", "the last backup is 10 hours old", true)]
    [InlineData("controlplane_certificate_expiration_timestamp_seconds{certificate=\"ca\"} 964000",
        "the ca certificate of server s expires in 10 days", false)]
    [InlineData("controlplane_acme_overdue_expiration_timestamp_seconds{host=\"a/b.test\"} 964000",
        "the ACME certificate of b.test expires in 10 days", false)]
    [InlineData("controlplane_acme_overdue_expiration_timestamp_seconds{host=\"a/b.test\"} 1000",
        "the ACME certificate of b.test has expired", true)]
    [InlineData("controlplane_build_info{version=\"0.3.0\"} 1",
        "versions differ: 0.3.0 on server s; 0.2.0 on node n1 and 1 more", false)]
    [InlineData("controlplane_peer_reachable{address=\"10.244.2.0\"} 0",
        "node n1 does not reach n2 on the pod network", true)]
    [InlineData("controlplane_volume_backup_stale{claim=\"a/b\"} 1",
        "claim a/b has missed two scheduled backups", true)]
    [InlineData("controlplane_volume_backup_failing{claim=\"a/b\"} 1",
        "the latest backup of claim a/b failed or is incomplete", false)]
    [InlineData("controlplane_volume_backup_missing{claim=\"a/b\"} 1",
        "claim a/b has no backup schedule, and no backup of the last week", false)]
    [InlineData("controlplane_registry_quota_used_ratio{quota=\"total\"} 0.85",
        "the registry uses 85 % of its quota for images", false)]
    [InlineData("controlplane_registry_share_used_ratio{namespace=\"shop\"} 0.85",
        "namespace shop uses 85 % of its share of the registry", false)]
    [InlineData("controlplane_store_share_used_ratio{namespace=\"shop\"} 1.1\n"
        + "controlplane_store_largest_kind_bytes{kind=\"shop/jobs.batch\"} 9",
        "namespace shop uses 100 % of its share of the store, most of it for jobs.batch", true)]
    public void A_bad_value_is_reported(string sample, string problem, bool isError) =>
        Assert.Equal((problem, isError), Check(sample).Select(found => (found.Problem, found.IsError)).First());

    [Fact]
    public void Servers_whose_settings_differ_are_named()
    {
        var servers = ((int[])[7, 0, 7]).Select((checksum, index) => new Surveyed($"server s{index}", new Scrape(
            $"controlplane_server_setting{{flag=\"backup-to\"}} {checksum}\n{Healthy}", Now.AddSeconds(-10), Now)));
        Assert.Equal("--backup-to differs: one value on server s0, server s2; unset on server s1",
            Assert.Single(SurveyRules.FindingsOf(Of([.. servers], []))).Problem);
    }

    [Fact]
    public void A_member_is_read_as_the_server_lists_it()
    {
        var listed = new ListedMember("s", "1", "learner", "a:1", ListedMember.Reachable, null, true, 3, "no space");
        var member = SurveyReader.MemberOf(AdministrationBodies.ToDocument(listed));
        Assert.True(member is { Name: "s", PeerAddress: "a:1", IsReachable: true, IsLearner: true, IsDiskFull: true });
        Assert.True(member is { MissingBlobs: 3, BlobProblem: "no space" });
    }

    [Fact]
    public void A_build_cache_and_a_disposable_claim_need_no_backup()
    {
        Assert.True(DisposableClaims.Includes(new ObjectMeta { Name = "web.build-cache" }));
        Assert.False(DisposableClaims.Includes(new ObjectMeta { Name = "data" }));
        var annotations = ImmutableDictionary<string, string>.Empty.Add(DisposableClaims.Annotation, "true");
        Assert.True(DisposableClaims.Includes(new ObjectMeta { Name = "data", Annotations = annotations }));
    }

    [Theory]
    [InlineData("etcd_mvcc_db_total_size_in_use_in_bytes 90", "store-quota", "Warning")]
    [InlineData("etcd_mvcc_db_total_size_in_use_in_bytes 100", "store-quota", "Outage")]
    [InlineData("controlplane_disk_free_bytes 1e+09", "disk:server/s", "Warning")]
    [InlineData("controlplane_time_seconds 100090", "clock:server/s", "Error")]
    [InlineData(Expiry + "{certificate=\"ca\"} 964000", "ca", "Warning")]
    [InlineData(Expiry + "{certificate=\"server\"} 0", "certificate:server/s", "Outage")]
    [InlineData("controlplane_peer_reachable{address=\"10.244.2.0\"} 0", "pod-network:node/n1", "Outage")]
    [InlineData("controlplane_volume_backup_stale{claim=\"a/b\"} 1", "claim-backup:a/b", "Error")]
    [InlineData("controlplane_volume_above_size{claim=\"a/b\"} 1", "claim-size:a/b", "Warning")]
    public void A_bad_value_is_posted_and_is_resolved_only_by_a_good_one(string sample, string id, string severity)
    {
        var problem = Assert.Single(SurveyRules.ReportOf(With(sample)).Problems);
        Assert.Equal((id, severity), (problem.Id, $"{problem.Severity}"));
        Assert.Null(ObjectProblemId.Parse(id));
        Assert.True(IsWell(With(""), id));

        var unread = Of([new Surveyed("server 10.0.0.1:6443", null, "timeout")], [Node(1, "Lost")]);
        Assert.False(IsWell(unread, id));
    }

    [Fact]
    public void Missing_backups_lost_blobs_and_disk_pressure_are_posted_without_their_details()
    {
        var server = new Surveyed("server s", Page(Healthy.Replace("backup_last", "other")));
        var member = Member with { MissingBlobs = 2, BlobProblem = "secret" };
        var survey = new ClusterSurvey([member], [server], [Node(1, "Ready DiskPressure")], Now)
        {
            LostBlobs = 2,
            LostImages = "secret",
        };
        var problems = SurveyRules.ReportOf(survey).Problems;
        Assert.Equal(["lost-blobs", "missing-blobs:server/s", "disk-pressure:node/n1", "backup"],
            problems.Select(problem => problem.Id));
        Assert.DoesNotContain(problems, problem => $"{problem.Subject}{problem.What}".Contains("secret"));
    }

    [Fact]
    public void A_deleted_node_is_well_and_a_lost_one_is_not()
    {
        Assert.True(IsWell(Of(Servers, []), "disk:node/n1"));
        Assert.False(IsWell(Of(Servers, [Node(1, "Lost")]), "disk:node/n1"));
        Assert.False(IsWell(Of(Servers, [Node(1, "Lost")]), "disk-pressure:node/n1"));
    }

    [Fact]
    public void A_sample_a_limit_a_new_leader_and_an_unknown_rule_resolve_nothing()
    {
        const string Overflow = "controlplane_volume_backup_missing{otel_metric_overflow=\"true\"} 1";
        Assert.Empty(Check(Overflow));
        Assert.False(IsWell(With(Overflow), "claim-backup:a/b"));
        Assert.False(IsWell(With("controlplane_volume_backup_checked 0"), "claim-backup:a/b"));
        Assert.False(IsWell(With("controlplane_raft_is_leader 0"), "acme:a/b.test"));
        Assert.False(IsWell(With("controlplane_peer_reachable{address=\"10.244.3.0\"} 0"), "pod-network:node/n2"));
        Assert.False(IsWell(With(""), "rule-of-a-later-release"));
    }

    private static IEnumerable<Finding> Check(string sample) => SurveyRules.FindingsOf(With(sample));

    private static bool IsWell(ClusterSurvey survey, string id) => SurveyRules.ReportOf(survey).IsWell(id);
}
