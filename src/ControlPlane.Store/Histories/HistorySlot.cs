using ControlPlane.Store.Watches;

namespace ControlPlane.Store.Histories;

/// <summary>A change that is stored inline, without an allocation, because most changes are never read again.</summary>
/// <param name="SumAfter">The record sum after the whole revision.</param>
public readonly record struct HistorySlot(Revision Revision, ulong SumAfter, Record? Current, Record? Previous)
{
    internal Change ToChange() => new(Revision, (Current ?? Previous)!.Key, Current, Previous);
}
