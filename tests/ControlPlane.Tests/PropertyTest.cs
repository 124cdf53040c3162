using CsCheck;

namespace ControlPlane.Tests;

/// <summary>
/// Checks a property on the same generated cases in every run. CsCheck's <c>Sample</c> draws new ones each time, even
/// with a seed. Set <c>PROPERTY_SEED</c> to try other cases.
/// </summary>
internal static class PropertyTest
{
    private const int DefaultCases = 100;

    public static readonly uint Seed = uint.Parse(Environment.GetEnvironmentVariable("PROPERTY_SEED") ?? "1");

    public static void ForAll<T>(
        this Gen<T> gen, Action<T> assert, int cases = DefaultCases, Func<T, string>? print = null)
    {
        var random = new PCG(1, Seed);
        for (var index = 0; index < cases; index++)
        {
            var state = random.ToString();
            try
            {
                assert(gen.Generate(random, null, out _));
            }
            catch (Exception)
            {
                // Replays the case, shrinks it, and throws with the smallest one.
                Check.Sample(gen, assert, seed: state, iter: cases, threads: 1, print: print);
                throw;
            }
        }
    }

    public static void ForAll<T1, T2>(this Gen<(T1, T2)> gen, Action<T1, T2> assert, int cases = DefaultCases) =>
        gen.ForAll(value => assert(value.Item1, value.Item2), cases);

    public static void ForAll<T1, T2, T3>(
        this Gen<(T1, T2, T3)> gen, Action<T1, T2, T3> assert, int cases = DefaultCases) =>
        gen.ForAll(value => assert(value.Item1, value.Item2, value.Item3), cases);

    public static void ForAll<T1, T2, T3, T4>(
        this Gen<(T1, T2, T3, T4)> gen, Action<T1, T2, T3, T4> assert, int cases = DefaultCases) =>
        gen.ForAll(value => assert(value.Item1, value.Item2, value.Item3, value.Item4), cases);

    public static void ForAll<T>(
        this Gen<T> gen, Func<T, bool> holds, int cases = DefaultCases, Func<T, string>? print = null) =>
        gen.ForAll(value => Assert.True(holds(value)), cases, print);

    public static void ForAll<T1, T2>(this Gen<(T1, T2)> gen, Func<T1, T2, bool> holds, int cases = DefaultCases) =>
        gen.ForAll(value => holds(value.Item1, value.Item2), cases);

    public static void ForAll<T1, T2, T3>(
        this Gen<(T1, T2, T3)> gen, Func<T1, T2, T3, bool> holds, int cases = DefaultCases) =>
        gen.ForAll(value => holds(value.Item1, value.Item2, value.Item3), cases);
}
