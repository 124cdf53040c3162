using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Apps.Locking;

/// <summary>
/// The ConfigMap <c>APP.deploys</c>, with the app's failed deploys and its running one. It exists only while it has a
/// record. A rejected write is ignored, because the journal must never decide the outcome of a release.
/// </summary>
internal sealed class DeployJournal(IResourceClient client, string @namespace, string app)
{
    private const int RecordsMax = 20;
    private const int RetriesMax = 5;

    public static string NameOf(string app) => $"{app}.deploys";

    /// <summary>Returns the deploys that have ended, oldest first.</summary>
    public static List<FailedDeploy> FailuresIn(ResourceObject? stored) =>
        [.. RecordsIn(stored).Values.Where(one => one.PendingRelease is null).OrderBy(one => one.Time)];

    /// <param name="id">The UID of the release's lock, or a random one.</param>
    public Task WriteAsync(string id, FailedDeploy record, CancellationToken stop) => EditAsync(records =>
    {
        records[id] = record;
        return true;
    }, stop);

    /// <summary>
    /// Drops a lock's pending record if its release is committed, and otherwise makes it final. The controller thus
    /// changes only a ConfigMap that the client could write.
    /// </summary>
    public Task ResolveAsync(string lockUid, HashSet<string> committed, CancellationToken stop) => EditAsync(records =>
    {
        if (records.GetValueOrDefault(lockUid) is not { PendingRelease: { } release } record) return false;
        if (committed.Contains(release)) records.Remove(lockUid);
        else records[lockUid] = record with { PendingRelease = null };
        return true;
    }, stop);

    private static Dictionary<string, FailedDeploy> RecordsIn(ResourceObject? stored)
    {
        var records = new Dictionary<string, FailedDeploy>();
        foreach (var (id, text) in stored?.ToDocument().Object("data") ?? [])
        {
            if (FailedDeploy.Parse(text.Text()) is { } record) records[id] = record;
        }

        return records;
    }

    private async Task EditAsync(Func<Dictionary<string, FailedDeploy>, bool> tryEdit, CancellationToken stop)
    {
        var key = new ResourceKey(ConfigMap.Resource, @namespace, NameOf(app));
        try
        {
            await client.RetryOnConflictAsync(key, WriteOnceAsync, stop, RetriesMax);
        }
        catch (ApiException)
        {
            // A quota, or a role that may only create ConfigMaps.
        }

        async Task<bool> WriteOnceAsync(ResourceObject? stored)
        {
            var document = stored?.ToDocument() ?? NewDocument();
            var records = RecordsIn(stored);
            if (document.Text("metadata", "labels", AppLabels.App) != app || !tryEdit(records)) return false;

            var data = new JsonObject();
            foreach (var (id, record) in records.OrderBy(pair => pair.Value.Time).TakeLast(RecordsMax))
            {
                data[id] = record.ToJson().ToJsonString();
            }

            document["data"] = data;
            var body = JsonBytes.Of(document);
            if (stored is null) await client.CreateAsync(key.Resource, @namespace, body, WriteQuery.Default, stop);
            else if (data.Count > 0) await client.UpdateAsync(key, null, body, WriteQuery.Default, stop);
            else await client.DeleteAsync(key, new(ResourceVersion: stored.ResourceVersion), stop);
            return true;
        }
    }

    private JsonObject NewDocument() => new()
    {
        ["apiVersion"] = "v1",
        ["kind"] = "ConfigMap",
        ["metadata"] = new JsonObject { ["name"] = NameOf(app), ["labels"] = new JsonObject { [AppLabels.App] = app } },
    };
}
