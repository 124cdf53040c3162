using System.Diagnostics;
using System.Globalization;
using ControlPlane.Harness;
using ControlPlane.Simulation.ControlPlanes;
using ControlPlane.Simulation.Mutants;

namespace ControlPlane.Simulation;

/// <summary>
/// The test runner's entry point, with extra commands to run many seeds and to compute the mutation score.
/// </summary>
internal static class Program
{
    public static async Task<int> Main(string[] words) => await Arguments.RunAsync(async () => words switch
    {
        ["seeds", .. var rest] => Seeds(rest),
        ["controlplane", .. var rest] => WholeControlPlane(rest),
        ["scenario", _, ..] => ClusterStage.Play(words[1..]),
        ["mutants", .. var rest] => Mutants(rest),
        // Mirrors the entry point that the test runner would generate.
        _ when words.Any(word => word is "--server" or "--internal-msbuild-node") =>
            await Xunit.MicrosoftTestingPlatform.TestPlatformTestFramework.RunAsync(
                words, SelfRegisteredExtensions.AddSelfRegisteredExtensions),
        _ => await Xunit.Runner.InProc.SystemConsole.ConsoleRunner.Run(words),
    });

    /// <summary><c>controlplane COUNT [--from FIRST] [--processes N] [--twice]</c></summary>
    private static int WholeControlPlane(string[] words)
    {
        var arguments = new Arguments(words);
        var count = arguments.Count(200UL);
        var first = arguments.Number("from", 1UL);
        var processes = arguments.Number("processes", Environment.ProcessorCount);
        var isTwice = arguments.Has("twice");
        arguments.RejectOthers();
        return isTwice ? ControlRun.RunTwice(first, count) : ControlRun.Run(first, count, processes);
    }

    /// <summary><c>mutants [NAME…] [--threads N]</c></summary>
    private static int Mutants(string[] words)
    {
        var names = words.TakeWhile(word => !word.StartsWith('-')).ToList();
        var arguments = new Arguments(words[names.Count..]);
        var threads = arguments.Number("threads", Environment.ProcessorCount);
        arguments.RejectOthers();
        return MutationScore.Run(names, threads);
    }

    /// <summary>
    /// <c>seeds COUNT [--from FIRST] [--threads N]</c>: runs that many seeds and stops at the first failure.
    /// </summary>
    private static int Seeds(string[] words)
    {
        var arguments = new Arguments(words);
        var count = arguments.Count(200UL);
        var first = arguments.Number("from", 1UL);
        var threads = arguments.Number("threads", Environment.ProcessorCount);
        arguments.RejectOthers();
        var clock = Stopwatch.StartNew();
        var simulatedMicroseconds = 0L;
        var done = 0;
        SeedRun? failed = null;
        Parallel.For(0, (long)count, new ParallelOptions { MaxDegreeOfParallelism = threads }, (number, loop) =>
        {
            if (loop.ShouldExitCurrentIteration) return;
            var run = SeedRun.Of(first + (ulong)number, keepsLog: false);
            Interlocked.Add(ref simulatedMicroseconds, run.SimulatedMicroseconds);
            Interlocked.Increment(ref done);
            if (run.Failure is null) return;
            Interlocked.CompareExchange(ref failed, run, null);
            loop.Stop();
        });
        if (failed is not null) Console.WriteLine(SeedRun.Of(failed.Seed, keepsLog: true).Report());
        var seconds = simulatedMicroseconds / 1_000_000.0;
        var cpuSeconds = Process.GetCurrentProcess().TotalProcessorTime.TotalSeconds;
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{done} seeds at {SeedRun.Commit}: {seconds:F0} simulated seconds in {clock.Elapsed.TotalSeconds:F1} s " +
            $"({cpuSeconds:F1} s of CPU, {seconds / cpuSeconds:F0} a second of CPU)"));
        Console.WriteLine(failed is null ? "all checks passed" : $"seed {failed.Seed} failed");
        return failed is null ? 0 : 1;
    }
}
