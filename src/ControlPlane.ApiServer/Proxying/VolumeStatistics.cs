using System.Diagnostics.Metrics;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Telemetry;
using Label = System.Collections.Generic.KeyValuePair<string, object?>;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>Presents an agent's volume measurements as the kubelet's metrics and summary do.</summary>
internal static class VolumeStatistics
{
    private static readonly (string Metric, string Field, string Help, Func<VolumeUsage, long?> Read)[] Amounts =
    [
        ("capacity_bytes", "capacityBytes", "The size of a volume.", volume => volume.Bytes?.Total),
        ("used_bytes", "usedBytes", "Its used space.", volume => volume.Bytes?.Used),
        ("available_bytes", "availableBytes", "Its available space.", volume => volume.Bytes?.Available),
        ("inodes", "inodes", "The inodes of a volume.", volume => volume.Inodes?.Total),
        ("inodes_used", "inodesUsed", "Its used inodes.", volume => volume.Inodes?.Used),
        ("inodes_free", "inodesFree", "Its free inodes.", volume => volume.Inodes?.Available),
    ];

    public static void AddTo(MetricsPage page, AgentStatus? agent, List<ReportedPod> pods)
    {
        var claims = pods.SelectMany(pod => Of(pod, agent).Select(volume => (pod.Namespace, Volume: volume)))
            .Where(one => one.Volume.Claim is not null).DistinctBy(one => (one.Namespace, one.Volume.Claim)).ToList();
        foreach (var (metric, _, help, read) in Amounts)
        {
            page.Observe($"kubelet_volume_stats_{metric}", help, () => claims
                .Where(one => read(one.Volume) is not null).Select(one => new Measurement<double>(
                    read(one.Volume)!.Value, new Label("namespace", one.Namespace),
                    new Label("persistentvolumeclaim", one.Volume.Claim))));
        }
    }

    public static JsonArray SummaryOf(ReportedPod pod, AgentStatus? agent) => new([.. Of(pod, agent).Select(volume =>
    {
        var stats = new JsonObject { ["name"] = volume.Name };
        if (volume.Claim is { } claim)
        {
            stats["pvcRef"] = new JsonObject { ["name"] = claim, ["namespace"] = pod.Namespace };
        }

        foreach (var (_, field, _, read) in Amounts)
        {
            if (read(volume) is { } amount) stats[field] = amount;
        }

        return stats;
    })]);

    private static IEnumerable<VolumeUsage> Of(ReportedPod pod, AgentStatus? agent) =>
        agent?.Volumes?.Where(volume => volume.PodUid == pod.Uid) ?? [];
}
