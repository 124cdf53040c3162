using System.Collections.Immutable;
using ControlPlane.Store.Leases;
using ControlPlane.Store.Trees;

namespace ControlPlane.Store.Commands;

/// <summary>
/// The branch of a transaction that runs in a given state, with the chosen branches of its nested transactions.
/// </summary>
/// <param name="Succeeded">True if all comparisons succeeded.</param>
/// <param name="Operations">The operations of the branch.</param>
/// <param name="Nested">One element per nested transaction of the branch, in order.</param>
internal sealed record ChosenBranch(
    bool Succeeded, ImmutableArray<Operation> Operations, ImmutableArray<ChosenBranch> Nested)
{
    public static ChosenBranch Of(Transaction transaction, RecordTree tree)
    {
        var succeeded = AllHold(transaction.Compares, tree);
        var operations = succeeded ? transaction.Success : transaction.Failure;
        // Avoid LINQ: this runs for every put.
        var nested = ImmutableArray<ChosenBranch>.Empty;
        foreach (var operation in operations)
        {
            if (operation is Operation.Nested inner) nested = nested.Add(Of(inner.Transaction, tree));
        }

        return new ChosenBranch(succeeded, operations, nested);
    }

    /// <summary>Returns the reason why the branch cannot run in this state, or null if it can.</summary>
    public RejectedResult? Validate(RecordTree tree, LeaseTable leases)
    {
        var nested = 0;
        foreach (var operation in Operations)
        {
            if (operation is Operation.Nested && Nested[nested++].Validate(tree, leases) is { } inner) return inner;
            if (operation is not Operation.Put put) continue;
            // Check the key before the lease, as etcd does. Clients may depend on which error they get.
            if ((put.KeepsValue || put.KeepsLease) && tree.Find(put.Key.Span) is null)
            {
                return new RejectedResult(
                    $"key {Convert.ToHexString(put.Key.Span)} (hex) does not exist: there is no value or lease to keep")
                {
                    Rejection = Commands.Rejection.NoSuchKey,
                };
            }

            if (put is { KeepsLease: false } && put.Lease != LeaseId.None && leases.Find(put.Lease) is null)
            {
                return new RejectedResult($"lease {put.Lease} does not exist; grant it before putting keys under it")
                {
                    Rejection = Commands.Rejection.NoSuchLease,
                };
            }
        }

        return null;
    }

    private static bool AllHold(ImmutableArray<Compare> compares, RecordTree tree)
    {
        foreach (var compare in compares)
        {
            if (!Holds(compare, tree)) return false;
        }

        return true;
    }

    private static bool Holds(Compare compare, RecordTree tree)
    {
        if (compare.End is not { } end) return TransactionRules.Holds(compare, tree.Find(compare.Key.Span));

        // Guards every allocation of an address, so it must not visit all Services or nodes.
        if (compare is Compare.ModifiedRevision { Comparison: Comparison.Less, Target: var target })
        {
            return new RangeSlice(tree, compare.Key.Span, end.Span).ModifiedMax < target.Value;
        }

        var isEmpty = true;
        foreach (var record in tree.Range(compare.Key, end.IsEmpty ? (ReadOnlyMemory<byte>?)null : end))
        {
            if (!TransactionRules.Holds(compare, record)) return false;
            isEmpty = false;
        }

        return !isEmpty || TransactionRules.Holds(compare, null);
    }
}
