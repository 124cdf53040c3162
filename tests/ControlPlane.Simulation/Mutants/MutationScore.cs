using System.Collections.Concurrent;
using System.Globalization;
using ControlPlane.Harness;

namespace ControlPlane.Simulation.Mutants;

/// <summary>Applies each planted bug and checks that the simulator finds it.</summary>
internal static class MutationScore
{
    // A bug may cause a hang, but so can a busy host, so a timeout does not count as found.
    private static readonly TimeSpan BaseTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan TimeoutPerSeed = TimeSpan.FromSeconds(2);

    private const string ScenarioDirectory = "tests/ControlPlane.Simulation/ControlPlanes/Scenarios";

    private static readonly string[] SkippedExtensions = [".pdb", ".xml"];

    /// <param name="names">The mutants to run, or empty for all.</param>
    /// <returns>The exit code: 0 if all were found.</returns>
    public static int Run(IReadOnlyList<string> names, int threads)
    {
        var root = RepositoryRoot();
        var mutants = Mutant.All(root).Where(mutant => names.Count == 0 || names.Contains(mutant.Name)).ToList();
        if (names.Except(mutants.Select(mutant => mutant.Name)).FirstOrDefault() is { } unknown)
        {
            throw new WrongWordException(
                $"no mutant is named {unknown}; the names are those of the files in Mutants/");
        }

        var projects = mutants.Select(mutant => mutant.Project).Distinct()
            .ToDictionary(project => project, project => PatchedProject.Of(root, project));
        var results = new ConcurrentBag<(Mutant Mutant, bool IsFound, string Finding)>();
        var scratch = Directory.CreateTempSubdirectory("mutants-");
        try
        {
            Parallel.ForEach(mutants, new ParallelOptions { MaxDegreeOfParallelism = threads }, mutant =>
            {
                var (isFound, finding) = RunMutant(
                    root, mutant, projects[mutant.Project], scratch.CreateSubdirectory(mutant.Name).FullName);
                results.Add((mutant, isFound, finding));
                Console.WriteLine($"{(isFound ? "found   " : "SURVIVED")} {mutant.Class,2} {mutant.Name}: {finding}");
            });
        }
        finally
        {
            scratch.Delete(recursive: true);
        }

        Console.WriteLine($"\nmutation score: {results.Count(result => result.IsFound)} of {mutants.Count} found");
        return results.All(result => result.IsFound) ? 0 : 1;
    }

    public static string RepositoryRoot()
    {
        var start = new DirectoryInfo(AppContext.BaseDirectory);
        for (var directory = start; directory is not null; directory = directory.Parent)
        {
            if (File.Exists(Path.Combine(directory.FullName, "ControlPlane.sln"))) return directory.FullName;
        }

        throw new InvalidOperationException(
            $"no ControlPlane.sln above {AppContext.BaseDirectory}; run this from a clone of the repository");
    }

    private static (bool IsFound, string Finding) RunMutant(
        string root, Mutant mutant, PatchedProject project, string directory)
    {
        if (mutant.MatchCount(root) is var fits and not 1)
        {
            return (false, $"the text to find is there {fits} times in {mutant.SourcePath}; it must be once");
        }

        // Copy the build output and replace one assembly.
        foreach (var file in Directory.EnumerateFiles(AppContext.BaseDirectory))
        {
            if (SkippedExtensions.Contains(Path.GetExtension(file))) continue;
            File.Copy(file, Path.Combine(directory, Path.GetFileName(file)));
        }

        var inProject = mutant.SourcePath[$"src/{mutant.Project}/".Length..];
        if (project.Compile(inProject, mutant.Apply(root),
            Path.Combine(directory, $"{mutant.Project}.dll")) is { } problem)
        {
            return (false, $"does not compile:\n{problem}");
        }

        string[] search = mutant.Scenario is { } scenario
            ? ["scenario", Path.Combine(root, ScenarioDirectory, scenario)]
            :
            [
                mutant.Command, mutant.SeedCountMax.ToString(CultureInfo.InvariantCulture),
                mutant.Command == "seeds" ? "--threads" : "--processes", "1",
            ];
        string[] arguments = [Path.Combine(directory, "ControlPlane.Simulation.dll"), .. search];
        var timeout = BaseTimeout + (TimeoutPerSeed * mutant.SeedCountMax);
        var run = Tool.Run("dotnet", arguments, mutant.Scenario is null ? directory : root, timeout);
        Directory.Delete(directory, recursive: true);
        if (run.IsOverdue) return (false, $"still running after {timeout.TotalMinutes:F0} minutes");
        var first = run.Output.Split('\n')[0];
        if (mutant.Scenario is not null)
        {
            // Only a scenario that ran to completion reports a difference.
            return run.ExitCode != 0 && first.Contains(mutant.Scenario, StringComparison.Ordinal)
                ? (true, $"{mutant.Scenario} has different output")
                : (false, run.ExitCode == 0 ? $"{mutant.Scenario} has the expected output" : Shortened(run.Output));
        }

        if (run.ExitCode == Arguments.Rejected) return (false, $"the simulator did not run: {Shortened(first)}");
        if (run.ExitCode == 0) return (false, $"not seen in {mutant.SeedCountMax} seeds");
        // The line is "seed 12 at commit …: violation". The seed is also the number of seeds needed.
        var colon = first.IndexOf(": ", StringComparison.Ordinal);
        return first.StartsWith("seed ", StringComparison.Ordinal) && colon > 0
            ? (true, $"seed {first.Split(' ')[1]}, {Shortened(first[(colon + 2)..])}")
            : (true, $"the process exited with {run.ExitCode}: {Shortened(first)}");
    }

    private static string Shortened(string text) => text.Length <= 150 ? text : $"{text[..147]}...";
}
