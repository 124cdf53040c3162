using System.Collections.Immutable;

namespace ControlPlane.Api.Expressions;

/// <summary>Builds the closures that make up a compiled expression. Comprehensions are built separately.</summary>
internal static class Evaluators
{
    public static Evaluator Constant(object? value) => _ => value;

    public static Evaluator Variable(int slot) => run => run.Variables[slot];

    /// <summary>Selects a field of an object or map.</summary>
    /// <param name="isOptional">
    /// Whether to return an <see cref="Optional"/>, which is empty if the field is absent.
    /// </param>
    public static Evaluator Field(Evaluator owner, string name, bool isOptional) => run =>
    {
        if (!run.Budget.Spend(1)) return CelError.CostLimitExceeded;
        var value = owner(run);
        var isInOptional = value is Optional;
        if (value is Optional optional)
        {
            if (!optional.HasValue) return optional;
            value = optional.Value;
        }

        if (value is CelError) return value;
        if (value is not MapValue members)
        {
            return (isOptional || isInOptional) && value is not ListValue ? Optional.None : CelError.NoOverload;
        }

        var isThere = members.TryGet(name, out var member);
        if (member is CelError) return member;
        if (!isOptional && !isInOptional) return isThere ? member : CelError.NoKey(name);
        return isThere && !members.IsAbsent(member) ? Optional.Of(member) : Optional.None;
    };

    /// <summary>Tests whether a field is present.</summary>
    public static Evaluator HasField(Evaluator owner, string name) => run =>
    {
        if (!run.Budget.Spend(1)) return CelError.CostLimitExceeded;
        var value = owner(run);
        if (value is Optional optional) value = optional.HasValue ? optional.Value : MapValue.Of([]);
        return value switch
        {
            CelError => value,
            MapValue members => members.TryGet(name, out var member) && !members.IsAbsent(member),
            ListValue => CelError.NoOverload,
            _ => false,
        };
    };

    /// <summary>Calls the first overload that accepts the arguments.</summary>
    public static Evaluator Call(ImmutableArray<Function> functions, ImmutableArray<Evaluator> arguments) => run =>
    {
        if (!run.Budget.Spend(1)) return CelError.CostLimitExceeded;
        var values = new object?[arguments.Length];
        for (var i = 0; i < values.Length; i++)
        {
            values[i] = arguments[i](run);
            if (values[i] is CelError) return values[i];
        }

        foreach (var function in functions)
        {
            if (!function.Accepts(values)) continue;
            if (function.HasConstantCost) return IfWithinBudget(function.Call(values, run.Budget), run);
            foreach (var value in values) run.Budget.Spend(Values.SizeOf(value));
            if (run.Budget.IsExhausted) return CelError.CostLimitExceeded;
            var result = function.Call(values, run.Budget);
            run.Budget.Spend(Values.SizeOf(result));
            return IfWithinBudget(result, run);
        }

        return CelError.NoOverload;
    };

    /// <summary>
    /// Evaluates a logical AND or OR. An operand that decides the result suppresses errors in the others.
    /// </summary>
    /// <param name="decisive">The short-circuit value: false for AND, true for OR.</param>
    public static Evaluator Logic(ImmutableArray<Evaluator> parts, bool decisive) => run =>
    {
        CelError? problem = null;
        foreach (var part in parts)
        {
            if (!run.Budget.Spend(1)) return CelError.CostLimitExceeded;
            var value = part(run);
            if (ReferenceEquals(value, CelError.CostLimitExceeded)) return value;
            if (value is not bool holds) problem ??= value as CelError ?? CelError.NoOverload;
            else if (holds == decisive) return value;
        }

        return problem is null ? !decisive : problem;
    };

    public static Evaluator Condition(Evaluator condition, Evaluator yes, Evaluator no) => run =>
    {
        if (!run.Budget.Spend(1)) return CelError.CostLimitExceeded;
        var value = condition(run);
        if (value is not bool holds) return value as CelError ?? CelError.NoOverload;
        return holds ? yes(run) : no(run);
    };

    /// <param name="optional">The indexes of optional items, which are omitted if empty.</param>
    public static Evaluator List(ImmutableArray<Evaluator> items, ImmutableHashSet<int> optional) => run =>
    {
        if (!run.Budget.Spend(1 + items.Length)) return CelError.CostLimitExceeded;
        var values = new List<object?>(items.Length);
        for (var i = 0; i < items.Length; i++)
        {
            var value = items[i](run);
            if (value is CelError) return value;
            if (!optional.Contains(i)) values.Add(value);
            else if (value is not Optional maybe) return CelError.NoOverload;
            else if (maybe.HasValue) values.Add(maybe.Value);
        }

        return ListValue.Of(values);
    };

    /// <param name="parts">Alternating keys and values.</param>
    /// <param name="optional">The indexes of optional entries, which are omitted if their value is empty.</param>
    public static Evaluator Map(ImmutableArray<Evaluator> parts, ImmutableHashSet<int> optional) => run =>
    {
        if (!run.Budget.Spend(1 + parts.Length)) return CelError.CostLimitExceeded;
        var members = new Dictionary<object, object?>();
        for (var i = 0; i < parts.Length; i += 2)
        {
            var key = MapValue.KeyOf(parts[i](run));
            var value = parts[i + 1](run);
            if (key is CelError) return key;
            if (value is CelError) return value;
            if (key is not (string or long or ulong or bool)) return new CelError("unsupported key type");
            if (optional.Contains(i / 2))
            {
                if (value is not Optional maybe) return CelError.NoOverload;
                if (!maybe.HasValue) continue;
                value = maybe.Value;
            }

            members[key] = value;
        }

        return MapValue.Of(members);
    };

    private static object? IfWithinBudget(object? result, Evaluation run) =>
        run.Budget.IsExhausted ? CelError.CostLimitExceeded : result;
}
