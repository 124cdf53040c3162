using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;

namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// Moves the ownership of fields between managers for one write, following Kubernetes' structured-merge-diff.
/// </summary>
/// <param name="entries">The object's entries, which are updated in place.</param>
/// <param name="writer">The update entry of the manager that writes, without fields.</param>
internal sealed class Ownership(FieldType type, ResetFields reset, List<ManagedEntry> entries, ManagedEntry writer)
{
    private const string BeforeFirstApply = "before-first-apply";

    // The one manager that may take over fields from client-side apply.
    private const string Kubectl = "kubectl";

    private static readonly FieldSet Metadata = FieldSet.OfPath("metadata");

    /// <summary>Gives the writer the fields that an update adds or modifies.</summary>
    public void Update(JsonObject live, JsonObject updated) => Update(writer, live, updated);

    /// <summary>Merges a configuration into a copy of the live object and gives the writer its fields.</summary>
    /// <exception cref="ApiException">409 for conflicts, unless <paramref name="force"/> is set.</exception>
    public JsonObject Apply(JsonObject stored, JsonObject configuration, bool force)
    {
        if (entries.Count == 0) Update(writer with { Manager = BeforeFirstApply }, [], stored);
        var live = (JsonObject)stored.DeepClone();
        (live["metadata"] as JsonObject)?.Remove(ManagedEntry.ListName);
        FieldMerge.AddImplicit(type, live);

        var applier = writer with { IsApply = true };
        var previous = Remove(applier);
        var applied = reset.Filter(FieldPruning.FieldsOf(type, configuration));
        var merged = (JsonObject)FieldMerge.Merge(type, live, configuration)!;
        if (previous is not null)
        {
            var owned = entries.Aggregate(applied, (all, entry) => all.Union(FieldsOf(entry)));
            merged = FieldPruning.Prune(type, merged, FieldsOf(previous), owned);
        }

        var changes = Compare(live, merged, hasImplicit: false);
        if (!force) RequireNoConflicts(changes.Changed, live);
        Release(changes);
        entries.Add(applier with
        {
            Fields = applied.Except(ResetFields.Unowned).Except(Metadata),
            Time = JsonNode.DeepEquals(live, merged) ? previous?.Time ?? "" : writer.Time,
        });
        if (writer.Manager == Kubectl) LastApplied.Refresh(merged, configuration);
        return merged;
    }

    private void Update(ManagedEntry updater, JsonObject live, JsonObject updated)
    {
        var changes = Compare(live, updated, hasImplicit: true);
        var previous = Remove(updater);
        Release(changes);
        var kept = previous?.Fields.Except(changes.Removed) ?? FieldSet.Empty;
        if (!changes.Changed.IsEmpty) entries.Add(updater.With(kept.Union(changes.Changed)));
        else if (previous is not null) entries.Add(previous.With(kept));
        entries.RemoveAll(entry => entry.Fields.IsEmpty);
        UpdaterLimit.Enforce(entries);
    }

    private FieldChanges Compare(JsonObject live, JsonObject updated, bool hasImplicit)
    {
        var (changed, removed) = FieldChanges.Between(type, live, updated, reset.Skipped, hasImplicit);
        return new(reset.Filter(changed).Except(Metadata), reset.Filter(removed));
    }

    private ManagedEntry? Remove(ManagedEntry like)
    {
        var index = entries.FindIndex(entry => entry.Identity == like.Identity);
        if (index < 0) return null;
        var found = entries[index];
        entries.RemoveAt(index);
        return found;
    }

    // Takes the changed and removed fields from all managers.
    private void Release(FieldChanges changes)
    {
        if (entries.Count == 0) return;
        var fields = changes.Changed.Union(changes.Removed);
        for (var i = 0; i < entries.Count; i++)
        {
            entries[i] = entries[i].With(entries[i].Fields.Except(InVersionOf(entries[i], fields)));
        }
    }

    private void RequireNoConflicts(FieldSet changed, JsonObject live)
    {
        if (writer.Manager == Kubectl) changed = changed.Except(AppliedByClient(live));
        var conflicts = entries.Select(entry => entry.With(entry.Fields.Intersect(InVersionOf(entry, changed))))
            .Where(entry => !entry.Fields.IsEmpty).ToList();
        if (conflicts.Count == 0) return;
        throw ApplyConflicts.ToError(writer.Subresource == "scale"
            ? conflicts.Select(entry => entry with { ApiVersion = "autoscaling/v1" })
            : conflicts);
    }

    // The fields that still have the value of the last client-side apply.
    private FieldSet AppliedByClient(JsonObject live)
    {
        if (LastApplied.Of(live) is not { } last || !JsonNode.DeepEquals(last["apiVersion"], live["apiVersion"]))
        {
            return FieldSet.Empty;
        }

        var (changed, removed) = FieldChanges.Between(type, last, live, FieldSet.Empty, hasImplicit: false);
        return FieldPruning.FieldsOf(type, last).Except(changed).Except(removed);
    }

    private FieldSet FieldsOf(ManagedEntry entry) =>
        VersionPaths.Translate(entry.Fields, entry.ApiVersion, writer.ApiVersion);

    private FieldSet InVersionOf(ManagedEntry entry, FieldSet fields) =>
        VersionPaths.Translate(fields, writer.ApiVersion, entry.ApiVersion);
}
