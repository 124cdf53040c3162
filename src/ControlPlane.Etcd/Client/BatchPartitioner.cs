using System.Collections.Immutable;
using ControlPlane.Store.Commands;

namespace ControlPlane.Etcd.Client;

/// <summary>
/// Splits a batch wherever a transaction could observe an earlier one, so that the transactions within each group can
/// run in any order.
/// </summary>
internal static class BatchPartitioner
{
    public static IEnumerable<Range> Of(ImmutableArray<Transaction> transactions)
    {
        var start = 0;
        var touched = new HashSet<string>();
        for (var index = 0; index < transactions.Length; index++)
        {
            var keys = KeysOf(transactions[index]);
            if (index > start && (keys is null || touched.Overlaps(keys)))
            {
                yield return start..index;
                start = index;
                touched.Clear();
            }

            if (keys is not null)
            {
                touched.UnionWith(keys);
                continue;
            }

            yield return start..(index + 1);
            start = index + 1;
            touched.Clear();
        }

        if (start < transactions.Length) yield return start..transactions.Length;
    }

    /// <summary>
    /// Returns every key that is read, compared or changed, as a hex string. Returns null if a range is involved, which
    /// is assumed to overlap everything.
    /// </summary>
    private static HashSet<string>? KeysOf(Transaction transaction)
    {
        var keys = new HashSet<string>();
        return TryCollect(transaction, keys) ? keys : null;
    }

    private static bool TryCollect(Transaction transaction, HashSet<string> keys)
    {
        if (transaction.Compares.Any(compare => compare.End is not null)) return false;
        keys.UnionWith(transaction.Compares.Select(compare => ToHex(compare.Key)));
        foreach (var operation in transaction.Success.Concat(transaction.Failure))
        {
            switch (operation)
            {
                case Operation.Put put:
                    keys.Add(ToHex(put.Key));
                    break;
                case Operation.Delete { End: null } delete:
                    keys.Add(ToHex(delete.Key));
                    break;
                case Operation.Read { End: null } read:
                    keys.Add(ToHex(read.Key));
                    break;
                case Operation.Nested nested when TryCollect(nested.Transaction, keys):
                    break;
                default:
                    return false;
            }
        }

        return true;
    }

    private static string ToHex(ReadOnlyMemory<byte> key) => Convert.ToHexString(key.Span);
}
