using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>The arithmetic, comparison and index operators.</summary>
internal static class OperatorFunctions
{
    private static readonly string[] Numbers = ["int", "uint", "double"];

    private static readonly string[] Ordered = ["bool", "string", "bytes", "duration", "timestamp"];

    public static IEnumerable<Function> All =>
    [
        Function.Of<long, long>("_+_(int, int) -> int", (a, b) => Int((Int128)a + b)),
        Function.Of<long, long>("_-_(int, int) -> int", (a, b) => Int((Int128)a - b)),
        Function.Of<long, long>("_*_(int, int) -> int", (a, b) => Int((Int128)a * b)),
        Function.Of<long, long>("_/_(int, int) -> int",
            (a, b) => b == 0 ? new CelError("division by zero") : Int((Int128)a / b)),
        Function.Of<long, long>("_%_(int, int) -> int", Remainder),
        Function.Of<long>("-_(int) -> int", a => Int(-(Int128)a)),
        Function.Of<ulong, ulong>("_+_(uint, uint) -> uint", (a, b) => Uint((Int128)a + b)),
        Function.Of<ulong, ulong>("_-_(uint, uint) -> uint", (a, b) => Uint((Int128)a - b)),
        Function.Of<ulong, ulong>("_*_(uint, uint) -> uint", (a, b) => b != 0 && a > ulong.MaxValue / b
            ? new CelError("unsigned integer overflow")
            : a * b),
        Function.Of<ulong, ulong>("_/_(uint, uint) -> uint",
            (a, b) => b == 0 ? new CelError("division by zero") : a / b),
        Function.Of<ulong, ulong>("_%_(uint, uint) -> uint",
            (a, b) => b == 0 ? new CelError("modulus by zero") : a % b),
        Function.Of<double, double>("_+_(double, double) -> double", (a, b) => a + b),
        Function.Of<double, double>("_-_(double, double) -> double", (a, b) => a - b),
        Function.Of<double, double>("_*_(double, double) -> double", (a, b) => a * b),
        Function.Of<double, double>("_/_(double, double) -> double", (a, b) => a / b),
        Function.Of<double>("-_(double) -> double", a => -a),
        Function.Of<string, string>("_+_(string, string) -> string", (a, b) => a + b),
        Function.Of<byte[], byte[]>("_+_(bytes, bytes) -> bytes", (a, b) => (byte[])[.. a, .. b]),
        Function.Metered("_+_(list(A), list(A)) -> list(A)",
            (values, budget) => Join((ListValue)values[0]!, (ListValue)values[1]!, budget)),
        Function.Of<TimeSpan, TimeSpan>("_+_(duration, duration) -> duration",
            (a, b) => Duration((Int128)a.Ticks + b.Ticks)),
        Function.Of<TimeSpan, TimeSpan>("_-_(duration, duration) -> duration",
            (a, b) => Duration((Int128)a.Ticks - b.Ticks)),
        Function.Of<TimeSpan>("-_(duration) -> duration", a => Duration(-(Int128)a.Ticks)),
        Function.Of<DateTimeOffset, TimeSpan>("_+_(timestamp, duration) -> timestamp",
            (a, b) => Timestamp((Int128)a.UtcTicks + b.Ticks)),
        Function.Of<TimeSpan, DateTimeOffset>("_+_(duration, timestamp) -> timestamp",
            (a, b) => Timestamp((Int128)a.Ticks + b.UtcTicks)),
        Function.Of<DateTimeOffset, TimeSpan>("_-_(timestamp, duration) -> timestamp",
            (a, b) => Timestamp((Int128)a.UtcTicks - b.Ticks)),
        Function.Of<DateTimeOffset, DateTimeOffset>("_-_(timestamp, timestamp) -> duration", (a, b) => a - b),
        Function.Of<bool>("!_(bool) -> bool", a => !a),

        Function.Metered("_==_(A, A) -> bool",
            (values, budget) => Values.AreEqual(values[0], values[1], budget)).WithConstantCost(),
        Function.Metered("_!=_(A, A) -> bool",
            (values, budget) => !Values.AreEqual(values[0], values[1], budget)).WithConstantCost(),
        Function.Metered("@in(A, list(A)) -> bool",
            (values, budget) => ListFunctions.Contains((ListValue)values[1]!, values[0], budget)).WithConstantCost(),
        Function.Of<object?, MapValue>("@in(K, map(K, V)) -> bool", (key, map) => map.TryGet(key, out _))
            .WithConstantCost(),

        Function.Of<ListValue, object>("_[_](list(A), int) -> A", (list, index) => Item(list, (long)index))
            .WithConstantCost(),
        Function.Of<ListValue, ulong>("_[_](list(A), uint) -> A",
            (list, index) => Item(list, long.CreateSaturating(index))).ForDynOnly(),
        Function.Of<ListValue, double>("_[_](list(A), double) -> A", (list, index) => double.IsInteger(index)
            ? Item(list, long.CreateSaturating(index))
            : new CelError($"unsupported index value {ConversionFunctions.Show(index)} in list")).ForDynOnly(),
        Function.Of<MapValue, object?>("_[_](map(K, V), K) -> V",
            (map, key) => map.TryGet(key, out var value) ? value : CelError.NoKey(key)).WithConstantCost(),
        Function.Of<ListValue, long>("_[?_](list(A), int) -> optional(A)",
            (list, index) => index >= 0 && index < list.Count ? Optional.Of(list[(int)index])
                : Optional.None).WithConstantCost(),
        Function.Of<MapValue, object?>("_[?_](map(K, V), K) -> optional(V)",
            (map, key) => map.TryGet(key, out var value) ? Optional.Of(value) : Optional.None).WithConstantCost(),
        .. Comparisons("_<_", order => order < 0),
        .. Comparisons("_<=_", order => order <= 0),
        .. Comparisons("_>_", order => order > 0),
        .. Comparisons("_>=_", order => order >= 0),
    ];

    private static object Remainder(long dividend, long divisor)
    {
        if (divisor == 0) return new CelError("modulus by zero");
        if (dividend == long.MinValue && divisor == -1) return new CelError("integer overflow");
        return Int((Int128)dividend % divisor);
    }

    /// <summary>Returns the number as an <c>int</c>, or an overflow error.</summary>
    public static object Int(Int128 number) =>
        number >= long.MinValue && number <= long.MaxValue ? (long)number : new CelError("integer overflow");

    public static object Uint(Int128 number) =>
        number >= 0 && number <= ulong.MaxValue ? (ulong)number : new CelError("unsigned integer overflow");

    private static IEnumerable<Function> Comparisons(string name, Func<int, bool> holds)
    {
        var pairs = Numbers.SelectMany(one => Numbers.Select(other => (one, other)))
            .Concat(Ordered.Select(type => (type, type)));
        foreach (var (one, other) in pairs)
        {
            yield return Function.Of<object, object>($"{name}({one}, {other}) -> bool",
                (a, b) => Values.Compare(a, b) is { } order && holds(order));
        }
    }

    private static object? Item(ListValue list, long index) =>
        index >= 0 && index < list.Count ? list[(int)index] : new CelError($"index out of bounds: {index}");

    private static object Duration(Int128 tickCount) => tickCount >= long.MinValue && tickCount <= long.MaxValue
        ? new TimeSpan((long)tickCount)
        : new CelError("duration overflow");

    private static object Timestamp(Int128 tickCount) =>
        tickCount >= 0 && tickCount <= DateTimeOffset.MaxValue.Ticks
            ? new DateTimeOffset((long)tickCount, TimeSpan.Zero)
            : new CelError("timestamp overflow");

    // Sets and map lists have no duplicates: an item on the right replaces its match on the left, in place.
    private static ListValue Join(ListValue left, ListValue right, Budget budget)
    {
        var type = left.Type;
        var items = new List<object?>(left.Items());
        for (var i = 0; i < right.Count; i++)
        {
            var place = type.IsSet || !type.ListKeys.IsEmpty ? left.Find(right[i], i, budget) : -1;
            if (place < 0) items.Add(right[i]);
            else items[place] = right[i];
        }

        return ListValue.Of(items, type);
    }
}
