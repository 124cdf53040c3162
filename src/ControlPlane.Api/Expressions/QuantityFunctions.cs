using ControlPlane.Api.Quantities;

namespace ControlPlane.Api.Expressions;

/// <summary>Functions on Kubernetes quantities, such as 500m or 1.5Gi.</summary>
internal static class QuantityFunctions
{
    public static IEnumerable<Function> All =>
    [
        Function.Of<string>("isQuantity(string) -> bool", text => Quantity.TryParse(text, out _)),
        Function.Of<string>("quantity(string) -> quantity", text => Quantity.TryParse(text, out var quantity)
            ? quantity
            : new CelError($"quantities must look like 500m, 2 or 1.5Gi, not {Documents.Excerpt.Of(text, 60)}")),
        Function.Of<Quantity>("sign(quantity) -> int", Sign),
        Function.Of<Quantity>("(quantity).sign() -> int", Sign).Legacy("write sign(q)"),
        Function.Of<Quantity>("(quantity).isInteger() -> bool", quantity => IsInteger(quantity)),
        Function.Of<Quantity>("(quantity).asInteger() -> int", quantity => IsInteger(quantity)
            ? quantity.Value
            : new CelError("cannot convert value to integer")),
        Function.Of<Quantity>("(quantity).asApproximateFloat() -> double", quantity => (double)quantity.Nano / 1e9),
        Function.Of<Quantity, Quantity>("(quantity).add(quantity) -> quantity", (one, other) => one + other),
        Function.Of<Quantity, long>("(quantity).add(int) -> quantity",
            (one, other) => one + Quantity.FromValue(other)),
        Function.Of<Quantity, Quantity>("(quantity).sub(quantity) -> quantity", (one, other) => one - other),
        Function.Of<Quantity, long>("(quantity).sub(int) -> quantity",
            (one, other) => one - Quantity.FromValue(other)),
        Function.Of<Quantity, Quantity>("(quantity).isLessThan(quantity) -> bool", (one, other) => one < other),
        Function.Of<Quantity, Quantity>("(quantity).isGreaterThan(quantity) -> bool", (one, other) => one > other),
        Function.Of<Quantity, Quantity>("(quantity).compareTo(quantity) -> int",
            (one, other) => (long)Math.Sign(one.CompareTo(other))),
    ];

    private static object Sign(Quantity quantity) => quantity switch
    {
        { IsZero: true } => 0L,
        { IsNegative: true } => -1L,
        _ => 1L,
    };

    // A larger quantity is capped at this value.
    private static bool IsInteger(Quantity quantity) =>
        quantity == Quantity.FromValue(quantity.Value) && Math.Abs(quantity.Value) < long.MaxValue;
}
