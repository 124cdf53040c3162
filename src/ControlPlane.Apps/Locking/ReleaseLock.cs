using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Deployments;
using static ControlPlane.Apps.Locking.PendingChanges;

namespace ControlPlane.Apps.Locking;

/// <summary>
/// The Lease that a client holds while it releases an app, and the records that it leaves on the app's objects (ADR
/// 137). Not thread-safe.
/// </summary>
internal sealed class ReleaseLock(IResourceClient client, ResourceObject lease)
{
    public const string AppLabel = AppLabels.App, Label = "controlplane.dev/release-lock";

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
        var revision = before is null ? "new" : before.Text("metadata", "annotations", Revisions.Revision);
        var replicas = before.Number("spec", "replicas");
        changed.Metadata().ObjectOrNew("annotations")[Revisions.ReleaseUndo] =
            $"{_lease.Uid},{release},{revision},{(replicas == changed.Number("spec", "replicas") ? null : replicas)}";
        return changed;
    }

    /// <summary>Records one of the <see cref="PendingChanges"/> on the object that it changes.</summary>
    public JsonObject WithPending(JsonObject document, string release, string change)
    {
        document.Metadata().ObjectOrNew("annotations")[Annotation] = $"{_lease.Uid},{release},{change}";
        return document;
    }

    /// <summary>Takes over an abandoned lock, finishes or reverts its release, and unlocks.</summary>
    public async Task RecoverAsync(CancellationToken stop)
    {
        await RenewAsync(stop);
        await ResolveAsync(stop);
        await UnlockAsync(stop);
    }

    /// <summary>Finishes this lock's release if it is committed, and otherwise reverts it. Idempotent.</summary>
    public async Task ResolveAsync(CancellationToken stop)
    {
        var app = _lease.ToDocument().Text("metadata", "labels", AppLabel);
        var query = new ListQuery(_lease.Namespace, $"{AppLabel}={app}");
        var releases = (await client.ListAsync(ConfigMap.Resource, query, stop)).Items.Select(one => one.Name)
            .ToHashSet();
        await UndoAsync(query, releases, stop);
        ResourceDescriptor[] kinds = [IngressView.Resource, Service.Resource, Deployment.Resource, Secret.Resource];
        var lists = await Task.WhenAll(kinds.Select(kind => client.ListAsync(kind, query, stop)));
        await PendingChanges.ResolveAsync(client, lists.SelectMany(list => list.Items), _lease.Uid, releases, stop);
    }

    private async Task UndoAsync(ListQuery query, HashSet<string> releases, CancellationToken stop)
    {
        var history = (await client.ListAsync(ReplicaSet.Resource, query, stop)).Items;
        foreach (var deployment in (await client.ListAsync(Deployment.Resource, query, stop)).Items)
        {
            var undo = deployment.ToDocument().Text("metadata", "annotations", Revisions.ReleaseUndo).Split(',');
            if (undo is not [var holder, var release, var revision, var replicas] || holder != _lease.Uid) continue;
            if (releases.Contains(release)) continue;
            if (revision == "new" && deployment.As<Deployment>().Metadata.CreationTimestamp
                >= _lease.As<Lease>().Metadata.CreationTimestamp)
            {
                await client.DeleteAsync(deployment.Key, new(DeletePropagation.Background, Uid: deployment.Uid), stop);
                continue;
            }

            // The template comes from the Deployment's history, so it has passed admission before.
            var template = history.Where(set => set.As<ReplicaSet>().Metadata.ControllerRef?.Uid == deployment.Uid)
                .Select(set => set.ToDocument())
                .FirstOrDefault(set => set.Text("metadata", "annotations", Revisions.Revision) == revision)
                .Object("spec", "template")?.DeepClone();
            template.Object("metadata", "labels")?.Remove("pod-template-hash");
            var patch = new JsonArray(Remove(PathOf(Revisions.ReleaseUndo)));
            if (template is not null) patch.Add(Set("/spec/template", template));
            if (int.TryParse(replicas, out var count)) patch.Add(Set("/spec/replicas", count));
            if (long.TryParse(revision, out var good) && Revisions.Of(deployment.As<Deployment>()) > good)
            {
                patch.Add(Set(PathOf(Revisions.Discarded), Revisions.Format(good + 1)));
            }

            await client.PatchAsync(
                deployment.Key, null, PatchKind.Json, JsonBytes.Of(patch), WriteQuery.Default, stop);
        }
    }
}
