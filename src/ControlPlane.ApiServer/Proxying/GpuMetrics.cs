using System.Diagnostics.Metrics;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Telemetry;
using Label = System.Collections.Generic.KeyValuePair<string, object?>;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>Presents an agent's GPU measurements as metrics, by GPU and by pod.</summary>
internal static class GpuMetrics
{
    public static void AddTo(MetricsPage page, IReadOnlyList<GpuStatus> gpus, List<ReportedPod> pods)
    {
        var holders = (
            from gpu in gpus
            from holder in gpu.Holders ?? []
            join pod in pods on holder.PodUid equals pod.Uid
            select (Holder: holder, Labels: LabelsOf(gpu, pod))).ToList();
        OfGpus("available", "1 unless the GPU is withdrawn.", gpu => gpu.IsAvailable ? 1 : 0);
        OfGpus("held_ratio", "The part that pods hold.", gpu => gpu.Holders?.Sum(holder => holder.Held) ?? 0);
        OfGpus("utilization_ratio", "The part of the time in which kernels ran.", gpu => gpu.Utilization);
        OfGpus("memory_used_bytes", "The allocated memory.", gpu => gpu.UsedBytes);
        OfGpus("memory_total_bytes", "The GPU's memory.", gpu => gpu.TotalBytes);
        OfPods("held_ratio", "The part of a GPU that a pod holds.", holder => holder.Held);
        OfPods("utilization_ratio", "The part of the time in which its kernels ran.", holder => holder.Utilization);
        OfPods("memory_used_bytes", "The GPU memory that it has allocated.", holder => holder.UsedBytes);

        void OfGpus(string name, string help, Func<GpuStatus, double> read) => page.Observe(
            $"controlplane_gpu_{name}", help, () => gpus.Select(gpu => new Measurement<double>(
                read(gpu), new Label("uuid", gpu.Uuid), new Label("model", gpu.Model))));

        void OfPods(string name, string help, Func<GpuHolder, double> read) => page.Observe(
            $"controlplane_pod_gpu_{name}", help,
            () => holders.Select(one => new Measurement<double>(read(one.Holder), one.Labels)));
    }

    private static Label[] LabelsOf(GpuStatus gpu, ReportedPod pod) =>
        [new("namespace", pod.Namespace), new("pod", pod.Name), new("uuid", gpu.Uuid)];
}
