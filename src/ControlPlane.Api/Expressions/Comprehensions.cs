namespace ControlPlane.Api.Expressions;

/// <summary>The comprehension macros, which iterate over a list or map.</summary>
/// <param name="range">The list or map.</param>
/// <param name="slot">The slot of the iteration variable, which holds a list element or map key.</param>
/// <param name="hasTwoVariables">
/// Whether there are two variables: the index or key, and the value in the next slot.
/// </param>
internal sealed class Comprehensions(Evaluator range, int slot, bool hasTwoVariables)
{
    /// <summary>Implements <c>all</c> and <c>exists</c>.</summary>
    /// <param name="decisive">The predicate result that short-circuits: false for <c>all</c>.</param>
    public Evaluator Quantify(Evaluator test, bool decisive) => run =>
    {
        CelError? problem = null;
        foreach (var _ in Iterate(run, value => problem = value))
        {
            var value = test(run);
            if (ReferenceEquals(value, CelError.CostLimitExceeded)) return value;
            if (value is not bool holds) problem ??= value as CelError ?? CelError.NoOverload;
            else if (holds == decisive) return value;
        }

        return problem is null ? !decisive : problem;
    };

    /// <summary>Tests whether exactly one element satisfies the predicate.</summary>
    public Evaluator ExistsOne(Evaluator test) => run =>
    {
        var count = 0;
        CelError? problem = null;
        foreach (var _ in Iterate(run, value => problem = value))
        {
            var value = test(run);
            if (value is not bool holds) return value as CelError ?? CelError.NoOverload;
            if (holds) count++;
        }

        return problem is null ? count == 1 : problem;
    };

    /// <summary>Filters and transforms the elements into a list.</summary>
    /// <param name="test">Null accepts every element.</param>
    /// <param name="transform">Null keeps the element unchanged.</param>
    public Evaluator ToList(Evaluator? test, Evaluator? transform) => run =>
    {
        var items = new List<object?>();
        CelError? problem = null;
        foreach (var _ in Iterate(run, value => problem = value))
        {
            var matches = test is null ? true : test(run);
            if (matches is not bool holds) return matches as CelError ?? CelError.NoOverload;
            if (!holds) continue;
            var item = transform is null ? run.Variables[slot] : transform(run);
            if (item is CelError) return item;
            items.Add(item);
        }

        return problem is null ? ListValue.Of(items) : problem;
    };

    /// <summary>Filters and transforms the elements into a map, keyed by their original key or index.</summary>
    /// <param name="test">Null accepts every element.</param>
    public Evaluator ToMap(Evaluator? test, Evaluator transform) => run =>
    {
        var members = new Dictionary<object, object?>();
        CelError? problem = null;
        foreach (var _ in Iterate(run, value => problem = value))
        {
            var matches = test is null ? true : test(run);
            if (matches is not bool holds) return matches as CelError ?? CelError.NoOverload;
            if (!holds) continue;
            var member = transform(run);
            if (member is CelError) return member;
            members[run.Variables[slot]!] = member;
        }

        return problem is null ? MapValue.Of(members) : problem;
    };

    /// <summary>Transforms each element into a map and merges the results. A duplicate key is an error.</summary>
    /// <param name="test">Null accepts every element.</param>
    public Evaluator MergeMaps(Evaluator? test, Evaluator transform)
    {
        var collect = ToList(test, transform);
        return run =>
        {
            var collected = collect(run);
            if (collected is not ListValue maps) return collected;
            var members = new Dictionary<object, object?>();
            foreach (var item in maps.Items())
            {
                if (item is not MapValue map) return CelError.NoOverload;
                if (!run.Budget.Spend(map.Count)) return CelError.CostLimitExceeded;
                foreach (var key in map.Keys)
                {
                    if (!map.TryGet(key, out var value) || members.TryAdd(key, value)) continue;
                    return CelError.DuplicateKey(key);
                }
            }

            return MapValue.Of(members);
        };
    }

    // Yields once per element, after setting the iteration variables.
    private IEnumerable<int> Iterate(Evaluation run, Action<CelError> fail)
    {
        var value = range(run);
        var count = value switch
        {
            ListValue items => items.Count,
            MapValue members => members.Count,
            _ => 0,
        };
        if (value is not (ListValue or MapValue)) fail(value as CelError ?? CelError.NoOverload);
        var keys = (value as MapValue)?.Keys.GetEnumerator();
        for (var i = 0; i < count; i++)
        {
            if (!run.Budget.Spend(1))
            {
                fail(CelError.CostLimitExceeded);
                yield break;
            }

            if (keys is not null)
            {
                keys.MoveNext();
                run.Variables[slot] = keys.Current;
                if (hasTwoVariables)
                {
                    ((MapValue)value!).TryGet(keys.Current, out var member);
                    run.Variables[slot + 1] = member;
                }
            }
            else if (hasTwoVariables)
            {
                run.Variables[slot] = (long)i;
                run.Variables[slot + 1] = ((ListValue)value!)[i];
            }
            else run.Variables[slot] = ((ListValue)value!)[i];
            yield return i;
        }
    }
}
