using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;

namespace ControlPlane.ApiServer.Logs;

/// <summary>Resolves a pod's container and requests its log from the node's agent.</summary>
internal sealed class AgentLogs(ApiPipeline pipeline, AgentConnections agents) : IPodLogs
{
    // In chunks of at most 64 KiB. The dashboard and the hub read up to 100 logs for one request.
    private const int SingleWindow = 64, MergedWindow = 4;

    private static readonly TimeSpan AgentTimeout = TimeSpan.FromSeconds(2);

    /// <param name="container">The requested container, or empty for the pod's default.</param>
    /// <param name="createRequest">
    /// Builds the request from the pod and the chosen container. The node name is set afterward.
    /// </param>
    public Task<AgentResponse> OpenAsync(ResourceKey key, string container,
        Func<JsonObject, string, LogRequest> createRequest, CancellationToken cancellationToken) =>
        OpenAsync(key, container, SingleWindow, createRequest, cancellationToken);

    private async Task<AgentResponse> OpenAsync(ResourceKey key, string container, int window,
        Func<JsonObject, string, LogRequest> createRequest, CancellationToken cancellationToken)
    {
        var pod = (await pipeline.GetAsync(key, Freshness.Consistent, cancellationToken)).ToDocument();
        var chosen = LogContainer.Choose(pod, key.Name, container);
        var request = createRequest(pod, chosen);
        var node = pod.Object("spec").Text("nodeName");
        if (node.Length == 0)
        {
            throw ApiErrors.BadRequest($"pod {key.Name} does not have a host assigned")
                .WithCause(StatusCauses.NotScheduled);
        }

        LogContainer.RequireLog(pod, key.Name, chosen, request.Previous);
        if (await agents.FindAsync(node, AgentTimeout, cancellationToken) is not { } agent)
        {
            throw ApiErrors.ServiceUnavailable($"the agent of node \"{node}\" is not connected;"
                + " the log can be read when it reconnects");
        }

        var message = new AgentStreamMessage { OpenLog = request with { NodeName = node }, Window = window };
        return await agent.RequestAsync(message, cancellationToken);
    }

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(
        PodLogQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var key = new ResourceKey(Pod.Resource, query.Namespace, query.Pod);
        await using var log = await OpenAsync(key, query.Container, MergedWindow, RequestOf, cancellationToken);
        await foreach (var chunk in log.ReadAllAsync(cancellationToken)) yield return chunk;

        LogRequest RequestOf(JsonObject pod, string container) => new()
        {
            Id = 0,
            Namespace = query.Namespace,
            Pod = query.Pod,
            PodUid = pod.Metadata().Text("uid"),
            NodeName = "",
            Container = container,
            Follow = query.Follow,
            Previous = query.Previous,
            TailLines = query.TailLines,
            Timestamps = query.Timestamps,
        };
    }
}
