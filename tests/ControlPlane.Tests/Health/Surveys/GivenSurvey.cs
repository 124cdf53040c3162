using System.Text.Json.Nodes;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Surveys;

/// <summary>Builds the survey of a healthy cluster with one server and two nodes.</summary>
internal static class GivenSurvey
{
    public const string Healthy = """
        controlplane_raft_has_leader 1
        controlplane_raft_is_leader 1
        controlplane_build_info{version="0.2.0"} 1
        controlplane_time_seconds 99995.5
        controlplane_disk_size_bytes 1.073741824e+10
        controlplane_disk_free_bytes 5e+09
        etcd_server_quota_backend_bytes 100
        etcd_mvcc_db_total_size_in_use_in_bytes 50
        controlplane_backup_last_success_timestamp_seconds 99000
        controlplane_backup_interval_seconds 3600
        controlplane_volume_backup_checked 1
        """;

    public static DateTimeOffset Now { get; } = DateTimeOffset.FromUnixTimeSeconds(100_000);

    public static SurveyedMember Member { get; } = new("s", "reachable", "") { MissingBlobs = 0 };

    public static Scrape Page(string text) => new(text, Now.AddSeconds(-10), Now);

    /// <param name="sample">Added to the server's page and the nodes' probes. The first of a name counts.</param>
    public static ClusterSurvey With(string sample)
    {
        var changed = Page($"{sample}\n{Healthy}");
        return Of([new Surveyed("server s", changed)], [Node(1) with { Network = changed }, Node(2)]);
    }

    public static ClusterSurvey Of(Surveyed[] servers, SurveyedNode[] nodes) =>
        new([Member], servers, nodes, Now) { UsesExternalEtcd = true };

    /// <param name="conditions">The types of the conditions that are true.</param>
    public static SurveyedNode Node(int number, string conditions = "Ready")
    {
        var listed = conditions.Split(' ').Select(type => $$"""{"type":"{{type}}","status":"True"}""");
        var node = JsonNode.Parse($$$"""
            {"metadata":{"name":"n{{{number}}}"},"spec":{"podCIDR":"10.244.{{{number}}}.0/24"},
            "status":{"nodeInfo":{"kubeletVersion":"v0.2.0"},"conditions":[{{{string.Join(',', listed)}}}]}}
            """)!.AsObject();
        var agent = new Surveyed($"node n{number}", Page(Healthy));
        return conditions.Contains("Ready") ? new(node, agent, Page("")) : new(node, null, null);
    }
}
