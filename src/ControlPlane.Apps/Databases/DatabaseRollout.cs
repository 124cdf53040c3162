using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Versions;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Changes a database's pod template under the app's lock, and reverts one that does not start.</summary>
internal sealed class DatabaseRollout(ReleaseContext context, ReleaseLock held)
{
    /// <param name="change">Gets the stored StatefulSet, or null.</param>
    /// <param name="setName">A member's StatefulSet, or null for that of a single instance.</param>
    public async Task RunAsync(
        DatabaseEngine engine, Func<JsonObject?, JsonObject> change, CancellationToken stop, string? setName = null)
    {
        var store = context.Store;
        var key = store.KeyOf(StatefulSet.Resource, setName ?? AppDatabase.NameOf(store.Name, engine));
        JsonObject? before = null;
        var written = (await store.WriteAsync(key, WithUndo, stop)).ToDocument();
        var hasChanged = Differs(written);
        if (hasChanged) Announce(engine, before, written);
        if (DatabaseTemplate.IsOutdated(written))
        {
            context.Error.WriteLine($"warning: {engine.Name} has the scripts of an earlier release; at a quiet time, "
                + $"run `controlplane app db restart {engine.Name}`");
        }

        try
        {
            await new DatabaseFollower(context, engine, held.KeepAsync, setName).WaitAsync(stop);
        }
        catch (Exception failure) when (failure is UserException or ApiException && hasChanged && before is not null)
        {
            // The running release needs its database, also if the new image or memory limit does not work.
            await FinishAsync(before.Object("spec", "template"));
            context.Error.WriteLine($"{engine.Name}: returned to its previous settings");
            throw;
        }

        if (PendingRecord.Read(written) is not null) await FinishAsync(template: null);
        if (hasChanged) context.Out.WriteLine($"{engine.Name}: ready");

        bool Differs(JsonObject set) => !JsonNode.DeepEquals(before.At("spec", "template"), set.At("spec", "template"));

        // The change and its record are one write, so the cluster can revert it for a client that is killed.
        JsonObject WithUndo(JsonObject? stored)
        {
            before = stored?.DeepClone().AsObject();
            var wanted = change(stored);
            if (before is null || !Differs(wanted)) return wanted;
            if (DatabaseFollower.ReplicaProblemOf(wanted) is { } problem)
            {
                throw new UserException($"{engine.Name} failed: {problem}");
            }

            return held.WithPending(wanted, "", new RevertTemplate(before.Text("status", "updateRevision")));
        }

        Task FinishAsync(JsonObject? template) => store.WriteAsync(key, set =>
        {
            if (set is null) throw ApiErrors.NotFound(key.Resource, key.Name);
            set.Object("metadata", "annotations")?.Remove(PendingRecord.Annotation);
            if (template is not null) set["spec"]!["template"] = template.DeepClone();
            return set;
        }, stop);
    }

    private void Announce(DatabaseEngine engine, JsonObject? before, JsonObject after)
    {
        var verb = before is null ? "creating" : "restarting";
        var getsScripts = before is not null && DatabaseTemplate.IsOutdated(before);
        var note = getsScripts ? ", with this release's command, probe and hooks" : "";
        context.Out.WriteLine($"{engine.Name}: {verb} statefulset/{after.Text("metadata", "name")}{note}");
    }
}
