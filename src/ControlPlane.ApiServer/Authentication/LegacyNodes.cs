using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Handles nodes of v0.1.0 agents, which have no certificate and use the join token for every request. On upgrade, such
/// an agent needs a certificate for its existing node.
/// </summary>
internal static class LegacyNodes
{
    private const string AgentVersion = "v0.1.0";

    /// <summary>Whether the holder of a join token may take over a node. The upgraded agent annotates the node with its
    /// ID, after which this is false.</summary>
    /// <param name="podUids">The pods in the agent's data directory. If the node runs pods, one of its pods must be
    /// listed. A join token cannot read UIDs, so it does not give access to these pods' Secrets.</param>
    public static bool MayAdopt(StoreView view, Store.Record record, JsonArray podUids)
    {
        var node = StoredObjects.ToDocument(record);
        if (node.Text("status", "nodeInfo", "kubeletVersion") != AgentVersion
            || node.Text("metadata", "annotations", Node.AgentAnnotation).Length > 0)
        {
            return false;
        }

        var name = node.Text("metadata", "name");
        var presented = podUids.Select(uid => uid?.ToString()).ToHashSet(StringComparer.Ordinal);
        var prefix = ObjectKeys.Prefix(Pod.Resource, null);
        var runsPods = false;
        foreach (var pod in view.Range(prefix, ObjectKeys.EndOf(prefix)))
        {
            if (StoredPods.NodeName(pod.Value.Span) != name) continue;
            if (presented.Contains(MetadataReader.Uid(pod.Value.Span))) return true;
            runsPods |= StoredObjects.ToDocument(pod).Text("status", "phase") == PodPhase.Running;
        }

        return !runsPods;
    }
}
