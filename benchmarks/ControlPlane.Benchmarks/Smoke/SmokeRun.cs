using System.Diagnostics;
using System.Reflection;
using BenchmarkDotNet.Attributes;

namespace ControlPlane.Benchmarks.Smoke;

/// <summary>
/// Runs every benchmark briefly, and checks that it works, is deterministic and stays within its allocation budget.
/// </summary>
/// <remarks>
/// A benchmark is a regular BenchmarkDotNet class whose methods return a result, which is hashed as a string. This
/// keeps the work from being optimized away, and a wrong result from being measured as a fast one. The printed times
/// are not valid measurements.
/// </remarks>
internal static class SmokeRun
{
    private const int CountedRuns = 2;

    /// <returns>The exit code: 0 on success, 1 on any failure.</returns>
    public static int Run(Assembly assembly, TextWriter output)
    {
        var budgets = Budgets.Load(Path.Combine(AppContext.BaseDirectory, "budgets.json"));
        var seen = new HashSet<string>();
        var failures = 0;
        foreach (var type in assembly.GetTypes()
            .Where(type => !type.IsAbstract).OrderBy(type => type.FullName, StringComparer.Ordinal))
        {
            foreach (var method in type.GetMethods()
                .Where(method => method.GetCustomAttribute<BenchmarkAttribute>() is not null))
            {
                foreach (var parameters in Combinations(type))
                {
                    var name = $"{type.Name}.{method.Name}{Text(parameters)}";
                    seen.Add(name);
                    if (!RunOne(name, type, method, parameters, budgets, output)) failures++;
                }
            }
        }

        foreach (var stale in budgets.Names.Except(seen))
        {
            output.WriteLine($"FAIL {stale}: has a budget but does not exist");
            failures++;
        }

        output.WriteLine($"{seen.Count} benchmarks, {failures} failed");
        return failures == 0 && seen.Count > 0 ? 0 : 1;
    }

    private static bool RunOne(
        string name, Type type, MethodInfo method,
            IReadOnlyDictionary<PropertyInfo, object> parameters, Budgets budgets, TextWriter output)
    {
        try
        {
            // Run twice from scratch. The results must match, and the second run, which is JIT-compiled, is counted.
            var first = Measure(type, method, parameters, isCounted: false);
            var second = Measure(type, method, parameters, isCounted: true);
            var operations = method.GetCustomAttribute<BenchmarkAttribute>()!.OperationsPerInvoke;
            var allocated = (double)second.AllocatedBytes / operations;
            var error = first.Response != second.Response
                ? $"returned {first.Response:x16}, then {second.Response:x16}" : budgets.Check(name, allocated);
            if (error is not null)
            {
                output.WriteLine($"FAIL {name}: {error}");
                return false;
            }

            var remark = budgets.IsGenerous(name, allocated) ? "  (the budget can be lowered)" : "";
            output.WriteLine($"ok   {name}: result {second.Response:x16}, {allocated:0.#} bytes and "
                + $"about {second.Elapsed.TotalMicroseconds / operations:0.##} us an operation{remark}");
            return true;
        }
        catch (Exception exception)
        {
            // Report the failure and continue with the other benchmarks.
            output.WriteLine($"FAIL {name}: {exception.GetBaseException()}");
            return false;
        }
    }

    private static (ulong Response, long AllocatedBytes, TimeSpan Elapsed) Measure(
        Type type, MethodInfo method, IReadOnlyDictionary<PropertyInfo, object> parameters, bool isCounted)
    {
        var instance = Activator.CreateInstance(type)!;
        foreach (var (property, value) in parameters) property.SetValue(instance, value);
        InvokeAll<GlobalSetupAttribute>(instance);
        try
        {
            var result = Hash(method.Invoke(instance, null));
            if (!isCounted) return (result, 0, TimeSpan.Zero);
            // Run again on the same state, now that buffers have grown. Use the minimum of a few runs, because on a
            // busy host the runtime sometimes allocates on this thread.
            var least = long.MaxValue;
            var fastest = TimeSpan.MaxValue;
            for (var count = 0; count < CountedRuns; count++)
            {
                var clock = Stopwatch.StartNew();
                var before = GC.GetAllocatedBytesForCurrentThread();
                method.Invoke(instance, null);
                least = Math.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
                if (clock.Elapsed < fastest) fastest = clock.Elapsed;
            }

            return (result, least, fastest);
        }
        finally
        {
            InvokeAll<GlobalCleanupAttribute>(instance);
        }
    }

    private static void InvokeAll<TAttribute>(object instance)
        where TAttribute : Attribute
    {
        foreach (var method in instance.GetType()
            .GetMethods().Where(method => method.GetCustomAttribute<TAttribute>() is not null))
            method.Invoke(instance, null);
    }

    private static IEnumerable<IReadOnlyDictionary<PropertyInfo, object>> Combinations(Type type)
    {
        IEnumerable<Dictionary<PropertyInfo, object>> combinations = [[]];
        foreach (var property in type.GetProperties().OrderBy(property => property.Name, StringComparer.Ordinal))
        {
            if (property.GetCustomAttribute<ParamsAttribute>() is not { } values) continue;
            combinations = combinations
                .SelectMany(known => values.Values.Select(value => new Dictionary<PropertyInfo, object>(known)
                {
                    [property] = value!,
                }))
                .ToList();
        }

        return combinations;
    }

    private static string Text(IReadOnlyDictionary<PropertyInfo, object> parameters) =>
        parameters.Count == 0 ? ""
            : $"({string.Join(", ", parameters.Select(pair => $"{pair.Key.Name}={pair.Value}"))})";

    /// <summary>Returns the FNV-1a hash of the result's string form.</summary>
    private static ulong Hash(object? result)
    {
        var hash = 14695981039346656037UL;
        foreach (var character in Convert.ToString(result, System.Globalization.CultureInfo.InvariantCulture) ?? "")
        {
            hash = (hash ^ character) * 1099511628211UL;
        }

        return hash;
    }
}
