using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Cli;
using ControlPlane.Tooling.Messages;
using ControlPlane.TraceReplay;

namespace ControlPlane.Commands.Scheduling;

/// <summary><c>controlplane simulate</c>.</summary>
internal static class SimulateCommand
{
    private const string Both = "static|shared";

    // Beyond this load, additional pods would only stay pending.
    private const int LoadMax = 200;

    private const int JobsPerNode = 8;

    public static Command Create(Terminal terminal)
    {
        var nodes = new Option<string>("--nodes")
        {
            Description = "Node list with columns sn, cpu_milli, memory_mib, gpu, model",
            HelpName = "CSV",
        };
        var pods = new Option<string>("--trace")
        {
            Description = "Pod list with columns name, cpu_milli, memory_mib, num_gpu, gpu_milli, gpu_spec, qos",
            HelpName = "CSV",
        };
        var seeds = new Option<string>("--seeds")
        {
            Description = "Random seeds for the pod arrival order",
            HelpName = "FIRST-LAST",
            DefaultValueFactory = _ => "42-51",
        };
        var team = new Option<string?>("--team-column")
        {
            Description = "Trace column that identifies a pod's team (default: qos, if present)",
            HelpName = "NAME",
        };
        var policy = new Option<string>("--policy")
        {
            Description = "Placement policy: prices (as the scheduler uses) or best-fit",
            HelpName = "NAME",
            DefaultValueFactory = _ => "prices",
        };
        policy.AcceptOnlyFromAmong("prices", "best-fit");
        var window = new Option<int>("--window")
        {
            Description = "Defer up to this many pods that pack badly (default: 0, no pod is deferred)",
            HelpName = "PODS",
        };
        var load = new Option<int?>("--load")
        {
            Description = "Simulate pod churn instead, with this offered load as a percentage of capacity",
            HelpName = "PERCENT",
        };
        var compare = new Option<string?>("--compare")
        {
            Description = "Instead, compute the nodes needed with one pool per team (static), one pool for all "
                + "(shared), or both",
            HelpName = "static|shared",
            Arity = ArgumentArity.ZeroOrOne,
        };
        compare.AcceptOnlyFromAmong(Both, "static", "shared");
        var usage = new Option<string?>("--usage")
        {
            Description = "Instead of --nodes and --trace, replay usage through the predictor of revocable capacity: "
                + "one file per job, with a line of CPU and memory in percent of the request every five minutes",
            HelpName = "DIR",
        };
        var jobsPerNode = new Option<int?>("--jobs-per-node")
        {
            Description = $"With --usage, the number of jobs that share a node (default: {JobsPerNode})",
            HelpName = "N",
        };
        var chart = new Option<string?>("--svg")
        {
            Description = "With --compare or --usage, write a chart of usage over time",
            HelpName = "FILE",
        };
        var output = new OutputOption();
        var command = new CommandWithExamples("simulate",
            "Replay a cluster trace through the scheduler and report how well it packs the nodes.", """
            controlplane simulate --nodes nodes.csv --trace pods.csv
            controlplane simulate --nodes nodes.csv --trace pods.csv --load 95
            controlplane simulate --nodes nodes.csv --trace pods.csv --compare --svg pools.svg
            controlplane simulate --nodes nodes.csv --trace pods.csv --seeds 1-3 --policy best-fit -o json
            controlplane simulate --usage traces/ --svg reclaimed.svg
            """)
        {
            nodes, pods, seeds, window, load, policy, team, compare, usage, jobsPerNode, chart, output,
        };
        command.SetAction(parsed =>
        {
            var isJson = parsed.GetValue(output) == "json";
            if (parsed.GetValue(usage) is { } traces)
            {
                Option[] others = [nodes, pods, window, load, policy, team, compare];
                if (Array.Find(others, one => parsed.GetResult(one) is { Implicit: false }) is { } other)
                {
                    throw new UsageException($"{other.Name} cannot be combined with --usage");
                }

                var count = parsed.GetValue(jobsPerNode) ?? JobsPerNode;
                if (count < 1) throw new UsageException($"--jobs-per-node: {count} is invalid; must be 1 or more");
                var replay =
                    UsageReplay.Run(UsageTrace.ReadAll(traces), count, SeedRange.Parse(parsed.GetValue(seeds)!));
                Print(terminal, isJson ? replay.ToJson() : null, replay);
                if (parsed.GetValue(chart) is { } path) File.WriteAllText(path, UsageReplayChart.Draw(replay));
                return ExitCode.Success;
            }

            if (parsed.GetValue(jobsPerNode) is not null) throw new UsageException("--jobs-per-node requires --usage");
            if (parsed.GetValue(nodes) is null || parsed.GetValue(pods) is null)
            {
                throw new UsageException("--nodes and --trace are required, unless you specify --usage");
            }

            if (parsed.GetResult(compare) is not null)
            {
                Compare(terminal, parsed.GetValue(compare) ?? Both, parsed.GetValue(nodes)!, parsed.GetValue(pods)!,
                    parsed.GetValue(team), parsed.GetValue(chart), isJson);
                return ExitCode.Success;
            }

            if (parsed.GetValue(chart) is not null) throw new UsageException("--svg requires --compare or --usage");
            var name = parsed.GetValue(policy)!;
            var rule = name == "prices" ? PackingPolicy.Prices : PackingPolicy.BestFit;
            var windowMax = parsed.GetValue(window);
            if (windowMax < 0) throw new UsageException($"--window: {windowMax} is invalid; must be 0 or more");
            var range = SeedRange.Parse(parsed.GetValue(seeds)!);
            var loadPercent = parsed.GetValue(load);
            if (loadPercent is < 1 or > LoadMax)
            {
                throw new UsageException($"--load: {loadPercent} is not a percentage from 1 to {LoadMax}");
            }

            var trace = Trace.Read(parsed.GetValue(nodes)!, parsed.GetValue(pods)!, parsed.GetValue(team));
            if (loadPercent is { } percent)
            {
                if (windowMax > 0) throw new UsageException("--window cannot be combined with --load");
                var churn = new ChurnReport(trace, name, percent, range,
                    [.. range.Select(seed => ChurnSimulation.Run(trace, rule, seed, percent / 100.0))]);
                Print(terminal, isJson ? churn.ToJson() : null, churn);
                return ExitCode.Success;
            }

            var results = range.Select(seed => FillSimulation.Run(trace, rule, seed, windowMax)).ToList();
            var report = new FillReport(trace, name, range, results);
            Print(terminal, isJson ? report.ToJson() : null, report);
            return ExitCode.Success;
        });
        return command;
    }

    private static void Print(Terminal terminal, JsonObject? document, object text)
    {
        if (document is not null) terminal.Out.WriteJson(document);
        else terminal.Out.WriteLines($"{text}".ReplaceLineEndings("\n").Split('\n'));
    }

    private static void Compare(Terminal terminal, string which, string nodesPath, string podsPath, string? teamColumn,
        string? chartPath, bool isJson)
    {
        var nodes = Trace.Read(nodesPath, podsPath, teamColumn).Nodes;
        var hasGpus = nodes.Any(node => node.GpuCount > 0);
        var runs = Trace.ReadRuns(podsPath, teamColumn);
        // Ignore pods that request none of the measured resource, which would only obscure the others.
        runs.RemoveAll(run => (hasGpus ? run.Pod.GpuMilli : run.Pod.CpuMilli) == 0);
        if (runs.Count == 0)
        {
            var what = hasGpus ? "GPUs" : "CPU";
            throw new CommandException($"{podsPath}: no pod has a deletion_time and requests {what}");
        }

        var teams = runs.Select(run => run.Pod.Team).Distinct().Order(StringComparer.Ordinal).ToList();
        List<Pool> separate = which == "shared"
            ? []
            : teams.ConvertAll(team => Pool.Smallest(nodes, [team], runs.FindAll(run => run.Pod.Team == team)));
        var shared = which == "static" ? null : Pool.Smallest(nodes, teams, runs);
        var unit = hasGpus ? "GPUs" : "cores";
        var report = new PoolReport(separate, shared, unit);
        if (isJson) terminal.Out.WriteJson(report.ToJson());
        else new TablePrinter(terminal.Out).Print(report.ToRows());
        if (chartPath is null) return;
        var panels = new List<PoolPanel>();
        if (separate.Count > 0) panels.Add(new("One pool per team", separate));
        if (shared is not null) panels.Add(new("One shared pool", [shared]));
        File.WriteAllText(chartPath, PoolChart.Draw(panels, unit));
    }
}
