namespace ControlPlane.Api.Expressions;

/// <summary>The comprehension macros, which iterate over a list or map.</summary>
/// <param name="range">The list or map.</param>
/// <param name="slot">The slot of the iteration variable, which holds a list element or map key.</param>
/// <param name="hasTwo">Whether there are two variables: the index or key, and the value in the next slot.</param>
internal sealed class Loops(Code range, int slot, bool hasTwo)
{
    /// <summary>Implements <c>all</c> and <c>exists</c>.</summary>
    /// <param name="decisive">The predicate result that short-circuits: false for <c>all</c>.</param>
    public Code Quantify(Code test, bool decisive) => run =>
    {
        Problem? problem = null;
        foreach (var _ in Steps(run, value => problem = value))
        {
            var value = test(run);
            if (ReferenceEquals(value, Problem.TooCostly)) return value;
            if (value is not bool holds) problem ??= value as Problem ?? Problem.NoOverload;
            else if (holds == decisive) return value;
        }

        return problem is null ? !decisive : problem;
    };

    /// <summary>Tests whether exactly one element satisfies the predicate.</summary>
    public Code ExistsOne(Code test) => run =>
    {
        var (count, problem) = (0, (Problem?)null);
        foreach (var _ in Steps(run, value => problem = value))
        {
            var value = test(run);
            if (value is not bool holds) return value as Problem ?? Problem.NoOverload;
            if (holds) count++;
        }

        return problem is null ? count == 1 : problem;
    };

    /// <summary>Filters and transforms the elements into a list.</summary>
    /// <param name="test">Null accepts every element.</param>
    /// <param name="transform">Null keeps the element unchanged.</param>
    public Code ToList(Code? test, Code? transform) => run =>
    {
        var (items, problem) = (new List<object?>(), (Problem?)null);
        foreach (var _ in Steps(run, value => problem = value))
        {
            var isMeant = test is null ? true : test(run);
            if (isMeant is not bool holds) return isMeant as Problem ?? Problem.NoOverload;
            if (!holds) continue;
            var item = transform is null ? run.Variables[slot] : transform(run);
            if (item is Problem) return item;
            items.Add(item);
        }

        return problem is null ? ListValue.Of(items) : problem;
    };

    /// <summary>Filters and transforms the elements into a map, keyed by their original key or index.</summary>
    /// <param name="test">Null accepts every element.</param>
    public Code ToMap(Code? test, Code transform) => run =>
    {
        var (members, problem) = (new Dictionary<object, object?>(), (Problem?)null);
        foreach (var _ in Steps(run, value => problem = value))
        {
            var isMeant = test is null ? true : test(run);
            if (isMeant is not bool holds) return isMeant as Problem ?? Problem.NoOverload;
            if (!holds) continue;
            var member = transform(run);
            if (member is Problem) return member;
            members[run.Variables[slot]!] = member;
        }

        return problem is null ? MapValue.Of(members) : problem;
    };

    /// <summary>Transforms each element into a map and merges the results. A duplicate key is an error.</summary>
    /// <param name="test">Null accepts every element.</param>
    public Code MergeMaps(Code? test, Code transform)
    {
        var collect = ToList(test, transform);
        return run =>
        {
            var collected = collect(run);
            if (collected is not ListValue maps) return collected;
            var members = new Dictionary<object, object?>();
            foreach (var item in maps.Items())
            {
                if (item is not MapValue map) return Problem.NoOverload;
                if (!run.Budget.Spend(map.Count)) return Problem.TooCostly;
                foreach (var key in map.Keys)
                {
                    if (!map.TryGet(key, out var value) || members.TryAdd(key, value)) continue;
                    return new Problem($"insert failed: key {key} already exists");
                }
            }

            return MapValue.Of(members);
        };
    }

    // Yields once per element, after setting the iteration variables.
    private IEnumerable<int> Steps(Evaluation run, Action<Problem> fail)
    {
        var value = range(run);
        var count = value switch
        {
            ListValue items => items.Count,
            MapValue members => members.Count,
            _ => 0,
        };
        if (value is not (ListValue or MapValue)) fail(value as Problem ?? Problem.NoOverload);
        var keys = (value as MapValue)?.Keys.GetEnumerator();
        for (var i = 0; i < count; i++)
        {
            if (!run.Budget.Spend(1))
            {
                fail(Problem.TooCostly);
                yield break;
            }

            if (keys is not null)
            {
                keys.MoveNext();
                run.Variables[slot] = keys.Current;
                if (hasTwo)
                {
                    ((MapValue)value!).TryGet(keys.Current, out var member);
                    run.Variables[slot + 1] = member;
                }
            }
            else if (hasTwo) (run.Variables[slot], run.Variables[slot + 1]) = ((long)i, ((ListValue)value!)[i]);
            else run.Variables[slot] = ((ListValue)value!)[i];
            yield return i;
        }
    }
}
