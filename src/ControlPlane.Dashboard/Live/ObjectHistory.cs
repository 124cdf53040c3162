using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Selectors;
using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Dashboard.Live;

/// <summary>Reads earlier versions of an object from the store's history.</summary>
internal sealed class ObjectHistory(DashboardSources sources, RevisionTimes revisions, TimeProvider time)
{
    public const int ChangesMax = 10;

    // A large rollout can update its status hundreds of times between two spec changes.
    private const int VersionsMax = 500;

    private static readonly string[] AnnotationsOfControllers =
        ["deployment.kubernetes.io/revision", CronClock.NextRunsAnnotation];

    /// <returns>Null if the object did not exist at that revision or the revision has been compacted.</returns>
    public async Task<ResourceObject?> ReadAsync(ResourceKey key, long revision, CancellationToken cancellationToken)
    {
        if (revision < Math.Max(1, sources.Revisions().Oldest)) return null;
        var query = new ListQuery(key.Namespace, null, FieldSelector.ForName(key.Name)) { AtRevision = revision };
        return (await sources.Client.ListAsync(key.Resource, query, cancellationToken)).Items.SingleOrDefault();
    }

    /// <summary>Returns the changes between a revision and this version of the object, newest first.</summary>
    public async Task<List<PastChange>> ChangesAsync(
        ResourceObject item, long afterRevision, CancellationToken cancellationToken)
    {
        var changes = new List<PastChange>();
        for (var read = 0; read < VersionsMax && changes.Count < ChangesMax; read++)
        {
            var revision = item.ResourceVersion;
            if (revision <= afterRevision) break;
            if (await ReadAsync(item.Key, revision - 1, cancellationToken) is not { } before) break;
            if (!JsonNode.DeepEquals(Wanted(before.ToDocument()), Wanted(item.ToDocument())))
            {
                var lines = LineDiff.Between(
                    sources.ToYaml(Wanted(DisplayDocument.Of(before))), sources.ToYaml(
                        Wanted(DisplayDocument.Of(item))));
                changes.Add(new(revision, revisions.TimeOf(revision) ?? time.GetUtcNow(),
                    sources.Server.WriterOf(revision), lines.Length > 0 ? lines : "Only hidden values changed."));
            }

            item = before;
        }

        return changes;
    }

    /// <summary>Returns the edit that reverts the change at a revision.</summary>
    /// <exception cref="ApiException">The object has no such change in the retained history.</exception>
    public async Task<(JsonObject Before, JsonObject After)> UndoAsync(
        ResourceObject item, long revision, CancellationToken cancellationToken)
    {
        if (revision <= item.ResourceVersion && await ReadAsync(item.Key, revision, cancellationToken) is { } after
            && await ReadAsync(item.Key, revision - 1, cancellationToken) is { } before && before.Uid == item.Uid)
        {
            return (Wanted(after.ToDocument()), Wanted(before.ToDocument()));
        }

        throw ApiErrors.NotNow($"the history of {item.Key} does not reach revision {revision}; edit the YAML instead");
    }

    /// <summary>Removes what the server and the controllers write.</summary>
    public static JsonObject Wanted(JsonObject document)
    {
        document.Remove("status");

        // The scheduler's binding is not a change that can be reverted.
        if (document.Text("kind") == "Pod") document.Object("spec")?.Remove("nodeName");
        var metadata = document.Metadata();
        metadata.Remove("resourceVersion");
        metadata.Remove("generation");
        metadata.Remove("managedFields");

        foreach (var name in AnnotationsOfControllers) metadata.ObjectOrNew("annotations").Remove(name);
        return document;
    }
}
