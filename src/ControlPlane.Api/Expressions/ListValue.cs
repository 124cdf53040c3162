using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>A list in an expression.</summary>
/// <param name="type">Says when two lists are equal, and what their sum is.</param>
internal abstract class ListValue(CelType type)
{
    private static readonly CelType Plain = CelType.List(CelType.Dyn);

    public CelType Type { get; } = type;

    public abstract int Count { get; }

    public abstract object? this[int index] { get; }

    public static ListValue Of(IReadOnlyList<object?> items, CelType? type = null) => new Built(items, type ?? Plain);

    /// <summary>A list of a document. Elements are read when they are used.</summary>
    public static ListValue Of(JsonArray items, CelType type) => new Json(items, type);

    public IEnumerable<object?> Items()
    {
        for (var i = 0; i < Count; i++) yield return this[i];
    }

    /// <summary>The place of the element that is the same one as another list's: an equal one in a set, one with equal
    /// keys where keys tell elements apart.</summary>
    /// <param name="guess">Where to look first.</param>
    /// <returns>-1: there is none, or the budget is spent.</returns>
    public int Find(object? item, int guess, Budget budget)
    {
        if (guess < Count && IsSame(this[guess], item, budget)) return guess;
        for (var i = 0; i < Count && !budget.IsSpent; i++)
        {
            if (IsSame(this[i], item, budget)) return i;
        }

        return -1;
    }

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
