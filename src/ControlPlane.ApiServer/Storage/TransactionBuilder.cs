using System.Text;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Merges conditional puts that were prepared against one view. The last put of a key wins.</summary>
internal sealed class TransactionBuilder
{
    private readonly OrderedDictionary<string, Compare> _compares = [];
    private readonly OrderedDictionary<string, Operation.Put> _puts = [];

    public void Clear()
    {
        _compares.Clear();
        _puts.Clear();
    }

    public void Add(Transaction transaction)
    {
        foreach (var compare in transaction.Compares.Cast<Compare.ModifiedRevision>())
        {
            _compares[NameOf(compare.Key)] = compare;
        }

        foreach (var put in transaction.Success.Cast<Operation.Put>()) _puts[NameOf(put.Key)] = put;
    }

    /// <summary>Returns a record with the value that the transaction gives it, or null if it is not written.</summary>
    public Record? Pending(Record stored) =>
        _puts.TryGetValue(NameOf(stored.Key), out var put) ? stored with { Value = put.Value } : null;

    public Transaction Build() => new([.. _compares.Values], [.. _puts.Values], []);

    private static string NameOf(ReadOnlyMemory<byte> key) => Encoding.UTF8.GetString(key.Span);
}
