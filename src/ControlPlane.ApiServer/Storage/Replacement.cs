using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// Another object, such as a quota or a disruption budget, that is checked or updated in the same transaction as a
/// write.
/// </summary>
/// <param name="Existing">The record, which must be unchanged at commit.</param>
/// <param name="Stored">The new value, or null to leave it unchanged.</param>
internal readonly record struct Replacement(Record Existing, byte[]? Stored)
{
    /// <summary>Makes the write conflict if the object has changed since it was read.</summary>
    public static Replacement Unchanged(Record existing) => new(existing, null);

    /// <summary>Rewrites the object unchanged, so that concurrent writes that read it conflict.</summary>
    public static Replacement Touching(Record existing) => new(existing, existing.Value.ToArray());
}

internal static class Replacements
{
    /// <summary>Adds the objects to the transaction, so that they commit atomically with it.</summary>
    public static Transaction With(this Transaction transaction, IReadOnlyCollection<Replacement> more) =>
        more.Count == 0 ? transaction : transaction with
        {
            Compares = transaction.Compares.AddRange(more.Select(one => new Compare.ModifiedRevision(
                one.Existing.Key, Comparison.Equal, one.Existing.Modified))),
            Success = transaction.Success.AddRange(more.Where(one => one.Stored is not null).Select(one =>
                new Operation.Put(one.Existing.Key, one.Stored, LeaseId.None))),
        };
}
