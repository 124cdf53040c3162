using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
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
    [
        "/healthz", "/pods", "/stats/summary", "/metrics", "/metrics/resource", "/metrics/cadvisor",
        NodeMetrics.NetworkPath,
    ];

    public async Task ServeAsync(HttpContext http, string name, string path, CancellationToken cancellationToken)
    {
        await pipeline.GetAsync(new(Node.Resource, null, name), Freshness.Consistent, cancellationToken);
        path = path.TrimEnd('/');
        if (!Paths.Contains(path))
        {
            throw ApiErrors.NotServed($"a node has no page \"{path}\"; there are: {string.Join(", ", Paths)}");
        }

        if (http.Request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var usage = await UsageMetrics.CollectAsync(agents, [name], pipeline.Context.Time, cancellationToken,
            includesAgent: path is "/metrics" or "/stats/summary" or NodeMetrics.NetworkPath,
            probesPeers: path == NodeMetrics.NetworkPath);
        var node = usage.FindNode(name) ?? throw ApiErrors.ServiceUnavailable(
            $"the agent of node \"{name}\" does not respond; try again when it reconnects");
        var list = await pipeline.ListAsync(
            new(Selection.Parse(Pod.Resource, null, null, $"spec.nodeName={name}"), Freshness.Consistent),
            cancellationToken);
        var pods = list.Records.Select(record => StoredObjects.ToObject(Pod.Resource, record).ToDocument())
            .Select(pod => new ReportedPod(pod, usage.FindPod(name, pod.Text("metadata", "uid")))).ToList();
        if (path is "/pods" or "/stats/summary")
        {
            await SmallBody.RespondAsync(
                http, path == "/pods" ? PodList(pods) : Summary(name, node, usage.FindAgent(name), pods));
            return;
        }

        if (path != "/healthz")
        {
            var running = pods.FindAll(pod => pod.Containers.Count > 0);
            await NodeMetrics.ServeAsync(http, path, node, usage.FindAgent(name), running);
            return;
        }

        http.Response.ContentType = "text/plain";
        await http.Response.WriteAsync("ok", cancellationToken);
    }

    private static JsonObject PodList(List<ReportedPod> pods) => new()
    {
        ["kind"] = "PodList",
        ["apiVersion"] = "v1",
        ["metadata"] = new JsonObject(),
        ["items"] = new JsonArray([.. pods.Select(pod => pod.Document)]),
    };

    private JsonObject Summary(string name, ResourceUsage node, AgentStatus? agent, List<ReportedPod> pods)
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
                ["volume"] = VolumeStatistics.SummaryOf(pod, agent),
            }, pod.Usages))]),
        };

        JsonObject With(JsonObject stats, List<ResourceUsage> parts)
        {
            var nanoCores = parts.CpuMilli() * 1_000_000;
            var cpu = new JsonObject { ["time"] = now, ["usageNanoCores"] = nanoCores };
            if (parts.CpuSeconds() is { } seconds) cpu["usageCoreNanoSeconds"] = (long)(seconds * 1e9);
            stats["cpu"] = cpu;

            // Agents measure only the working set, which approximates the other two. Go clients dereference all three.
            var bytes = parts.MemoryBytes();
            stats["memory"] = new JsonObject
            {
                ["time"] = now,
                ["usageBytes"] = bytes,
                ["workingSetBytes"] = bytes,
                ["rssBytes"] = bytes,
            };
            return stats;
        }
    }
}
