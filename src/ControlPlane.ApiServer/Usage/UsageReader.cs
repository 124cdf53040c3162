using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Usage;

/// <summary>
/// Serves <c>metrics.k8s.io</c>, the current usage of nodes and pods. It queries the agents and stores nothing.
/// </summary>
internal sealed class UsageReader(ApiPipeline pipeline, AgentConnections agents)
{
    /// <summary>The resources that <see cref="ListAsync"/> serves.</summary>
    public static IEnumerable<ResourceDescriptor> Kinds(ResourceRegistry registry) =>
        registry.All.Where(resource => resource.Group == "metrics.k8s.io");

    /// <summary>
    /// Lists the metrics of the selected nodes or pods. Omits pods that are not running and nodes whose agent does not
    /// respond.
    /// </summary>
    public async ValueTask<ListPage> ListAsync(ListRequest request, CancellationToken cancellationToken)
    {
        // Metrics have the names and labels of their nodes and pods, so apply the selectors to those.
        var kind = request.Selection.Resource;
        var measured = kind.IsNamespaced ? Pod.Resource : Node.Resource;
        var page = await pipeline.ListAsync(
            new(request.Selection with { Resource = measured }, request.Freshness), cancellationToken);
        var objects = page.Records.Select(StoredObjects.ToDocument).ToList();
        var metrics = await UsageMetrics.CollectAsync(
            agents, objects.Select(NodeOf), pipeline.Context.Time, cancellationToken);
        var revision = new Revision(page.Revision);
        var records = new List<Record>();
        foreach (var one in objects)
        {
            var node = NodeOf(one);
            var usage = kind.IsNamespaced
                ? metrics.OfPod(node, one.Metadata().Text("uid"))
                : metrics.OfNode(node);
            if (usage is null) continue;
            var key = ObjectKeys.Of(
                kind, kind.IsNamespaced ? one.Metadata().Text("namespace") : null, one.Metadata().Text("name"));
            records.Add(new(key, StoredForm.Encode(Describe(kind, one, usage)), revision, revision, 1, LeaseId.None));
        }

        return new(records, page.Revision, null, null);

        string NodeOf(JsonObject one) =>
            kind.IsNamespaced ? one.Text("spec", "nodeName") : one.Metadata().Text("name");
    }

    private JsonObject Describe(ResourceDescriptor kind, JsonObject measured, JsonObject usage)
    {
        var now = Timestamps.Format(pipeline.Context.Now);
        var metadata = new JsonObject { ["name"] = measured.Metadata().Text("name") };
        if (kind.IsNamespaced) metadata["namespace"] = measured.Metadata().Text("namespace");
        metadata["creationTimestamp"] = now;
        if (measured.Metadata()["labels"] is { } labels) metadata["labels"] = labels.DeepClone();
        usage["apiVersion"] = kind.Kind.ApiVersion;
        usage["kind"] = kind.Kind.Kind;
        usage["metadata"] = metadata;
        usage["timestamp"] = now;
        return usage;
    }
}
