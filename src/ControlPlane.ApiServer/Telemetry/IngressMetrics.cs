using System.Diagnostics.Metrics;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Services;
using Label = System.Collections.Generic.KeyValuePair<string, object?>;

namespace ControlPlane.ApiServer.Telemetry;

/// <summary>
/// Presents <see cref="ServiceTraffic"/> as metrics. They are gauges, because the proxies report a sliding window.
/// </summary>
internal static class IngressMetrics
{
    /// <param name="leases">Returns those of the proxies' namespace.</param>
    public static void AddIngress(
        this MetricsPage page, Func<IEnumerable<Lease>> leases, Func<IEnumerable<Service>> services, TimeProvider time)
    {
        Add("recent_requests", "Requests", traffic => traffic.Requests);
        Add("recent_errors", "Responses with a 5xx status", traffic => traffic.Errors);
        Add("recent_abandoned_requests", "Requests on which the visitor gave up", traffic => traffic.Abandoned);
        Add("latency_median_seconds", "The median latency", traffic => traffic.MedianMilliseconds / 1000.0);
        Add("latency_p95_seconds", "The 95th percentile of the latency", traffic => traffic.P95Milliseconds / 1000.0);

        void Add(string name, string subject, Func<ServiceTraffic, double?> read) => page.Observe(
            $"controlplane_ingress_{name}", $"{subject} in the last {ServiceTraffic.Window.TotalMinutes} minutes.",
            () => Measure(read));

        IEnumerable<Measurement<double>> Measure(Func<ServiceTraffic, double?> read)
        {
            var byUid = ServiceTraffic.OfAll(leases(), time.GetUtcNow());
            if (byUid.Count == 0) yield break;
            foreach (var metadata in services().Select(service => service.Metadata))
            {
                if (!byUid.TryGetValue(metadata.Uid, out var traffic) || read(traffic) is not { } value) continue;
                yield return new Measurement<double>(
                    value, new Label("namespace", metadata.Namespace), new Label("service", metadata.Name));
            }
        }
    }
}
