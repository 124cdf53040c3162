namespace ControlPlane.Api.Expressions;

/// <summary>A CEL run-time error value, such as a missing field or an overflow.</summary>
internal sealed record CelError(string Text)
{
    /// <summary>Aborts the whole expression, even if another operand could decide the result.</summary>
    public static CelError CostLimitExceeded { get; } = new("operation cancelled: actual cost limit exceeded");

    public static CelError NoOverload { get; } = new("no such overload");

    public static CelError NoKey(object? key) => new($"no such key: {Show(key)}");

    public static CelError DuplicateKey(object key) => new($"insert failed: key {Show(key)} already exists");

    private static string Show(object? key) => key switch
    {
        bool flag => flag ? "true" : "false",
        string or long or ulong or double => $"{key}",
        _ => $"a value of type {CelType.Of(Values.KindOf(key))}",
    };
}
