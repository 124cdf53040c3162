using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;

namespace ControlPlane.ApiServer.Usage;

/// <summary>CPU and memory usage collected from agents. A pod's usage is accepted only from its node's agent.</summary>
internal sealed class UsageMetrics
{
    // Agents normally respond in milliseconds. One that hangs loses only its own rows.
    public static readonly TimeSpan AgentTimeout = TimeSpan.FromSeconds(5);

    private readonly Dictionary<string, AgentUsage> _byNode = new(StringComparer.Ordinal);

    /// <summary>Queries the agents of these nodes concurrently.</summary>
    /// <param name="nodes">Empty names and duplicates are ignored.</param>
    public static async Task<UsageMetrics> CollectAsync(
        AgentConnections agents, IEnumerable<string> nodes, TimeProvider time, CancellationToken cancellationToken,
        bool includesAgent = false, bool probesPeers = false)
    {
        var metrics = new UsageMetrics();
        using var timeout = new CancellationTokenSource(AgentTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var groups = nodes.Where(node => node.Length > 0).Distinct()
            .Select(node => (Node: node, Agent: agents.Find(node)))
            .Where(pair => pair.Agent is not null)
            .GroupBy(pair => pair.Agent!, pair => pair.Node)
            .Select(group => (Agent: group.Key, Nodes: group.ToList())).ToList();
        var request = new UsageRequest(0, null) { IncludesAgent = includesAgent, ProbesPeers = probesPeers };
        var responses = await Task.WhenAll(groups.Select(group =>
            ReadAsync(group.Agent, request with { Node = group.Nodes is [var only] ? only : null }, either.Token)));
        cancellationToken.ThrowIfCancellationRequested();
        foreach (var ((_, names), report) in groups.Zip(responses))
        {
            if (report is null) continue;
            var response = new AgentUsage(report);
            foreach (var name in names) metrics._byNode[name] = response;
        }

        return metrics;
    }

    /// <summary>Returns null if the node's agent did not respond.</summary>
    public ResourceUsage? FindNode(string node) => _byNode.GetValueOrDefault(node)?.Nodes.GetValueOrDefault(node);

    /// <summary>Returns null unless it was requested and the node's agent reported it.</summary>
    public AgentStatus? FindAgent(string node) => _byNode.GetValueOrDefault(node)?.Agent;

    /// <summary>The pod's running containers; empty if it has none, or its agent did not respond.</summary>
    public IReadOnlyList<ContainerUsage> FindPod(string node, string uid) =>
        _byNode.GetValueOrDefault(node)?.Pods.GetValueOrDefault(uid) ?? [];

    /// <summary>Returns a node's <c>usage</c> and <c>window</c>, or null if unknown.</summary>
    public JsonObject? OfNode(string node) =>
        FindNode(node) is { } usage
            ? new() { ["window"] = WindowOf(usage), ["usage"] = Write(usage) }
            : null;

    /// <summary>Returns a pod's <c>containers</c> and <c>window</c>, or null if unknown.</summary>
    public JsonObject? OfPod(string node, string uid)
    {
        if (FindPod(node, uid) is not { Count: > 0 } containers) return null;
        return new()
        {
            ["window"] = WindowOf(containers[0].Usage),
            ["containers"] = new JsonArray([.. containers.Select(container => new JsonObject
            {
                ["name"] = container.Name,
                ["usage"] = Write(container.Usage),
            })]),
        };
    }

    /// <summary>Returns null if the agent does not respond before the cancellation.</summary>
    public static async Task<UsageReport?> ReadAsync(
        IAgent agent, UsageRequest request, CancellationToken cancellationToken)
    {
        try
        {
            await using var response = await agent.RequestAsync(new() { ReadUsage = request }, cancellationToken);
            using var bytes = new MemoryStream();
            await foreach (var chunk in response.ReadAllAsync(cancellationToken)) bytes.Write(chunk);
            return JsonSerializer.Deserialize(bytes.ToArray(), UsageReportJson.Default.UsageReport);
        }
        catch (Exception exception) when (exception is OperationCanceledException or IOException or ApiException
            or System.Net.WebSockets.WebSocketException or JsonException or ObjectDisposedException)
        {
            // The agent disconnected, timed out, or is too old to support the request.
            return null;
        }
    }

    private static string WindowOf(ResourceUsage usage) =>
        string.Create(CultureInfo.InvariantCulture, $"{Math.Clamp(usage.WindowSeconds, 0, 1e6):0.###}s");

    private static JsonObject Write(ResourceUsage usage) => new() { ["cpu"] = usage.Cpu, ["memory"] = usage.Memory };

    private sealed class AgentUsage(UsageReport report)
    {
        public AgentStatus? Agent { get; } = report.Agent;

        public Dictionary<string, ResourceUsage> Nodes { get; } =
            report.Nodes.ToDictionary(node => node.Name, node => node.Usage, StringComparer.Ordinal);

        public Dictionary<string, IReadOnlyList<ContainerUsage>> Pods { get; } =
            report.Pods.ToDictionary(pod => pod.Uid, pod => pod.Containers, StringComparer.Ordinal);
    }
}
