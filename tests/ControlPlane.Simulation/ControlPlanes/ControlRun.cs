using System.Diagnostics;
using System.Globalization;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Mutants;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>Runs control plane seeds: <c>controlplane COUNT [--from FIRST] [--processes N | --twice]</c>.</summary>
internal static class ControlRun
{
    private const int NodeCountMax = 4;

    /// <summary>Runs seeds until the first failure.</summary>
    /// <param name="processCount">
    /// The number of parallel processes. Each run takes over its process's thread pool.
    /// </param>
    /// <returns>The exit code: 0 if all invariants held.</returns>
    public static int Run(ulong first, ulong count, int processCount)
    {
        if (processCount <= 1) return RunInProcess(first, count);
        var share = (count + (ulong)processCount - 1) / (ulong)processCount;
        var parts = Enumerable.Range(0, processCount)
            .Select(
                part =>
                    (
                        First: first + ((ulong)part * share),
                        Count: Math.Min(share, count - Math.Min(count, (ulong)part * share))))
            .Where(part => part.Count > 0).ToList();
        var results = new (int ExitCode, string Output, bool IsOverdue)[parts.Count];
        Parallel.For(
            0, parts.Count, index => results[index] = RunInChildProcess(parts[index].First, parts[index].Count));
        foreach (var (_, output, _) in results) Console.Write(output);
        return results.Max(result => result.ExitCode);
    }

    /// <summary>Runs the same seeds in two processes, which have different string hash seeds.</summary>
    /// <returns>The exit code: 0 if all invariants held and both made the same writes.</returns>
    public static int RunTwice(ulong first, ulong count)
    {
        var results = new (int ExitCode, string Output, bool IsOverdue)[2];
        Parallel.For(0, results.Length, index => results[index] = RunInChildProcess(first, count));
        foreach (var (_, output, _) in results) Console.Write(output);
        if (results.Any(result => result.ExitCode != 0)) return 1;
        if (results[0].Output.Split("print ")[1] == results[1].Output.Split("print ")[1]) return 0;
        Console.WriteLine("the two runs differ, so a seed would not replay: look for a loop over a table that is in"
            + " the order of hashes (ImmutableDictionary, ImmutableHashSet, ConcurrentDictionary)");
        return 1;
    }

    /// <summary>Runs seeds in a child process.</summary>
    public static (int ExitCode, string Output, bool IsOverdue) RunInChildProcess(ulong first, ulong count) => Tool.Run(
        "dotnet",
        [
            typeof(ControlRun).Assembly.Location, "controlplane", Text(count), "--from", Text(first), "--processes",
            "1",
        ],
        AppContext.BaseDirectory);

    private static string Text(ulong number) => number.ToString(CultureInfo.InvariantCulture);

    private static int RunInProcess(ulong first, ulong count)
    {
        SingleThread.Claim();
        var clock = Stopwatch.StartNew();
        var scratch = Directory.CreateTempSubdirectory("controlplane-simulation-");
        var simulated = TimeSpan.Zero;
        var writeCount = 0L;
        var print = 0UL;
        try
        {
            var directories = Enumerable.Range(0, NodeCountMax)
                .Select(number => scratch.CreateSubdirectory($"m{number}").FullName).ToList();
            for (var seed = first; seed < first + count; seed++)
            {
                var world = new ControlWorld(seed, directories, keepsLog: false);
                if (Failure(world) is not null)
                {
                    Report(seed, directories);
                    return 1;
                }

                simulated += world.Elapsed;
                writeCount += world.WriteCount;
                print = ulong.RotateLeft(print, 7) ^ world.RunFingerprint;
            }
        }
        finally
        {
            scratch.Delete(recursive: true);
        }

        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"seeds {first} to {first + count - 1}: all checks passed; {writeCount} writes in " +
            $"{simulated.TotalHours:F1} simulated hours, {clock.Elapsed.TotalSeconds:F1} s; print {print:x16}"));
        return 0;
    }

    private static Exception? Failure(ControlWorld world)
    {
        try
        {
            SingleThread.Run(world.Advance);
            return null;
        }
        catch (Exception failure)
        {
            return failure;
        }
    }

    // Rerun the seed with its event log.
    private static void Report(ulong seed, IReadOnlyList<string> directories)
    {
        var world = new ControlWorld(seed, directories, keepsLog: true);
        var failure = Failure(world);
        Console.WriteLine(
            $"seed {seed} at commit {SeedRun.Commit}: {failure?.Message ?? "it failed once, and not a second time"}");
        Console.WriteLine(world.Plan);
        Console.WriteLine(
            $"replay: dotnet run -c Release --project tests/ControlPlane.Simulation -- controlplane 1 --from {seed}");
        if (failure is not null and not GuaranteeViolationException) Console.WriteLine(failure);
        Console.WriteLine(string.Join('\n', world.EventLog));
    }
}
