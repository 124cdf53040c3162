using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Patches;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>Carries out the records that were written under one lock.</summary>
internal sealed class ReleaseResolver(IResourceClient client, ResourceObject lease)
{
    private static readonly ResourceDescriptor[] KindsWithPendingRecords =
        [IngressView.Resource, Service.Resource, Deployment.Resource, Secret.Resource];

    /// <summary>Takes over a lock, resolves its release, and unlocks. Fails if the holder has renewed it.</summary>
    public static async Task RecoverAsync(IResourceClient client, ResourceObject lease, CancellationToken stop)
    {
        var document = lease.ToDocument();
        document.ObjectOrNew("spec")["leaseTransitions"] = (document.Number("spec", "leaseTransitions") ?? 0) + 1;
        var held = await client.UpdateAsync(lease.Key, null, JsonBytes.Of(document), WriteQuery.Default, stop);
        await new ReleaseResolver(client, held).ResolveAsync(stop);
        await client.DeleteAsync(held.Key, new(Uid: held.Uid, ResourceVersion: held.ResourceVersion), stop);
    }

    /// <summary>Finishes the lock's release if it is committed, and otherwise reverts it. Idempotent.</summary>
    private async Task ResolveAsync(CancellationToken stop)
    {
        var app = lease.ToDocument().Text("metadata", "labels", AppLabels.App);
        var query = new ListQuery(lease.Namespace, $"{AppLabels.App}={app}");
        var releases = await client.ListAsync(ConfigMap.Resource, query, stop);
        var committed = releases.Items.Select(release => release.Name).ToHashSet();
        await UndoAsync(query, committed, stop);
        await ApplyPendingAsync(query, committed, stop);
        await RevertDatabasesAsync(query, stop);
        await ResolveSchedulesAsync(query, committed, stop);
    }

    private async Task RevertDatabasesAsync(ListQuery query, CancellationToken stop)
    {
        var sets = await client.ListAsync(StatefulSet.Resource, query, stop);
        foreach (var (set, record) in RecordsIn(sets.Items))
        {
            var patch = new JsonArray(Remove(PathOf(PendingRecord.Annotation)));
            var revision = record.Action is RevertTemplate { Revision: [_, ..] name }
                ? await client.FindAsync(new ResourceKey(ControllerRevision.Resource, set.Namespace, name), stop)
                : null;
            if (revision?.As<ControllerRevision>().Metadata.ControllerRef?.Uid == set.Uid
                && revision.ToDocument().Object("data", "spec", "template")?.DeepClone() is JsonObject template)
            {
                template.Remove("$patch");
                patch.Add(Set("/spec/template", template));
            }

            await PatchAsync(set, patch, stop);
        }
    }

    private async Task ResolveSchedulesAsync(ListQuery query, HashSet<string> committed, CancellationToken stop)
    {
        var pending = RecordsIn((await client.ListAsync(CronJob.Resource, query, stop)).Items);
        var sources = pending.Where(one => one.Record.Action == PendingAction.ScheduleSource)
            .ToDictionary(one => one.Stored.Name, one => one.Stored);
        foreach (var (job, record) in pending.Where(one => !sources.ContainsKey(one.Stored.Name)))
        {
            var isCommitted = committed.Contains(record.Release);
            var patch = new JsonArray(Remove(PathOf(PendingRecord.Annotation)));
            if (record.Action == PendingAction.NewSchedule) patch.Add(Set("/spec/suspend", false));
            if (isCommitted && record.Action is CopySchedule copy && sources.TryGetValue(copy.Source, out var source))
            {
                var spec = source.ToDocument()["spec"]!.DeepClone();
                spec["suspend"] = job.ToDocument().Flag("spec", "suspend") == true;
                patch.Add(Set("/spec", spec));
            }

            var isDeleted = record.Action == (isCommitted ? PendingAction.Obsolete : PendingAction.NewSchedule);
            if (isDeleted) await DeleteAsync(job, stop);
            else await PatchAsync(job, patch, stop);
        }

        foreach (var source in sources.Values) await DeleteAsync(source, stop);
    }

    private List<(ResourceObject Stored, PendingRecord Record)> RecordsIn(IEnumerable<ResourceObject> items)
    {
        var pending = new List<(ResourceObject Stored, PendingRecord Record)>();
        foreach (var stored in items)
        {
            var record = PendingRecord.Read(stored.ToDocument());
            if (record is not null && record.LockUid == lease.Uid) pending.Add((stored, record));
        }

        return pending;
    }

    private async Task UndoAsync(ListQuery query, HashSet<string> committed, CancellationToken stop)
    {
        var history = (await client.ListAsync(ReplicaSet.Resource, query, stop)).Items;
        var lockedAt = lease.As<Lease>().Metadata.CreationTimestamp;
        foreach (var stored in (await client.ListAsync(Deployment.Resource, query, stop)).Items)
        {
            var undo = UndoRecord.Read(stored.ToDocument());
            if (undo is null || undo.LockUid != lease.Uid || committed.Contains(undo.Release)) continue;
            var deployment = stored.As<Deployment>();
            if (undo.IsNew && deployment.Metadata.CreationTimestamp >= lockedAt) await DeleteAsync(stored, stop);
            else await PatchAsync(stored, RevertingPatch(deployment, undo, history), stop);
        }
    }

    private static JsonArray RevertingPatch(Deployment deployment, UndoRecord undo, IEnumerable<ResourceObject> history)
    {
        // The template comes from the Deployment's history, so it has passed admission before.
        var template = history.Where(set => set.As<ReplicaSet>().Metadata.ControllerRef?.Uid == deployment.Metadata.Uid)
            .Select(set => set.ToDocument())
            .FirstOrDefault(set => set.Text("metadata", "annotations", Revisions.Revision) == undo.Revision)
            .Object("spec", "template")?.DeepClone();
        template.Object("metadata", "labels")?.Remove("pod-template-hash");
        var patch = new JsonArray(Remove(PathOf(UndoRecord.Annotation)));
        if (template is not null) patch.Add(Set("/spec/template", template));
        if (undo.Replicas is { } replicas) patch.Add(Set("/spec/replicas", replicas));
        if (long.TryParse(undo.Revision, out var good) && Revisions.Of(deployment) > good)
        {
            patch.Add(Set(PathOf(Revisions.Discarded), Revisions.Format(good + 1)));
        }

        return patch;
    }

    private async Task ApplyPendingAsync(ListQuery query, HashSet<string> committed, CancellationToken stop)
    {
        var lists = await Task.WhenAll(KindsWithPendingRecords.Select(kind => client.ListAsync(kind, query, stop)));
        var pending = RecordsIn(lists.SelectMany(list => list.Items));

        // The source goes last: it keeps its record until the target has been written.
        ResourceObject? source = pending.FindLast(one => one.Record.Action == PendingAction.ConfigSource).Stored;
        foreach (var (stored, record) in pending.OrderBy(one => one.Record.Action == PendingAction.ConfigSource))
        {
            var isCommitted = committed.Contains(record.Release);
            var isDeleted = record.Action == (isCommitted ? PendingAction.Obsolete : PendingAction.Created);
            if (isDeleted) await DeleteAsync(stored, stop);
            else await PatchAsync(stored, PendingPatch(stored, record.Action, isCommitted, source), stop);
        }
    }

    private static JsonArray PendingPatch(
        ResourceObject stored, PendingAction action, bool isCommitted, ResourceObject? configSource)
    {
        var patch = new JsonArray(Remove(PathOf(PendingRecord.Annotation)));
        if (action is SelectRules selection && selection.RulesOf(stored.ToDocument(), isCommitted) is { } rules)
        {
            patch.Add(Set("/spec/rules", rules));
        }
        else if (isCommitted && action == PendingAction.ConfigTarget && configSource is not null)
        {
            var data = configSource.ToDocument().Object("data") ?? [];
            patch.Add(Set("/data", data.DeepClone()));
        }

        return patch;
    }

    private async Task DeleteAsync(ResourceObject stored, CancellationToken stop) =>
        await client.DeleteAsync(stored.Key, new(DeletePropagation.Background, Uid: stored.Uid), stop);

    private async Task PatchAsync(ResourceObject stored, JsonArray patch, CancellationToken stop) =>
        await client.PatchAsync(stored.Key, null, PatchKind.Json, JsonBytes.Of(patch), WriteQuery.Default, stop);

    private static string PathOf(string annotation) => $"/metadata/annotations/{annotation.Replace("/", "~1")}";

    private static JsonNode Set(string path, JsonNode value) =>
        new JsonObject { ["op"] = "add", ["path"] = path, ["value"] = value };

    private static JsonNode Remove(string path) => new JsonObject { ["op"] = "remove", ["path"] = path };
}
