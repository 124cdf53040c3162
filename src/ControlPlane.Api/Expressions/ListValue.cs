using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>A CEL list.</summary>
/// <param name="type">Determines the semantics of equality and concatenation.</param>
internal abstract class ListValue(CelType type)
{
    private static readonly CelType Plain = CelType.List(CelType.Dyn);

    private ILookup<int, int>? _indexesByHash;

    public CelType Type { get; } = type;

    public abstract int Count { get; }

    public abstract object? this[int index] { get; }

    public static ListValue Of(IReadOnlyList<object?> items, CelType? type = null) => new Built(items, type ?? Plain);

    /// <summary>Wraps a JSON array. Elements are converted on access.</summary>
    public static ListValue Of(JsonArray items, CelType type) => new Json(items, type);

    public IEnumerable<object?> Items()
    {
        for (var i = 0; i < Count; i++) yield return this[i];
    }

    /// <summary>
    /// Finds the element with the same identity as an item: an equal element in a set, or one with equal keys in a map
    /// list.
    /// </summary>
    /// <param name="guess">The index to try first.</param>
    /// <returns>The index, or -1 if there is none or the budget is exhausted.</returns>
    public int Find(object? item, int guess, Budget budget)
    {
        if (guess < Count && IsSame(this[guess], item, budget)) return guess;
        _indexesByHash ??= Enumerable.Range(0, Count).ToLookup(index => HashOf(this[index], budget));
        foreach (var index in _indexesByHash[HashOf(item, budget)])
        {
            if (budget.IsExhausted) break;
            if (IsSame(this[index], item, budget)) return index;
        }

        return -1;
    }

    // Equal for elements with the same identity. Values other than strings and numbers all collide.
    private int HashOf(object? item, Budget budget) => !budget.Spend(1 + Values.SizeOf(item)) ? 0 : item switch
    {
        string text => text.GetHashCode(),
        long or ulong or double => Values.ToDouble(item).GetHashCode(),
        MapValue map => Type.ListKeys.Aggregate(
            0, (hash, key) => HashCode.Combine(hash, HashOf(map.TryGet(key, out var value) ? value : null, budget))),
        _ => 0,
    };

    private bool IsSame(object? one, object? other, Budget budget)
    {
        if (Type.ListKeys.IsEmpty || one is not MapValue left || other is not MapValue right)
        {
            return Values.AreEqual(one, other, budget);
        }

        foreach (var key in Type.ListKeys)
        {
            left.TryGet(key, out var mine);
            right.TryGet(key, out var theirs);
            if (!Values.AreEqual(mine, theirs, budget)) return false;
        }

        return true;
    }

    private sealed class Built(IReadOnlyList<object?> items, CelType type) : ListValue(type)
    {
        public override int Count => items.Count;

        public override object? this[int index] => items[index];
    }

    private sealed class Json(JsonArray items, CelType type) : ListValue(type)
    {
        public override int Count => items.Count;

        public override object? this[int index] => JsonValues.Read(items[index], Type.Element);
    }
}
