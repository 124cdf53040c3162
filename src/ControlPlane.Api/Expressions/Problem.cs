namespace ControlPlane.Api.Expressions;

/// <summary>A CEL run-time error value, such as a missing field or an overflow.</summary>
internal sealed record Problem(string Text)
{
    /// <summary>Aborts the whole expression, even if another operand could decide the result.</summary>
    public static Problem TooCostly { get; } = new("operation cancelled: actual cost limit exceeded");

    public static Problem NoOverload { get; } = new("no such overload");

    public static Problem NoKey(object? key) => new($"no such key: {key}");
}
