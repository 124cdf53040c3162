using ControlPlane.Harness;
using ControlPlane.Nemesis.Cases;
using ControlPlane.Nemesis.Targets;
using ControlPlane.Nemesis.Workloads;

namespace ControlPlane.Nemesis;

/// <summary>
/// Runs real servers under injected faults and checks their clients' histories. See docs/internals/nemesis.md.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project tests/ControlPlane.Nemesis -- [--members 3] [--minutes 1 | --seconds 30] [--seed
/// 1] [--against controlplane|replica|etcd|dotnext] [--writers 64] [--readers 16] [--case NAME]</c>
/// </remarks>
internal static class NemesisCommand
{
    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var options = new RunOptions
        {
            MemberCount = arguments.Number("members", 3),
            Span = TimeSpan.FromSeconds(arguments.Number("seconds", arguments.Number("minutes", 1) * 60)),
            Seed = arguments.Number("seed", 1),
            Workload = new WorkloadOptions
            {
                WriterCount = arguments.Number("writers", 64),
                ReaderCount = arguments.Number("readers", 16),
            },
        };
        ITarget target = arguments.Choice("against", "controlplane", "replica", "etcd", "dotnext") switch
        {
            "replica" => new ReplicaTarget(),
            "etcd" => new EtcdTarget(),
            "dotnext" => new DotNextTarget(),
            _ => new ControlPlaneTarget(),
        };
        var caseName = arguments.Word("case", "");
        arguments.RejectOthers();
        if (caseName.Length > 0) return await RunCaseAsync(target, options, caseName);
        Console.WriteLine(
            $"nemesis against {target.Name}: {options.MemberCount} members, {options.Span.TotalSeconds:0} s, "
            + $"seed {options.Seed}, {options.Workload.WriterCount} writers, {options.Workload.ReaderCount} readers");
        await using var run = await NemesisRun.StartAsync(target, options);
        run.StartWork();
        await run.InjectAsync();
        return (await run.FinishAsync()).Count == 0 ? 0 : 1;
    }

    private static async Task<int> RunCaseAsync(ITarget target, RunOptions options, string name)
    {
        var cases = name == "all" ? CaseTable.All : [.. CaseTable.All.Where(known => known.Name == name)];
        if (cases.Count == 0)
        {
            throw new WrongWordException(
                $"--case {name}: use all, or one of {string.Join(", ", CaseTable.All.Select(known => known.Name))}");
        }

        var outcomes = new List<string>();
        foreach (var each in cases)
        {
            Console.WriteLine($"case {each.Name} against {target.Name}: {each.Proves}");
            var broken = await RunCaseAsync(target, options with { MemberCount = each.MemberCount }, each);
            outcomes.Add($"{(broken switch { null => "skipped", 0 => "passed", _ => "BROKEN" }),-9} {each.Name}");
        }

        foreach (var outcome in outcomes) Console.WriteLine(outcome);
        return outcomes.Any(outcome => outcome.StartsWith("BROKEN")) ? 1 : 0;
    }

    /// <returns>The number of violations, or null if the case cannot run here.</returns>
    private static async Task<int?> RunCaseAsync(ITarget target, RunOptions options, Case each)
    {
        await using var run = await NemesisRun.StartAsync(target, options);
        if (each.NeedsFaultLibrary && !run.Members.HasFaultLibrary)
        {
            Console.WriteLine("skipped: disk faults cannot be injected into this target here");
            return null;
        }

        if (!each.LosesWrites) run.StartWork();
        var broken = 0;
        try
        {
            await each.PlayAsync(new CaseContext(run));
        }
        catch (GuaranteeViolationException promise)
        {
            Console.WriteLine($"BROKEN: {promise.Message}");
            broken++;
        }

        return broken + (await run.FinishAsync()).Count;
    }
}
