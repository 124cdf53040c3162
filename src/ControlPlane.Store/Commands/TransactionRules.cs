using System.Collections.Immutable;

namespace ControlPlane.Store.Commands;

/// <summary>Validates transactions and evaluates their comparisons.</summary>
public static class TransactionRules
{
    /// <summary>
    /// Returns the reason why the transaction is invalid in any state, or null if it is valid. Checks both branches,
    /// including nested ones, so that the result does not depend on which would run.
    /// </summary>
    public static RejectedResult? Validate(Transaction transaction) => Validate(transaction, 1, null, 0);

    private static RejectedResult? Validate(Transaction transaction, int depth, ChangedKeys? outer, int part)
    {
        if (depth > Transaction.DepthMax)
        {
            return new RejectedResult($"transactions are nested more than {Transaction.DepthMax} deep");
        }

        foreach (var compare in transaction.Compares)
        {
            if (compare.Key.IsEmpty && compare.End is null) return new RejectedResult("a comparison has an empty key");
        }

        return Validate(transaction.Success, depth, outer, part) ?? Validate(transaction.Failure, depth, outer, part);
    }

    /// <summary>
    /// Evaluates the comparison on <paramref name="record"/>. Null compares as revisions 0, version 0, no lease and an
    /// empty value.
    /// </summary>
    public static bool Holds(Compare compare, Record? record)
    {
        var order = compare switch
        {
            Compare.CreatedRevision created => (record?.Created ?? Revision.Zero).CompareTo(created.Target),
            Compare.ModifiedRevision modified => (record?.Modified ?? Revision.Zero).CompareTo(modified.Target),
            Compare.Version version => (record?.Version ?? 0).CompareTo(version.Target),
            Compare.Value value => (record?.Value ?? default).Span.SequenceCompareTo(value.Target.Span),
            Compare.Lease lease => (record?.Lease ?? LeaseId.None).Value.CompareTo(lease.Target.Value),
        };
        return compare.Comparison switch
        {
            Comparison.Equal => order == 0,
            Comparison.NotEqual => order != 0,
            Comparison.Less => order < 0,
            Comparison.Greater => order > 0,
            _ => throw new InvariantViolationException($"no such comparison: {(int)compare.Comparison}"),
        };
    }

    /// <param name="outer">Collects the changed keys for the enclosing transaction. Null for the outermost.</param>
    /// <param name="part">
    /// The position within the enclosing transaction. Both branches may change the same key, since only one runs.
    /// </param>
    private static RejectedResult? Validate(
        ImmutableArray<Operation> operations, int depth, ChangedKeys? outer, int part)
    {
        var changed = operations.Length > 1 ? new ChangedKeys() : null;
        for (var index = 0; index < operations.Length; index++)
        {
            switch (operations[index])
            {
                case Operation.Put put:
                    if (put.Key.IsEmpty) return new RejectedResult("a put has an empty key");
                    changed?.Add(put, index);
                    outer?.Add(put, part);
                    break;
                case Operation.Delete delete:
                    changed?.Add(delete, index);
                    outer?.Add(delete, part);
                    break;
                case Operation.Read read:
                    if (read.Limit < 0)
                    {
                        return new RejectedResult($"a read's limit is {read.Limit}; leave it out to read everything");
                    }

                    break;
                case Operation.Nested nested:
                    var inner = changed is null && outer is null ? null : new ChangedKeys();
                    if (Validate(nested.Transaction, depth + 1, inner, index) is { } wrong) return wrong;
                    if (inner is null) break;
                    changed?.Add(inner, index);
                    outer?.Add(inner, part);
                    break;
                default:
                    throw new InvariantViolationException($"no such operation: {operations[index].GetType().Name}");
            }
        }

        return changed?.FindDuplicate() is { } key
            ? new RejectedResult(
                $"key {Convert.ToHexString(key.Span)} (hex) is changed twice in one transaction; split it into two")
            {
                Rejection = Commands.Rejection.ChangedTwice,
            }
            : null;
    }
}
