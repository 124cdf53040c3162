using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>Functions on lists and maps.</summary>
internal static class ListFunctions
{
    private static readonly string[] Ordered =
        ["int", "uint", "double", "bool", "string", "bytes", "duration", "timestamp"];

    public static IEnumerable<Function> All =>
    [
        Function.Of<ListValue>("size(list(A)) -> int", list => (long)list.Count).WithConstantCost(),
        Function.Of<ListValue>("(list(A)).size() -> int", list => (long)list.Count).WithConstantCost(),
        Function.Of<MapValue>("size(map(K, V)) -> int", map => (long)map.Count).WithConstantCost(),
        Function.Of<MapValue>("(map(K, V)).size() -> int", map => (long)map.Count).WithConstantCost(),
        Function.Metered("(list(A)).indexOf(A) -> int",
            (values, budget) => IndexOf((ListValue)values[0]!, values[1], false, budget)),
        Function.Metered("(list(A)).lastIndexOf(A) -> int",
            (values, budget) => IndexOf((ListValue)values[0]!, values[1], true, budget)),
        .. Ordered.SelectMany(type => new[]
        {
            Function.Of<ListValue>($"(list({type})).isSorted() -> bool", IsSorted),
            Function.Of<ListValue>($"(list({type})).min() -> {type}", list => Extreme(list, -1, "min")),
            Function.Of<ListValue>($"(list({type})).max() -> {type}", list => Extreme(list, 1, "max")),
        }),
        Function.Of<ListValue>("(list(int)).sum() -> int", list => Sum(list, 0L)),
        Function.Of<ListValue>("(list(uint)).sum() -> uint", list => Sum(list, 0UL)),
        Function.Of<ListValue>("(list(double)).sum() -> double", list => Sum(list, 0.0)),
        Function.Of<ListValue>("(list(duration)).sum() -> duration", list => Sum(list, TimeSpan.Zero)),
        Function.Metered("sets.contains(list(A), list(A)) -> bool",
            (values, budget) => HasAll((ListValue)values[0]!, (ListValue)values[1]!, budget)),
        Function.Metered("sets.equivalent(list(A), list(A)) -> bool",
            (values, budget) => HasAll((ListValue)values[0]!, (ListValue)values[1]!, budget)
                && HasAll((ListValue)values[1]!, (ListValue)values[0]!, budget)),
        Function.Metered("sets.intersects(list(A), list(A)) -> bool", (values, budget) =>
            ((ListValue)values[1]!).Items().Any(item => Contains((ListValue)values[0]!, item, budget))),
    ];

    public static bool Contains(ListValue list, object? item, Budget budget)
    {
        for (var i = 0; i < list.Count && !budget.IsExhausted; i++)
        {
            if (Values.AreEqual(list[i], item, budget)) return true;
        }

        return false;
    }

    private static bool HasAll(ListValue list, ListValue items, Budget budget) =>
        items.Items().All(item => Contains(list, item, budget));

    private static object IndexOf(ListValue list, object? item, bool isLast, Budget budget)
    {
        for (var i = 0; i < list.Count && !budget.IsExhausted; i++)
        {
            var place = isLast ? list.Count - 1 - i : i;
            if (Values.AreEqual(list[place], item, budget)) return (long)place;
        }

        return -1L;
    }

    private static object IsSorted(ListValue list)
    {
        for (var i = 1; i < list.Count; i++)
        {
            if (Values.Compare(list[i - 1], list[i]) is not <= 0) return false;
        }

        return true;
    }

    private static object? Extreme(ListValue list, int sign, string name)
    {
        if (list.Count == 0) return new CelError($"{name} called on empty list");
        return list.Items().Aggregate((best, item) => Values.Compare(item, best) * sign > 0 ? item : best);
    }

    private static object? Sum(ListValue list, object zero)
    {
        var budget = new Budget(long.MaxValue);
        var adders = FunctionTable.Find("_+_", isMethod: false);
        var sum = zero;
        foreach (var item in list.Items())
        {
            object?[] pair = [sum, item];
            sum = adders.FirstOrDefault(adder => adder.Accepts(pair))?.Call(pair, budget) ?? CelError.NoOverload;
            if (sum is CelError) break;
        }

        return sum;
    }
}
