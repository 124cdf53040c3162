using System.Text.Json.Nodes;

namespace ControlPlane.Api.FieldManagement;

/// <summary>Moves the fields of client-side apply to a server-side applier, as kubectl does.</summary>
internal static class ClientSideUpgrade
{
    private static readonly FieldSet Annotation = FieldSet.OfPath("metadata", "annotations", LastApplied.Annotation);

    /// <summary>Returns the new entries, or null if there is nothing to move.</summary>
    public static JsonNode? EntriesOf(JsonObject document, string manager)
    {
        var entries = ManagedEntry.Read(document);
        var applier = entries.Find(entry => entry.Identity == (manager, true, "", ""));
        var updaters = entries.FindAll(entry => entry is { IsApply: false, Subresource: "" }
            && entry.ApiVersion == applier?.ApiVersion && !Annotation.Intersect(entry.Fields).IsEmpty);
        if (applier is null || updaters.Count == 0) return null;
        entries.RemoveAll(entry => entry == applier || updaters.Contains(entry));
        entries.Add(applier.With(updaters.Aggregate(applier.Fields, (all, entry) => all.Union(entry.Fields))));
        // The server keeps the annotation current for kubectl. It needs an owner, or the next apply would remove it.
        if (manager == "kubectl") entries.Add(applier with { Manager = "kubectl-last-applied", Fields = Annotation });
        var holder = new JsonObject();
        ManagedEntry.Write(holder, entries);
        return holder["metadata"]![ManagedEntry.ListName]!.DeepClone();
    }
}
