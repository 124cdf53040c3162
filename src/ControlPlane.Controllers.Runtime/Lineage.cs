using System.Collections.Immutable;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// An object's owner references, finalizers and deletion state: all that the owner index and the garbage collector
/// need. Parsed directly from JSON, so that it also works for kinds without a typed view.
/// </summary>
internal sealed record Lineage(ImmutableArray<OwnerReference> Owners, ImmutableArray<string> Finalizers,
    bool IsBeingDeleted)
{
    public static readonly Lineage None = new([], [], false);

    public const string ForegroundFinalizer = "foregroundDeletion";
    public const string OrphanFinalizer = "orphan";

    /// <summary>The UID of the owner with <c>controller: true</c>, or null.</summary>
    public string? ControllerUid
    {
        get
        {
            foreach (var owner in Owners)
            {
                if (owner.Controller == true) return owner.Uid;
            }

            return null;
        }
    }

    /// <summary>Whether the object is in foreground deletion, waiting for its dependents to be deleted.</summary>
    public bool WaitsForDependents => IsBeingDeleted && Finalizers.Contains(ForegroundFinalizer);

    /// <summary>Whether the object is being deleted and is waiting for its dependents to be orphaned.</summary>
    public bool WaitsForOrphaning => IsBeingDeleted && Finalizers.Contains(OrphanFinalizer);

    /// <summary>Compares by value. The record's own equality compares the arrays by reference.</summary>
    public bool ContentEquals(Lineage other) =>
        IsBeingDeleted == other.IsBeingDeleted && Owners.AsSpan().SequenceEqual(other.Owners.AsSpan())
            && Finalizers.AsSpan().SequenceEqual(other.Finalizers.AsSpan());

    /// <summary>Parses an object's metadata and skips the rest of the document.</summary>
    public static Lineage Read(ReadOnlySpan<byte> json)
    {
        var metadata = MetadataReader.Slice(json);

        // Most objects have none of these, and three vectorized searches are cheaper than three field lookups.
        if (metadata.IndexOf("ownerReferences"u8) < 0 && metadata.IndexOf("finalizers"u8) < 0
            && metadata.IndexOf("deletionTimestamp"u8) < 0) return None;
        return new(MetadataReader.Owners(json), MetadataReader.Finalizers(json), MetadataReader.IsBeingDeleted(json));
    }
}
