using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.FieldManagement;

/// <summary>Implements server-side apply, and maintains <c>metadata.managedFields</c> for one write.</summary>
/// <param name="subresource">Null for the main resource.</param>
/// <param name="name">The name of the field manager that writes.</param>
/// <param name="now">The time to record in its entry.</param>
public sealed class FieldManager(ResourceDescriptor resource, string? subresource, string name, DateTimeOffset now)
{
    /// <summary>The maximum length of a manager's name, in UTF-8 bytes.</summary>
    public const int NameSizeBytesMax = 128;

    private static readonly GroupVersionKind ScaleKind = new("autoscaling", "v1", "Scale");
    private static readonly FieldSet ScaleReplicas = FieldSet.OfPath("spec", "replicas");

    /// <summary>Returns whether a manager's name is short enough and printable.</summary>
    public static bool IsValidName(string name) =>
        Encoding.UTF8.GetByteCount(name) <= NameSizeBytesMax && !name.Any(char.IsControl);

    /// <summary>
    /// Returns whether two documents are equal apart from the times in <c>managedFields</c>. A write that changes only
    /// those is a no-op.
    /// </summary>
    public static bool AreEquivalent(JsonObject a, JsonObject b)
    {
        // Compare the status first, since that is what most writes change, and the large managedFields last.
        if (!JsonNode.DeepEquals(a["status"], b["status"]) || !AreEqualExcept(a, b, "metadata")
            || !AreEqualExcept(a.Metadata(), b.Metadata(), ManagedEntry.ListName))
        {
            return false;
        }

        var first = Timeless(a);
        var second = Timeless(b);
        return first.Count == second.Count && first.Zip(second).All(pair =>
            pair.First.With(pair.Second.Fields) == pair.Second
            && JsonNode.DeepEquals(pair.First.Fields.ToJson(), pair.Second.Fields.ToJson()));

        static List<ManagedEntry> Timeless(JsonObject document)
        {
            var entries = ManagedEntry.Read(document).ConvertAll(entry => entry with { Time = "" });
            entries.Sort(ManagedEntry.Compare);
            return entries;
        }
    }

    /// <summary>
    /// Sets the entries of a document that is created, replaced or patched. On the main resource, entries in the
    /// document replace the stored ones, and <c>[{}]</c> clears them. An existing object without entries gets none.
    /// </summary>
    /// <param name="live">The stored object, or null on create.</param>
    /// <param name="updated">The cleaned and defaulted document.</param>
    /// <param name="warnings">Receives a warning if the document's entries are malformed.</param>
    public void Update(JsonObject? live, JsonObject updated, ICollection<string> warnings)
    {
        var entries = (subresource is null ? SentEntries(updated, warnings) : null) ?? ManagedEntry.Read(live);
        if (live is null || entries.Count > 0) OwnershipOf(entries).Update(live ?? [], updated);
        ManagedEntry.Write(updated, entries);
    }

    /// <summary>Returns the result of an apply, with its entries. It still needs cleaning and defaulting.</summary>
    /// <param name="live">The stored object, or null to create one. It is not modified.</param>
    /// <param name="configuration">All fields that the manager wants to own. It is not modified.</param>
    /// <param name="force">Whether to take conflicting fields from other managers.</param>
    /// <exception cref="ApiException">400 for a malformed configuration; 409 for conflicts.</exception>
    public JsonObject Apply(JsonObject? live, JsonObject configuration, bool force)
    {
        ConfigurationCheck.Require(FieldTypes.Of(resource), configuration, resource.Kind);
        var entries = ManagedEntry.Read(live);
        var mayHaveStaleFields = live is not null && subresource is null && DerivedFields.AppliesTo(resource);
        var ownedBefore = mayHaveStaleFields ? FieldsOf(entries) : null;
        var merged = OwnershipOf(entries).Apply(live ?? [], configuration, force);
        if (ownedBefore is not null) OwnedFields.RemoveStale(resource, live!, ownedBefore, merged, FieldsOf(entries));
        ManagedEntry.Write(merged, entries);
        return merged;
    }

    /// <summary>Records a write of the scale subresource in the entries of the scaled object.</summary>
    /// <param name="parent">A copy of the stored object. Only its entries are modified.</param>
    /// <param name="replicas">The path of the replica count in the object.</param>
    /// <param name="live">The object's current Scale.</param>
    /// <param name="sent">The new Scale or, for an apply, the configuration.</param>
    /// <param name="force">Null for an update. For an apply, whether to take the count from other managers.</param>
    /// <returns>The new Scale.</returns>
    /// <exception cref="ApiException">400 for a malformed configuration; 409 for conflicts.</exception>
    public JsonObject Scale(
        JsonObject parent, ReadOnlySpan<string> replicas, JsonObject live, JsonObject sent, bool? force)
    {
        var path = FieldSet.OfPath(replicas);
        var entries = ManagedEntry.Read(parent);
        var owners = entries.FindAll(entry => !path.Intersect(entry.Fields).IsEmpty)
            .ConvertAll(entry => entry.With(ScaleReplicas));
        var ownership = new Ownership(FieldTypes.Scale, ResetFields.None, owners, Writer());
        if (force is { } isForced)
        {
            ConfigurationCheck.Require(FieldTypes.Scale, sent, ScaleKind);
            sent = ownership.Apply(WithoutZero(live), sent, isForced);
        }
        else if (owners.Count > 0) ownership.Update(WithoutZero(live), WithoutZero(sent));

        var remaining = owners.Where(owner => !ScaleReplicas.Intersect(owner.Fields).IsEmpty)
            .DistinctBy(owner => owner.Identity).ToDictionary(owner => owner.Identity);
        entries = entries.ConvertAll(entry => remaining.Remove(entry.Identity, out var owner)
            ? owner.With(entry.Fields.Union(path))
            : entry.With(entry.Fields.Except(path)));
        entries.AddRange(remaining.Values.Select(owner => owner.With(path)));
        ManagedEntry.Write(parent, entries);
        return sent;

        // A Scale omits a count of zero, so scaling to zero leaves the field without an owner.
        static JsonObject WithoutZero(JsonObject scale)
        {
            var copy = (JsonObject)scale.DeepClone();
            if (copy.Number("spec", "replicas") == 0) copy.Object("spec")!.Remove("replicas");
            return copy;
        }
    }

    private static bool AreEqualExcept(JsonObject a, JsonObject b, string except)
    {
        if (a.Count != b.Count) return false;
        foreach (var (key, value) in a)
        {
            if (!b.TryGetPropertyValue(key, out var other)) return false;
            if (key != except && !JsonNode.DeepEquals(value, other)) return false;
        }

        return true;
    }

    // Returns null to keep the stored entries.
    private static List<ManagedEntry>? SentEntries(JsonObject document, ICollection<string> warnings)
    {
        if (document.At("metadata", ManagedEntry.ListName) is not JsonArray list) return null;
        if (list is [JsonObject { Count: 0 }]) return [];
        if (ManagedEntry.ReadSent(list) is { } entries) return entries.Count > 0 ? entries : null;
        warnings.Add("metadata.managedFields is malformed and was ignored: each entry needs a valid manager, operation,"
            + " apiVersion, fieldsType and fieldsV1; omit the field, or send [{}] to clear it");
        return null;
    }

    private FieldSet FieldsOf(List<ManagedEntry> entries) => entries.Aggregate(FieldSet.Empty,
        (all, entry) => all.Union(VersionPaths.Translate(entry.Fields, entry.ApiVersion, resource.Kind.ApiVersion)));

    private Ownership OwnershipOf(List<ManagedEntry> entries)
    {
        var type = FieldTypes.Of(resource);
        // Only the schemas of custom kinds change.
        for (var i = 0; resource.Custom is not null && i < entries.Count; i++)
        {
            if (entries[i].ApiVersion != resource.Kind.ApiVersion) continue;
            entries[i] = entries[i].With(FieldPruning.CollapseAtomic(type, entries[i].Fields));
        }

        return new(type, ResetFields.Of(resource, subresource), entries, Writer());
    }

    private ManagedEntry Writer() =>
        new(name, IsApply: false, resource.Kind.ApiVersion, subresource ?? "", Timestamps.Format(now), FieldSet.Empty);
}
