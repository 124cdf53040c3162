using System.Diagnostics.Metrics;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Telemetry;
using Microsoft.AspNetCore.Http;
using Label = System.Collections.Generic.KeyValuePair<string, object?>;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>Serves a node's metrics from one report of its agent, with the kubelet's and cAdvisor's names.</summary>
internal static class NodeMetrics
{
    public const string NetworkPath = "/metrics/network";

    /// <param name="agent">Null if the agent is too old to report it.</param>
    /// <param name="pods">The pods that have running containers.</param>
    public static async Task ServeAsync(
        HttpContext http, string path, ResourceUsage node, AgentStatus? agent, List<ReportedPod> pods)
    {
        using var page = new MetricsPage();
        switch (path)
        {
            case "/metrics":
                page.Add("kubelet_running_pods", "Pods with a running container.", () => pods.Count);
                page.Add("kubelet_running_containers", "Containers by state.", "container_state",
                    () => [("running", pods.Sum(pod => pod.Containers.Count))]);
                if (agent is not null) AddAgent(page, agent);
                VolumeStatistics.AddTo(page, agent, pods);
                if (agent?.Gpus is { } gpus) GpuMetrics.AddTo(page, gpus, pods);
                break;
            case NetworkPath:
                page.Add("controlplane_peer_reachable", "1 if another node responds through the tunnel.", "address",
                    () => agent?.Peers?.Select(peer => (peer.Key, peer.Value ? 1.0 : 0)) ?? []);
                page.Add("controlplane_peer_fragmenting", "1 if full packets to a node are fragmented.", "address",
                    () => agent?.FragmentingPeers?.Select(peer => (peer, 1.0)) ?? []);
                page.Add("controlplane_tunnel_dropped_sender", "1 if the tunnel rejected a sender.", "address",
                    () => agent?.DroppedSenders?.Select(sender => (sender, 1.0)) ?? []);
                break;
            default:
                var isCadvisor = path == "/metrics/cadvisor";
                AddUsage(page, "container", [.. pods.SelectMany(pod => pod.Containers.Select(
                    container => new Series(LabelsOf(pod, container.Name, isCadvisor), [container.Usage])))]);
                if (isCadvisor) break;
                AddUsage(page, "pod", pods.ConvertAll(pod => new Series(LabelsOf(pod), pod.Usages)));
                AddUsage(page, "node", [new([], [node])]);
                break;
        }

        await page.ServeAsync(http);
    }

    private static void AddAgent(MetricsPage page, AgentStatus agent)
    {
        if (agent.TaskFailures is { } failures) page.AddTaskFailures(failures);
        page.Add("process_resident_memory_bytes", "Resident memory.", () => agent.ResidentBytes);
        page.Add("process_cpu_seconds_total", "User and system CPU time.", () => agent.CpuSeconds, isCounter: true);
        page.Add("controlplane_time_seconds", "The Unix time.", () => agent.Time.ToUnixTimeMilliseconds() / 1000.0);
        page.Add("controlplane_disk_size_bytes", "The size of the data directory's disk.", () => agent.DiskSizeBytes);
        page.Add("controlplane_disk_free_bytes", "Free space on that disk.", () => agent.DiskFreeBytes);
        page.Add("controlplane_disk_inodes", "That disk's inodes, or 0.", () => agent.DiskInodes?.Total ?? 0);
        page.Add("controlplane_disk_free_inodes", "Its free inodes.", () => agent.DiskInodes?.Available ?? 0);
        page.Add("controlplane_disk_stall_seconds", "How long a write to it has hung.", () => agent.DiskStallSeconds);
        page.Add("controlplane_certificate_expiration_timestamp_seconds", "When a certificate expires.", "certificate",
            () => agent.CertificateExpires is { } expires ? [("node", expires.ToUnixTimeSeconds())] : []);
        page.Add("controlplane_image_pull_seconds_total", "Time spent on pulls.", () => agent.PullSeconds, true);
        Label pull = new("operation_type", "pull_image");
        page.Observe("kubelet_runtime_operations_total", "Image pulls.", () => [new(agent.PullCount, pull)], true);
        page.Observe("kubelet_runtime_operations_errors_total", "Failed image pulls.",
            () => [new(agent.FailedPullCount, pull)], isCounter: true);
    }

    private static void AddUsage(MetricsPage page, string level, List<Series> all)
    {
        page.Observe($"{level}_cpu_usage_seconds_total", "Cumulative CPU time.",
            () => all.Where(one => one.Parts.CpuSeconds() is not null)
                .Select(one => new Measurement<double>(one.Parts.CpuSeconds()!.Value, one.Labels)),
            isCounter: true);
        page.Observe($"{level}_memory_working_set_bytes", "The current working set.",
            () => all.Select(one => new Measurement<double>(one.Parts.MemoryBytes(), one.Labels)));
    }

    private static Label[] LabelsOf(ReportedPod pod) => [new("namespace", pod.Namespace), new("pod", pod.Name)];

    private static Label[] LabelsOf(ReportedPod pod, string container, bool hasImage)
    {
        var spec = pod.Document.Items("spec", "containers").Concat(pod.Document.Items("spec", "initContainers"))
            .FirstOrDefault(one => one.Text("name") == container);
        // Common queries select containers by image!="".
        Label[] image = hasImage ? [new("image", spec.Text("image"))] : [];
        return [new("container", container), .. image, .. LabelsOf(pod)];
    }

    private sealed record Series(Label[] Labels, List<ResourceUsage> Parts);
}
