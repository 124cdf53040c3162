using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Watches;

/// <summary>What an agent may know about the pods of other nodes, to enforce NetworkPolicies (ADR 101).</summary>
internal static class PolicyPeers
{
    /// <summary>Returns a stored pod with only its identity, labels, node, ports and addresses.</summary>
    public static Record Redact(Record record)
    {
        var pod = StoredObjects.ToDocument(record);
        Retain(pod.Object("metadata"), "name", "namespace", "uid", "labels");
        Retain(pod.Object("spec"), "nodeName", "initContainers", "containers");
        Retain(pod.Object("status"), "podIP", "hostIP");
        foreach (var container in pod.Items("spec", "initContainers").Concat(pod.Items("spec", "containers")))
        {
            Retain(container, "ports");
        }

        return record with { Value = Encoding.UTF8.GetBytes(pod.ToJsonString()) };
    }

    // Edits in place, because readers of the stored form rely on the order of its members.
    private static void Retain(JsonObject? part, params string[] names)
    {
        if (part is null) return;
        foreach (var name in part.Select(member => member.Key).Except(names).ToList()) part.Remove(name);
    }
}
