namespace ControlPlane.Api.Expressions;

/// <summary>A CEL run-time error value, such as a missing field or an overflow.</summary>
internal sealed record CelError(string Text)
{
    /// <summary>Aborts the whole expression, even if another operand could decide the result.</summary>
    public static CelError CostLimitExceeded { get; } = new("operation cancelled: actual cost limit exceeded");

    public static CelError NoOverload { get; } = new("no such overload");

    public static CelError NoKey(object? key) => new($"no such key: {key}");
}
