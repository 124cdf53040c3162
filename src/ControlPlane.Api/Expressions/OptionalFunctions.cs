using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>Functions on optional values.</summary>
internal static class OptionalFunctions
{
    public static IEnumerable<Function> All =>
    [
        Function.Of<object?>("optional.of(A) -> optional(A)", Optional.Of).WithConstantCost(),
        Function.Metered("optional.none() -> optional(dyn)", (_, _) => Optional.None).WithConstantCost(),
        Function.Of<object?>("optional.ofNonZeroValue(A) -> optional(A)",
            value => IsZero(value) ? Optional.None : Optional.Of(value)).WithConstantCost(),
        Function.Of<Optional>("(optional(A)).hasValue() -> bool", optional => optional.HasValue).WithConstantCost(),
        Function.Of<Optional>("(optional(A)).value() -> A",
            optional => optional.HasValue ? optional.Value
                : new CelError("optional.none() dereference")).WithConstantCost(),
        Function.Of<Optional, Optional>("(optional(A)).or(optional(A)) -> optional(A)",
            (one, other) => one.HasValue ? one : other).WithConstantCost(),
        Function.Of<Optional, object?>("(optional(A)).orValue(A) -> A",
            (optional, other) => optional.HasValue ? optional.Value : other).WithConstantCost(),
        Function.Of<ListValue>("(list(A)).first() -> optional(A)",
            list => list.Count == 0 ? Optional.None : Optional.Of(list[0])).WithConstantCost(),
        Function.Of<ListValue>("(list(A)).last() -> optional(A)",
            list => list.Count == 0 ? Optional.None : Optional.Of(list[list.Count - 1])).WithConstantCost(),
        Function.Of<ListValue>("optional.unwrap(list(optional(A))) -> list(A)", Unwrap),
        Function.Of<ListValue>("(list(optional(A))).unwrapOpt() -> list(A)", Unwrap),
        Function.Metered("_[?_](optional(list(A)), int) -> optional(A)", IndexOptional).WithConstantCost(),
        Function.Metered("_[?_](optional(map(K, V)), K) -> optional(V)", IndexOptional).WithConstantCost(),
        Function.Metered("_[_](optional(list(A)), int) -> optional(A)", IndexOptional).WithConstantCost(),
        Function.Metered("_[_](optional(map(K, V)), K) -> optional(V)", IndexOptional).WithConstantCost(),
    ];

    private static object? IndexOptional(object?[] values, Budget budget)
    {
        if (values[0] is not Optional { HasValue: true } optional) return values[0];
        object?[] inner = [optional.Value, values[1]];
        return FunctionTable.Find("_[?_]", isMethod: false).FirstOrDefault(function => function.Accepts(inner))
            ?.Call(inner, budget) ?? CelError.NoOverload;
    }

    private static object Unwrap(ListValue list) => list.Items().All(item => item is Optional)
        ? ListValue.Of([.. list.Items().Cast<Optional>().Where(item => item.HasValue).Select(item => item.Value)])
        : CelError.NoOverload;

    private static bool IsZero(object? value) => value switch
    {
        null or false or 0L or 0UL or 0.0 or "" => true,
        byte[] bytes => bytes.Length == 0,
        ListValue list => list.Count == 0,
        MapValue map => map.Count == 0,
        TimeSpan duration => duration == TimeSpan.Zero,
        _ => false,
    };
}
