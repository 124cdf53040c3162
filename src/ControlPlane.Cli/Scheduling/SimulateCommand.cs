using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Cli.Runtime;
using ControlPlane.TraceReplay;

namespace ControlPlane.Cli.Scheduling;

/// <summary><c>controlplane simulate</c>.</summary>
internal sealed class SimulateCommand(Terminal terminal)
{
    private const string Both = "static|shared";

    // Beyond this load, additional pods would only stay pending.
    private const int LoadMax = 200;

    private const int JobsPerNode = 8;

    private readonly Option<string> _nodes = new("--nodes")
    {
        Description = "Node list with columns sn, cpu_milli, memory_mib, gpu, model",
        HelpName = "CSV",
    };
    private readonly Option<string> _pods = new("--trace")
    {
        Description = "Pod list with columns name, cpu_milli, memory_mib, num_gpu, gpu_milli, gpu_spec, qos",
        HelpName = "CSV",
    };
    private readonly Option<string> _seeds = new("--seeds")
    {
        Description = "Random seeds for the pod arrival order",
        HelpName = "FIRST-LAST",
        DefaultValueFactory = _ => "42-51",
    };
    private readonly Option<string?> _team = new("--team-column")
    {
        Description = "Trace column that identifies a pod's team (default: qos, if present)",
        HelpName = "NAME",
    };
    private readonly Option<string> _policy = new("--policy")
    {
        Description = "Placement policy: prices (as the scheduler uses) or best-fit",
        HelpName = "NAME",
        DefaultValueFactory = _ => "prices",
    };
    private readonly Option<int> _window = new("--window")
    {
        Description = "Defer up to this many pods that pack badly (default: 0, no pod is deferred)",
        HelpName = "PODS",
    };
    private readonly Option<int?> _load = new("--load")
    {
        Description = "Simulate pod churn instead, with this offered load as a percentage of capacity",
        HelpName = "PERCENT",
    };
    private readonly Option<string?> _compare = new("--compare")
    {
        Description = "Instead, compute the nodes needed with one pool per team (static), one pool for all "
            + "(shared), or both",
        HelpName = "static|shared",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private readonly Option<string?> _usage = new("--usage")
    {
        Description = "Instead of --nodes and --trace, replay usage through the predictor of revocable capacity: "
            + "one file per job, with a line of CPU and memory in percent of the request every five minutes",
        HelpName = "DIR",
    };
    private readonly Option<int?> _jobsPerNode = new("--jobs-per-node")
    {
        Description = $"With --usage, the number of jobs that share a node (default: {JobsPerNode})",
        HelpName = "N",
    };
    private readonly Option<string?> _chart = new("--svg")
    {
        Description = "With --compare or --usage, write a chart of usage over time",
        HelpName = "FILE",
    };
    private readonly OutputOption _output = new();

    public static Command Create(Terminal terminal) => new SimulateCommand(terminal).Define();

    private CommandWithExamples Define()
    {
        _policy.AcceptOnlyFromAmong("prices", "best-fit");
        _compare.AcceptOnlyFromAmong(Both, "static", "shared");
        var command = new CommandWithExamples("simulate",
            "Replay a cluster trace through the scheduler. Reports how well it packs the nodes.", """
            controlplane simulate --nodes nodes.csv --trace pods.csv
            controlplane simulate --nodes nodes.csv --trace pods.csv --load 95
            controlplane simulate --nodes nodes.csv --trace pods.csv --compare --svg pools.svg
            controlplane simulate --nodes nodes.csv --trace pods.csv --seeds 1-3 --policy best-fit -o json
            controlplane simulate --usage traces/ --svg reclaimed.svg
            """)
        {
            _nodes, _pods, _seeds, _window, _load, _policy, _team, _compare, _usage, _jobsPerNode, _chart, _output,
        };
        command.SetAction(Run);
        return command;
    }

    private void Run(ParseResult parsed)
    {
        if (parsed.GetValue(_usage) is { } traces)
        {
            ReplayUsage(parsed, traces);
            return;
        }

        if (parsed.GetValue(_jobsPerNode) is not null) throw new InputException("--jobs-per-node requires --usage");
        if (parsed.GetValue(_nodes) is not { } nodesPath || parsed.GetValue(_pods) is not { } podsPath)
        {
            throw new InputException("--nodes and --trace are required, unless you specify --usage");
        }

        if (parsed.GetResult(_compare) is not null) ComparePools(parsed, nodesPath, podsPath);
        else Pack(parsed, nodesPath, podsPath);
    }

    private void ReplayUsage(ParseResult parsed, string traces)
    {
        Option[] others = [_nodes, _pods, _window, _load, _policy, _team, _compare];
        if (Array.Find(others, one => parsed.GetResult(one) is { Implicit: false }) is { } other)
        {
            throw new InputException($"{other.Name} cannot be combined with --usage");
        }

        var count = parsed.GetValue(_jobsPerNode) ?? JobsPerNode;
        if (count < 1) throw new InputException($"--jobs-per-node: {count} is invalid; must be 1 or more");
        var replay = UsageReplay.Run(UsageTrace.ReadAll(traces), count, SeedRange.Parse(parsed.GetValue(_seeds)!));
        Print(parsed, replay, replay.ToJson);
        if (parsed.GetValue(_chart) is { } path) File.WriteAllText(path, UsageReplayChart.Draw(replay));
    }

    // Fills the nodes once for each seed or, with --load, keeps replacing their pods.
    private void Pack(ParseResult parsed, string nodesPath, string podsPath)
    {
        if (parsed.GetValue(_chart) is not null) throw new InputException("--svg requires --compare or --usage");
        var policyName = parsed.GetValue(_policy)!;
        var policy = policyName == "prices" ? PackingPolicy.Prices : PackingPolicy.BestFit;
        var windowMax = parsed.GetValue(_window);
        if (windowMax < 0) throw new InputException($"--window: {windowMax} is invalid; must be 0 or more");
        var seeds = SeedRange.Parse(parsed.GetValue(_seeds)!);
        var loadPercent = parsed.GetValue(_load);
        if (loadPercent is < 1 or > LoadMax)
        {
            throw new InputException($"--load: {loadPercent} is not a percentage from 1 to {LoadMax}");
        }

        var trace = ReadTrace(nodesPath, podsPath, parsed.GetValue(_team));
        if (loadPercent is { } percent)
        {
            if (windowMax > 0) throw new InputException("--window cannot be combined with --load");
            var churn = new ChurnReport(trace, policyName, percent, seeds,
                [.. seeds.Select(seed => ChurnSimulation.Run(trace, policy, seed, percent / 100.0))]);
            Print(parsed, churn, churn.ToJson);
            return;
        }

        var results = seeds.Select(seed => FillSimulation.Run(trace, policy, seed, windowMax)).ToList();
        var report = new FillReport(trace, policyName, seeds, results);
        Print(parsed, report, report.ToJson);
    }

    private void ComparePools(ParseResult parsed, string nodesPath, string podsPath)
    {
        var which = parsed.GetValue(_compare) ?? Both;
        var teamColumn = parsed.GetValue(_team);
        var nodes = ReadTrace(nodesPath, podsPath, teamColumn).Nodes;
        var hasGpus = nodes.Any(node => node.GpuCount > 0);
        var runs = Trace.ReadRuns(podsPath, teamColumn);
        // Ignore pods that request none of the measured resource, which would only obscure the others.
        runs.RemoveAll(run => (hasGpus ? run.Pod.GpuMilli : run.Pod.CpuMilli) == 0);
        if (runs.Count == 0)
        {
            var what = hasGpus ? "GPUs" : "CPU";
            throw new UserException($"{podsPath}: no pod has a deletion_time and requests {what}");
        }

        var teams = runs.Select(run => run.Pod.Team).Distinct().Order(StringComparer.Ordinal).ToList();
        List<Pool> separate = which == "shared"
            ? []
            : teams.ConvertAll(team => Pool.Smallest(nodes, [team], runs.FindAll(run => run.Pod.Team == team)));
        var shared = which == "static" ? null : Pool.Smallest(nodes, teams, runs);
        var unit = hasGpus ? "GPUs" : "cores";
        var report = new PoolReport(separate, shared, unit);
        if (IsJson(parsed)) terminal.Out.WriteJson(report.ToJson());
        else new TablePrinter(terminal.Out).Print(report.ToRows());
        if (parsed.GetValue(_chart) is not { } chartPath) return;
        var panels = new List<PoolPanel>();
        if (separate.Count > 0) panels.Add(new("One pool per team", separate));
        if (shared is not null) panels.Add(new("One shared pool", [shared]));
        File.WriteAllText(chartPath, PoolChart.Draw(panels, unit));
    }

    private Trace ReadTrace(string nodesPath, string podsPath, string? teamColumn)
    {
        var trace = Trace.Read(nodesPath, podsPath, teamColumn);
        var models = trace.Nodes.Select(node => node.Model).ToHashSet();
        var unmatched = trace.Pods.Where(pod => pod.Models.Length > 0 && !models.Overlaps(pod.Models.Split('|')))
            .ToList();
        if (unmatched is [var first, ..])
        {
            terminal.Error.WriteLine($"warning: {podsPath}: the gpu_spec of {unmatched.Count} of its pods, such as "
                + $"\"{first.Models}\", matches no node; add it to the column model of {nodesPath}");
        }

        return trace;
    }

    private bool IsJson(ParseResult parsed) => parsed.GetValue(_output) == "json";

    private void Print(ParseResult parsed, object report, Func<JsonObject> toJson)
    {
        if (IsJson(parsed)) terminal.Out.WriteJson(toJson());
        else terminal.Out.WriteLines($"{report}".ReplaceLineEndings("\n").Split('\n'));
    }
}
