using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Deployments;

namespace ControlPlane.Apps.Locking;

/// <summary>
/// The changes that depend on whether a release commits. Each is recorded on the object that it changes, which proves
/// that the client may write that object (ADR 137).
/// </summary>
internal static class PendingChanges
{
    /// <summary>Deletes the object if the release commits.</summary>
    public const string Obsolete = "obsolete";

    /// <summary>Deletes the object unless the release commits.</summary>
    public const string Created = "created";

    /// <summary>If the release commits, copies the data of one Secret to the other.</summary>
    public const string ConfigSource = "config-source", ConfigTarget = "config-target";

    internal const string Annotation = Revisions.ReleasePending;

    /// <summary>Gives an Ingress both its own and the wanted rules, so that either outcome only removes some.</summary>
    /// <returns>The change to record.</returns>
    public static string MergeRules(JsonObject ingress, JsonObject wanted)
    {
        var old = ingress.Items("spec", "rules").ToList();
        var all = wanted.Items("spec", "rules").ToList();
        var committed = string.Join(' ', Enumerable.Range(0, all.Count));
        int IndexOf(JsonObject rule) => all.FindIndex(other => JsonNode.DeepEquals(rule, other));
        all.AddRange(old.FindAll(rule => IndexOf(rule) < 0));
        ingress.ObjectOrNew("spec")["rules"] = new JsonArray([.. all.Select(rule => rule.DeepClone())]);
        return $"rules,{all.Count},{committed},{string.Join(' ', old.Select(IndexOf))}";
    }

    /// <summary>Applies and removes the records of one lock. Can be repeated after a failure.</summary>
    /// <param name="releases">The names of the committed releases.</param>
    internal static async Task ResolveAsync(IResourceClient client, IEnumerable<ResourceObject> objects, string holder,
        HashSet<string> releases, CancellationToken stop)
    {
        // The source keeps its record until the target has been written.
        var pending = objects.Select(one => (Stored: one, Record: RecordOf(one)))
            .Where(one => one.Record is [var uid, _, _, ..] && uid == holder)
            .OrderBy(one => one.Record[2] == ConfigSource).ToList();
        foreach (var (stored, record) in pending)
        {
            var isCommitted = releases.Contains(record[1]);
            if (record[2] == (isCommitted ? Obsolete : Created))
            {
                await client.DeleteAsync(stored.Key, new(DeletePropagation.Background, Uid: stored.Uid), stop);
                continue;
            }

            var patch = new JsonArray(Remove(PathOf(Annotation)));
            var rules = stored.ToDocument().Items("spec", "rules").ToList();
            if (record is [_, _, "rules", var count, var committed, var reverted] && count == $"{rules.Count}")
            {
                var kept = (isCommitted ? committed : reverted).Split(' ').Distinct()
                    .Select(text => int.TryParse(text, out var index) ? rules.ElementAtOrDefault(index) : null);
                patch.Add(Set("/spec/rules", new JsonArray([.. kept.OfType<JsonObject>().Select(r => r.DeepClone())])));
            }
            else if (isCommitted && record[2] == ConfigTarget && pending[^1] is (var source, [_, _, ConfigSource]))
            {
                patch.Add(Set("/data", (source.ToDocument().Object("data") ?? []).DeepClone()));
            }

            await client.PatchAsync(stored.Key, null, PatchKind.Json, JsonBytes.Of(patch), WriteQuery.Default, stop);
        }

        static string[] RecordOf(ResourceObject stored) =>
            stored.ToDocument().Text("metadata", "annotations", Annotation).Split(',');
    }

    internal static string PathOf(string annotation) => $"/metadata/annotations/{annotation.Replace("/", "~1")}";

    internal static JsonNode Set(string path, JsonNode value) =>
        new JsonObject { ["op"] = "add", ["path"] = path, ["value"] = value };

    internal static JsonNode Remove(string path) => new JsonObject { ["op"] = "remove", ["path"] = path };
}
