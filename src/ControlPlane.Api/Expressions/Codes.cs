using System.Collections.Immutable;

namespace ControlPlane.Api.Expressions;

/// <summary>Builds the closures that make up a compiled expression. Comprehensions are built separately.</summary>
internal static class Codes
{
    public static Code Constant(object? value) => _ => value;

    public static Code Variable(int slot) => run => run.Variables[slot];

    /// <summary>Selects a field of an object or map.</summary>
    /// <param name="isOptional">
    /// Whether to return an <see cref="Optional"/>, which is empty if the field is absent.
    /// </param>
    public static Code Field(Code owner, string name, bool isOptional) => run =>
    {
        if (!run.Budget.Spend(1)) return Problem.TooCostly;
        var value = owner(run);
        var isInOptional = value is Optional;
        if (value is Optional optional)
        {
            if (!optional.HasValue) return optional;
            value = optional.Value;
        }

        if (value is Problem) return value;
        if (value is not MapValue members) return Problem.NoOverload;
        var isThere = members.TryGet(name, out var member);
        if (member is Problem) return member;
        if (!isOptional && !isInOptional) return isThere ? member : Problem.NoKey(name);
        // As with has(), a null field counts as absent.
        return isThere && member is not null ? Optional.Of(member) : Optional.None;
    };

    /// <summary>Tests whether a field is present and not null.</summary>
    public static Code HasField(Code owner, string name) => run =>
    {
        if (!run.Budget.Spend(1)) return Problem.TooCostly;
        var value = owner(run);
        if (value is Optional optional) value = optional.HasValue ? optional.Value : MapValue.Of([]);
        return value switch
        {
            Problem => value,
            MapValue members => members.TryGet(name, out var member) && member is not null,
            _ => Problem.NoOverload,
        };
    };

    /// <summary>Calls the first overload that accepts the arguments.</summary>
    public static Code Call(ImmutableArray<Function> functions, ImmutableArray<Code> arguments) => run =>
    {
        if (!run.Budget.Spend(1)) return Problem.TooCostly;
        var values = new object?[arguments.Length];
        for (var i = 0; i < values.Length; i++)
        {
            values[i] = arguments[i](run);
            if (values[i] is Problem) return values[i];
        }

        foreach (var function in functions)
        {
            if (!function.Fits(values)) continue;
            if (function.IsQuick) return Affordable(function.Call(values, run.Budget), run);
            foreach (var value in values) run.Budget.Spend(Values.SizeOf(value));
            if (run.Budget.IsSpent) return Problem.TooCostly;
            var result = function.Call(values, run.Budget);
            run.Budget.Spend(Values.SizeOf(result));
            return Affordable(result, run);
        }

        return Problem.NoOverload;
    };

    /// <summary>
    /// Evaluates a logical AND or OR. An operand that decides the result suppresses errors in the others.
    /// </summary>
    /// <param name="decisive">The short-circuit value: false for AND, true for OR.</param>
    public static Code Logic(ImmutableArray<Code> parts, bool decisive) => run =>
    {
        Problem? problem = null;
        foreach (var part in parts)
        {
            if (!run.Budget.Spend(1)) return Problem.TooCostly;
            var value = part(run);
            if (ReferenceEquals(value, Problem.TooCostly)) return value;
            if (value is not bool holds) problem ??= value as Problem ?? Problem.NoOverload;
            else if (holds == decisive) return value;
        }

        return problem is null ? !decisive : problem;
    };

    public static Code Condition(Code condition, Code yes, Code no) => run =>
    {
        if (!run.Budget.Spend(1)) return Problem.TooCostly;
        var value = condition(run);
        return value is bool holds ? (holds ? yes(run) : no(run)) : value as Problem ?? Problem.NoOverload;
    };

    /// <param name="optional">The indexes of optional items, which are omitted if empty.</param>
    public static Code List(ImmutableArray<Code> items, ImmutableHashSet<int> optional) => run =>
    {
        if (!run.Budget.Spend(1 + items.Length)) return Problem.TooCostly;
        var values = new List<object?>(items.Length);
        for (var i = 0; i < items.Length; i++)
        {
            var value = items[i](run);
            if (value is Problem) return value;
            if (!optional.Contains(i)) values.Add(value);
            else if (value is not Optional maybe) return Problem.NoOverload;
            else if (maybe.HasValue) values.Add(maybe.Value);
        }

        return ListValue.Of(values);
    };

    /// <param name="parts">Alternating keys and values.</param>
    /// <param name="optional">The indexes of optional entries, which are omitted if their value is empty.</param>
    public static Code Map(ImmutableArray<Code> parts, ImmutableHashSet<int> optional) => run =>
    {
        if (!run.Budget.Spend(1 + parts.Length)) return Problem.TooCostly;
        var members = new Dictionary<object, object?>();
        for (var i = 0; i < parts.Length; i += 2)
        {
            var (key, value) = (MapValue.KeyOf(parts[i](run)), parts[i + 1](run));
            if (key is Problem) return key;
            if (value is Problem) return value;
            if (key is not (string or long or ulong or bool)) return new Problem("unsupported key type");
            if (optional.Contains(i / 2))
            {
                if (value is not Optional maybe) return Problem.NoOverload;
                if (!maybe.HasValue) continue;
                value = maybe.Value;
            }

            if (!members.TryAdd(key, value)) return new Problem($"insert failed: key {key} already exists");
        }

        return MapValue.Of(members);
    };

    private static object? Affordable(object? result, Evaluation run) =>
        run.Budget.IsSpent ? Problem.TooCostly : result;
}
