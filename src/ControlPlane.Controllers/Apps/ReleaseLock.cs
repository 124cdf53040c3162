using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;

namespace ControlPlane.Controllers.Apps;

/// <summary>
/// The Lease that a client holds while it releases an app, and the undo records that it leaves on Deployments (ADR
/// 137). Not thread-safe.
/// </summary>
public sealed class ReleaseLock(IResourceClient client, ResourceObject lease)
{
    public const string AppLabel = "controlplane.dev/app", Label = "controlplane.dev/release-lock";

    private const string UndoAnnotation = "controlplane.dev/release-undo";
    private const string RevisionAnnotation = "deployment.kubernetes.io/revision";

    /// <summary>A lock that is seen unchanged for this long is abandoned. Clocks are never compared.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(30);

    private ResourceObject _lease = lease;

    /// <summary>Renews the lock, or takes it over. Fails with 409 or 404 if another holder has done so.</summary>
    public async Task RenewAsync(CancellationToken stop)
    {
        var document = _lease.ToDocument();
        document.ObjectOrNew("spec")["leaseTransitions"] = (document.Number("spec", "leaseTransitions") ?? 0) + 1;
        _lease = await client.UpdateAsync(_lease.Key, null, JsonBytes.Of(document), WriteQuery.Default, stop);
    }

    public Task UnlockAsync(CancellationToken stop) =>
        client.DeleteAsync(_lease.Key, new(Uid: _lease.Uid, ResourceVersion: _lease.ResourceVersion), stop);

    /// <summary>Adds an undo record to a Deployment, so that it is stored atomically with the change.</summary>
    /// <param name="before">Null if the Deployment is new.</param>
    /// <param name="release">The name of the ConfigMap whose creation commits the change.</param>
    public JsonObject WithUndo(JsonObject changed, JsonNode? before, string release)
    {
        var revision = before is null ? "new" : before.Text("metadata", "annotations", RevisionAnnotation);
        var replicas = before.Number("spec", "replicas");
        changed.Metadata().ObjectOrNew("annotations")[UndoAnnotation] =
            $"{_lease.Uid},{release},{revision},{(replicas == changed.Number("spec", "replicas") ? null : replicas)}";
        return changed;
    }

    /// <summary>Takes over an abandoned lock, reverts its release unless that is committed, and unlocks.</summary>
    public async Task RecoverAsync(CancellationToken stop)
    {
        await RenewAsync(stop);
        await RevertAsync(stop);
        await UnlockAsync(stop);
    }

    /// <summary>Reverts the uncommitted changes that were made under this lock. Idempotent.</summary>
    public async Task RevertAsync(CancellationToken stop)
    {
        var query = new ListQuery(
            _lease.Namespace, $"{AppLabel}={_lease.ToDocument().Text("metadata", "labels", AppLabel)}");
        var releases = (await client.ListAsync(ConfigMap.Resource, query, stop)).Items;
        var history = (await client.ListAsync(ReplicaSet.Resource, query, stop)).Items;
        foreach (var deployment in (await client.ListAsync(Deployment.Resource, query, stop)).Items)
        {
            var undo = deployment.ToDocument().Text("metadata", "annotations", UndoAnnotation).Split(',');
            if (undo is not [var holder, var release, var revision, var replicas] || holder != _lease.Uid) continue;
            if (releases.Any(committed => committed.Name == release)) continue;
            if (revision == "new" && deployment.As<Deployment>().Metadata.CreationTimestamp
                >= _lease.As<Lease>().Metadata.CreationTimestamp)
            {
                await client.DeleteAsync(deployment.Key, new(DeletePropagation.Background, Uid: deployment.Uid), stop);
                continue;
            }

            // The template comes from the Deployment's history, so it has passed admission before.
            var template = history.Where(set => set.As<ReplicaSet>().Metadata.ControllerRef?.Uid == deployment.Uid)
                .Select(set => set.ToDocument())
                .FirstOrDefault(set => set.Text("metadata", "annotations", RevisionAnnotation) == revision)
                .Object("spec", "template")?.DeepClone();
            template.Object("metadata", "labels")?.Remove("pod-template-hash");
            var patch = new JsonArray(Replace($"/metadata/annotations/{UndoAnnotation.Replace("/", "~1")}", ""));
            if (template is not null) patch.Add(Replace("/spec/template", template));
            if (int.TryParse(replicas, out var count)) patch.Add(Replace("/spec/replicas", count));
            await client.PatchAsync(
                deployment.Key, null, PatchKind.Json, JsonBytes.Of(patch), WriteQuery.Default, stop);
        }

        static JsonNode Replace(string path, JsonNode value) =>
            new JsonObject { ["op"] = "replace", ["path"] = path, ["value"] = value };
    }
}
