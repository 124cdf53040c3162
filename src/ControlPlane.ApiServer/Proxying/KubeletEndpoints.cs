using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Usage;
using ControlPlane.ApiServer.Watches;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>
/// Serves the kubelet's read-only endpoints under <c>nodes/NAME/proxy</c>. Agents do not listen on a port, so the
/// server builds the responses from the store and the agent's CPU and memory usage.
/// </summary>
internal sealed class KubeletEndpoints(ApiPipeline pipeline, AgentConnections agents)
{
    public const string Port = "10250";

    private static readonly string[] Paths =
        ["/healthz", "/pods", "/stats/summary", "/metrics", "/metrics/resource", "/metrics/cadvisor"];

    public async Task ServeAsync(HttpContext http, string name, string path, CancellationToken cancellationToken)
    {
        await pipeline.GetAsync(new(Node.Resource, null, name), Freshness.Consistent, cancellationToken);
        path = path.TrimEnd('/');
        if (!Paths.Contains(path))
        {
            throw ApiErrors.NotServed($"a node has no page \"{path}\"; there are: {string.Join(", ", Paths)}");
        }

        if (http.Request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var usage = await UsageMetrics.CollectAsync(agents, [name], pipeline.Context.Time, cancellationToken);
        var node = usage.FindNode(name) ?? throw ApiErrors.ServiceUnavailable(
            $"the agent of node \"{name}\" does not respond; try again when it reconnects");
        var list = await pipeline.ListAsync(
            new(Selection.Parse(Pod.Resource, null, null, $"spec.nodeName={name}"), Freshness.Consistent),
            cancellationToken);
        var pods = list.Records.Select(record => StoredObjects.ToObject(Pod.Resource, record).ToDocument())
            .Select(pod => new MeasuredPod(pod, usage.FindPod(name, pod.Text("metadata", "uid")))).ToList();
        if (path is "/pods" or "/stats/summary")
        {
            await SmallBody.RespondAsync(http, path == "/pods" ? PodList(pods) : Summary(name, node, pods));
            return;
        }

        http.Response.ContentType = path == "/healthz" ? "text/plain" : "text/plain; version=0.0.4";
        await http.Response.WriteAsync(path == "/healthz" ? "ok" : Metrics(path, node, pods), cancellationToken);
    }

    private static JsonObject PodList(List<MeasuredPod> pods) => new()
    {
        ["kind"] = "PodList",
        ["apiVersion"] = "v1",
        ["metadata"] = new JsonObject(),
        ["items"] = new JsonArray([.. pods.Select(pod => pod.Document)]),
    };

    private JsonObject Summary(string name, ResourceUsage node, List<MeasuredPod> pods)
    {
        var now = Timestamps.Format(pipeline.Context.Now);
        return new()
        {
            ["node"] = With(new() { ["nodeName"] = name }, [node]),
            ["pods"] = new JsonArray([.. pods.Where(pod => pod.Containers.Count > 0).Select(pod => With(new()
            {
                ["podRef"] = new JsonObject { ["name"] = pod.Name, ["namespace"] = pod.Namespace, ["uid"] = pod.Uid },
                ["containers"] = new JsonArray(
                    [.. pod.Containers.Select(one => With(new() { ["name"] = one.Name }, [one.Usage]))]),
            }, pod.Usages))]),
        };

        JsonObject With(JsonObject stats, List<ResourceUsage> parts)
        {
            var nanoCores = parts.Sum(part => Amount(part.Cpu).MilliValue) * 1_000_000;
            var cpu = new JsonObject { ["time"] = now, ["usageNanoCores"] = nanoCores };
            if (CpuSeconds(parts) is { } seconds) cpu["usageCoreNanoSeconds"] = (long)(seconds * 1e9);
            stats["cpu"] = cpu;
            stats["memory"] = new JsonObject { ["time"] = now, ["workingSetBytes"] = MemoryBytes(parts) };
            return stats;
        }
    }

    private static string Metrics(string path, ResourceUsage node, List<MeasuredPod> pods)
    {
        var text = new StringBuilder();
        pods = pods.FindAll(pod => pod.Containers.Count > 0);
        if (path == "/metrics")
        {
            Family("kubelet_running_pods", "gauge", [("", pods.Count)]);
            Family("kubelet_running_containers", "gauge",
                [("{container_state=\"running\"}", pods.Sum(pod => pod.Containers.Count))]);
            return text.ToString();
        }

        Families("container", [.. pods.SelectMany(pod => pod.Containers.Select(container =>
            (LabelsOf(pod, container), (List<ResourceUsage>)[container.Usage])))]);
        if (path == "/metrics/cadvisor") return text.ToString();
        Families("pod", [.. pods.Select(pod => ($"{{{pod.Labels}}}", pod.Usages))]);
        Families("node", [("", [node])]);
        return text.ToString();

        string LabelsOf(MeasuredPod pod, ContainerUsage container)
        {
            var spec = pod.Document.Items("spec", "containers").Concat(pod.Document.Items("spec", "initContainers"))
                .FirstOrDefault(one => one.Text("name") == container.Name);
            // Common queries select containers by image!="".
            var image = path == "/metrics/cadvisor" ? $",image=\"{Escape(spec.Text("image"))}\"" : "";
            return $"{{container=\"{Escape(container.Name)}\"{image},{pod.Labels}}}";
        }

        void Families(string level, List<(string Labels, List<ResourceUsage> Parts)> series)
        {
            Family($"{level}_cpu_usage_seconds_total", "counter",
                series.Select(one => (one.Labels, CpuSeconds(one.Parts))));
            Family($"{level}_memory_working_set_bytes", "gauge",
                series.Select(one => (one.Labels, (double?)MemoryBytes(one.Parts))));
        }

        void Family(string name, string type, IEnumerable<(string Labels, double? Value)> series)
        {
            text.Append($"# TYPE {name} {type}\n");
            foreach (var (labels, value) in series.Where(one => one.Value is not null))
            {
                text.Append(CultureInfo.InvariantCulture, $"{name}{labels} {value}\n");
            }
        }
    }

    private static string Escape(string value) =>
        value.Replace("\\", "\\\\").Replace("\"", "\\\"").Replace("\n", "\\n");

    private static double? CpuSeconds(List<ResourceUsage> parts) =>
        parts.All(part => part.CpuSeconds is not null) ? parts.Sum(part => part.CpuSeconds) : null;

    private static long MemoryBytes(List<ResourceUsage> parts) => parts.Sum(part => Amount(part.Memory).Value);

    private static Quantity Amount(string text) => Quantity.TryParse(text, out var amount) ? amount : Quantity.Zero;

    private sealed record MeasuredPod(JsonObject Document, IReadOnlyList<ContainerUsage> Containers)
    {
        public string Name => Document.Text("metadata", "name");

        public string Namespace => Document.Text("metadata", "namespace");

        public string Uid => Document.Text("metadata", "uid");

        public string Labels => $"namespace=\"{Namespace}\",pod=\"{Name}\"";

        public List<ResourceUsage> Usages => [.. Containers.Select(container => container.Usage)];
    }
}
