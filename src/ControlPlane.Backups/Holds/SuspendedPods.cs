using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Backups.Holds;

/// <summary>
/// Keeps the pods without a controller that a hold must stop (ADR 263). A pod can neither gain a gate nor lose its
/// node, so each is created again. Meanwhile its manifest is in a ConfigMap, which survives a change of leader.
/// </summary>
internal sealed class SuspendedPods(IResourceClient client, CancellationToken stop)
{
    /// <summary>The scheduling gate and the label of such a pod. The annotation has the node that it had.</summary>
    public const string Mark = RestoredWork.SuspendedLabel;

    public const string RecordPrefix = "controlplane-suspended-pod-";

    public const string StartCommand = "kubectl patch pod NAME -p '{\"spec\":{\"schedulingGates\":null}}'";

    private const string ManifestKey = "pod.json";

    private static readonly string[] OwnMetadata = ["name", "namespace", "labels", "annotations", "ownerReferences"];

    /// <summary>Stores the pod's manifest. Call it before the deletion.</summary>
    public async Task SaveAsync(Pod pod)
    {
        var key = new ResourceKey(ConfigMap.Resource, ClusterHold.Key.Namespace, RecordPrefix + pod.Metadata.Uid);
        if (await client.FindAsync(key, stop) is not null) return;
        if (await client.FindAsync(pod.ToKey(), stop) is not { } stored) return;
        var record = new JsonObject();
        record.Metadata()["name"] = key.Name;
        record.Metadata().ObjectOrNew("labels")[Mark] = "true";
        record.ObjectOrNew("data")[ManifestKey] = ManifestOf(stored.ToDocument()).ToJsonString();
        await client.CreateAsync<ConfigMap>(key.Namespace, record, stop);
    }

    /// <summary>Returns the records of the pods that have not been created again yet.</summary>
    public Task<List<ConfigMap>> ListRecordsAsync() =>
        client.ListAsync<ConfigMap>(new ListQuery(ClusterHold.Key.Namespace, Mark), stop);

    /// <summary>Creates a record's pod, and deletes the record.</summary>
    /// <returns>False while the earlier pod still exists.</returns>
    public async Task<bool> TryRecreateAsync(ConfigMap record)
    {
        var manifest = JsonNode.Parse(record.Data![ManifestKey])!.AsObject();
        var team = manifest.Text("metadata", "namespace");
        var existing = await client.FindAsync<Pod>(team, manifest.Text("metadata", "name"), stop);
        if (RecordPrefix + existing?.Metadata.Uid == record.Metadata.Name) return false;

        // NotFound means that the namespace has been deleted since.
        if (existing is null) await client.CreateAsync<Pod>(team, manifest, stop).OrNullIfNotFound();
        await client.DeleteIfExistsAsync(record, stop);
        return true;
    }

    /// <summary>Returns the pods that wait for a person, as NAMESPACE/NAME.</summary>
    public async Task<List<string>> FindWaitingAsync()
    {
        var pods = await client.ListAsync<Pod>(new ListQuery(null, Mark), stop);
        var waiting = pods.Where(pod => pod.Spec.SchedulingGates.Any(gate => gate.Name == Mark))
            .Select(pod => $"{pod.Metadata.Namespace}/{pod.Metadata.Name}");
        var saved = (await ListRecordsAsync()).Select(record => JsonNode.Parse(record.Data![ManifestKey]))
            .Select(pod => $"{pod.Text("metadata", "namespace")}/{pod.Text("metadata", "name")}");
        return [.. waiting.Union(saved)];
    }

    private static JsonObject ManifestOf(JsonObject pod)
    {
        var metadata = pod.Metadata();
        foreach (var field in metadata.Select(one => one.Key).Except(OwnMetadata).ToList()) metadata.Remove(field);
        metadata.ObjectOrNew("labels")[Mark] = "true";
        if (pod.TextOrNull("spec", "nodeName") is { } node) metadata.ObjectOrNew("annotations")[Mark] = node;
        pod.Remove("status");

        var spec = pod.ObjectOrNew("spec");
        spec.Remove("nodeName");
        spec.Remove("ephemeralContainers");
        var gates = pod.Items("spec", "schedulingGates").Select(gate => gate.Text("name")).Union([Mark]).ToList();
        spec["schedulingGates"] = new JsonArray([.. gates.Select(name => new JsonObject { ["name"] = name })]);
        return pod;
    }
}
