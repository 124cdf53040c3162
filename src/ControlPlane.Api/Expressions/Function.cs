using System.Collections.Immutable;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>One overload of a function, method or operator.</summary>
internal sealed class Function
{
    private readonly Func<object?[], Budget, object?> _body;

    private Function(string signature, Func<object?[], Budget, object?> body)
    {
        Signature = signature;
        _body = body;
        var method = signature.IndexOf(").", StringComparison.Ordinal);
        var arrow = signature.LastIndexOf(" -> ", StringComparison.Ordinal);
        var start = method < 0 ? 0 : method + 2;
        var open = signature.IndexOf('(', start);
        Name = signature[start..open];
        IsMethod = method >= 0;
        var parameters = ImmutableArray.CreateBuilder<CelType>();
        if (IsMethod) parameters.Add(CelType.Parse(signature[1..method]));
        foreach (var type in Split(signature[(open + 1)..(arrow - 1)])) parameters.Add(CelType.Parse(type));
        Parameters = parameters.ToImmutable();
        Result = CelType.Parse(signature[(arrow + 4)..]);
    }

    /// <summary>The signature, such as <c>(string).split(string) -&gt; list(string)</c>.</summary>
    public string Signature { get; }

    public string Name { get; }

    /// <summary>Whether the first parameter is the receiver.</summary>
    public bool IsMethod { get; }

    public ImmutableArray<CelType> Parameters { get; }

    public CelType Result { get; }

    /// <summary>Whether a call costs one step regardless of the size of its arguments.</summary>
    public bool HasConstantCost { get; private init; }

    /// <summary>The index of the parameter that is a regular expression, or -1.</summary>
    public int PatternIndex { get; private init; } = -1;

    /// <summary>
    /// The suggested replacement for a function that only version 0.1 accepted. Stored definitions may still call it.
    /// </summary>
    public string? Replacement { get; private init; }

    /// <summary>
    /// Whether the argument's static type must be <c>dyn</c>, even though its value has the parameter's type.
    /// </summary>
    public bool IsForDynOnly { get; private init; }

    public static Function Of<T>(string signature, Func<T, object?> body) =>
        new(signature, (values, _) => body((T)values[0]!));

    public static Function Of<T1, T2>(string signature, Func<T1, T2, object?> body) =>
        new(signature, (values, _) => body((T1)values[0]!, (T2)values[1]!));

    public static Function Of<T1, T2, T3>(string signature, Func<T1, T2, T3, object?> body) =>
        new(signature, (values, _) => body((T1)values[0]!, (T2)values[1]!, (T3)values[2]!));

    public static Function Of<T1, T2, T3, T4>(string signature, Func<T1, T2, T3, T4, object?> body) =>
        new(signature, (values, _) => body((T1)values[0]!, (T2)values[1]!, (T3)values[2]!, (T4)values[3]!));

    /// <summary>Creates a function that charges the budget itself, such as a comparison of large values.</summary>
    public static Function Metered(string signature, Func<object?[], Budget, object?> body) => new(signature, body);

    public Function WithConstantCost() => new(Signature, _body) { HasConstantCost = true };

    public Function Legacy(string replacement) => new(Signature, _body) { Replacement = replacement };

    /// <summary>Sets <see cref="IsForDynOnly"/>, which applies to the last parameter.</summary>
    public Function ForDynOnly() => new(Signature, _body) { HasConstantCost = true, IsForDynOnly = true };

    /// <param name="index">The index of the pattern parameter.</param>
    public Function WithPattern(int index) => new(Signature, _body) { PatternIndex = index };

    /// <summary>
    /// Returns whether this overload accepts the values. Only <c>dyn</c> arguments are not checked at compile time.
    /// </summary>
    public bool Accepts(object?[] values)
    {
        for (var i = 0; i < values.Length; i++)
        {
            var kind = Parameters[i].Kind;
            if (kind is CelKind.Dyn or CelKind.Parameter) continue;
            if (Values.KindOf(values[i]) != kind) return false;
        }

        return true;
    }

    public object? Call(object?[] values, Budget budget) => _body(values, budget);

    private static IEnumerable<string> Split(string parameters)
    {
        var depth = 0;
        var start = 0;
        for (var i = 0; i < parameters.Length; i++)
        {
            if (parameters[i] == '(') depth++;
            if (parameters[i] == ')') depth--;
            if (parameters[i] != ',' || depth > 0) continue;
            yield return parameters[start..i];
            start = i + 1;
        }

        if (parameters.Length > 0) yield return parameters[start..];
    }
}
