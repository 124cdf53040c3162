using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Watches;

/// <summary>
/// Reduces stored objects to the fields that agents use for routes, DNS and rules. Older agents depend on these fields
/// too, so none can be removed.
/// </summary>
internal static class NetworkFields
{
    /// <summary>All that an agent may know about the pods of other nodes (ADR 48).</summary>
    public static Record OfPod(Record record) => Edit(record, static pod =>
    {
        Retain(pod.Object("metadata"), "name", "namespace", "uid", "labels");
        Retain(pod.Object("spec"), "nodeName", "initContainers", "containers");
        Retain(pod.Object("status"), "podIP", "hostIP");
        foreach (var container in pod.Items("spec", "initContainers").Concat(pod.Items("spec", "containers")))
        {
            Retain(container, "ports");
        }
    });

    public static Record OfNode(Record record) => Edit(record, static node =>
    {
        Retain(node.Object("metadata"), "name", "creationTimestamp", "annotations");
        Retain(node.Object("metadata", "annotations"), PodEncryption.KeyAnnotation);
        if (node.Object("metadata", "annotations") is { Count: 0 }) node.Metadata().Remove("annotations");
        Retain(node.Object("spec"), "podCIDR");
        Retain(node.Object("status"), "addresses");
    });

    public static Record OfService(Record record) => Edit(record, static service =>
    {
        var aliases = ServiceAliases.Parse(service.TextOrNull("metadata", "annotations", ServiceAliases.Annotation));
        Retain(service.Object("metadata"), "name", "namespace", "uid", "creationTimestamp", "labels");
        Retain(service.Object("metadata", "labels"), Service.UnproxiedLabels.AsSpan());
        if (service.Object("metadata", "labels") is { Count: 0 }) service.Metadata().Remove("labels");
        service.Remove("status");
        if (aliases.Count == 0) return;
        service.Metadata().ObjectOrNew("annotations")[ServiceAliases.Annotation] = string.Join(',', aliases);
    });

    public static Record OfSlice(Record record) => Edit(record, static slice =>
    {
        Retain(slice.Object("metadata"), "name", "namespace", "labels");
        Retain(slice.Object("metadata", "labels"), "kubernetes.io/service-name");
        foreach (var one in slice.Items("endpoints")) Retain(one, "addresses", "conditions", "hostname", "nodeName");
    });

    // Edits in place, because readers of the stored form rely on the order of its members.
    private static Record Edit(Record record, Action<JsonObject> edit)
    {
        var document = StoredObjects.ToDocument(record);
        edit(document);
        return record with { Value = Encoding.UTF8.GetBytes(document.ToJsonString()) };
    }

    private static void Retain(JsonObject? part, params ReadOnlySpan<string> names)
    {
        for (var index = (part?.Count ?? 0) - 1; index >= 0; index--)
        {
            if (!names.Contains(part!.GetAt(index).Key)) part.RemoveAt(index);
        }
    }
}
