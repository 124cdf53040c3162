namespace ControlPlane.Api.Expressions;

/// <summary>A CEL optional value.</summary>
internal sealed record Optional(bool HasValue, object? Value)
{
    public static Optional None { get; } = new(false, null);

    public static Optional Of(object? value) => new(true, value);
}
