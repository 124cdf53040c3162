using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Simulating;
using ControlPlane.Terminals;

namespace ControlPlane.Commands;

/// <summary><c>controlplane simulate</c>.</summary>
internal static class SimulateCommand
{
    private const string Both = "static|shared";

    // More pods than this would only wait.
    private const int LoadMax = 200;

    public static Command Create(Terminal terminal)
    {
        var nodes = new Option<string>("--nodes")
        {
            Description = "Nodes: sn, cpu_milli, memory_mib, gpu, model",
            HelpName = "CSV",
            Required = true,
        };
        var pods = new Option<string>("--trace")
        {
            Description = "Pods: name, cpu_milli, memory_mib, num_gpu, gpu_milli, gpu_spec, qos",
            HelpName = "CSV",
            Required = true,
        };
        var seeds = new Option<string>("--seeds")
        {
            Description = "Orders in which the pods arrive",
            HelpName = "FIRST-LAST",
            DefaultValueFactory = _ => "42-51",
        };
        var team = new Option<string?>("--team-column")
        {
            Description = "Column of the trace that says whose pod it is (default: qos, if there is one)",
            HelpName = "NAME",
        };
        var policy = new Option<string>("--policy")
        {
            Description = "Rule by which nodes are chosen: prices (the scheduler's own) or best-fit",
            HelpName = "NAME",
            DefaultValueFactory = _ => "prices",
        };
        policy.AcceptOnlyFromAmong("prices", "best-fit");
        var window = new Option<int>("--window")
        {
            Description = "Pods that fit badly beside others wait until so many do (default: 0, no pod waits)",
            HelpName = "PODS",
        };
        var load = new Option<int?>("--load")
        {
            Description = "Instead: pods come and go, so many that they would hold this part of the nodes",
            HelpName = "PERCENT",
        };
        var compare = new Option<string?>("--compare")
        {
            Description = "Instead: the nodes that the pods need with a pool for each team (static), with one for all "
                + "(shared), or both",
            HelpName = "static|shared",
            Arity = ArgumentArity.ZeroOrOne,
        };
        compare.AcceptOnlyFromAmong(Both, "static", "shared");
        var picture = new Option<string?>("--svg")
        {
            Description = "With --compare: draws the pools over time",
            HelpName = "FILE",
        };
        var output = new Option<string?>("--output", "-o") { Description = "json (default: text)", HelpName = "FORM" };
        output.AcceptOnlyFromAmong("json");
        var command = new TaughtCommand("simulate",
            "Fills the nodes of a recorded cluster with its pods, by the scheduler of this program.", """
            controlplane simulate --nodes nodes.csv --trace pods.csv
            controlplane simulate --nodes nodes.csv --trace pods.csv --load 95
            controlplane simulate --nodes nodes.csv --trace pods.csv --compare --svg pools.svg
            controlplane simulate --nodes nodes.csv --trace pods.csv --seeds 1-3 --policy best-fit -o json
            """)
        {
            nodes, pods, seeds, window, load, policy, team, compare, picture, output,
        };
        command.SetAction(parsed =>
        {
            var isJson = parsed.GetValue(output) == "json";
            if (parsed.GetResult(compare) is not null)
            {
                Compare(terminal, parsed.GetValue(compare) ?? Both, parsed.GetValue(nodes)!, parsed.GetValue(pods)!,
                    parsed.GetValue(team), parsed.GetValue(picture), isJson);
                return ExitCode.Done;
            }

            if (parsed.GetValue(picture) is not null) throw new UsageException("--svg: only --compare draws a picture");
            var name = parsed.GetValue(policy)!;
            var rule = name == "prices" ? PackingRule.Prices : PackingRule.BestFit;
            var windowMax = parsed.GetValue(window);
            if (windowMax < 0) throw new UsageException($"--window: {windowMax} pods cannot wait; give 0 or more");
            var range = SeedRange.Parse(parsed.GetValue(seeds)!);
            var loadPercent = parsed.GetValue(load);
            if (loadPercent is < 1 or > LoadMax)
            {
                throw new UsageException($"--load: {loadPercent} is not a number of percent from 1 to {LoadMax}");
            }

            var trace = Trace.Read(parsed.GetValue(nodes)!, parsed.GetValue(pods)!, parsed.GetValue(team));
            if (loadPercent is { } percent)
            {
                if (windowMax > 0) throw new UsageException("--window: pods that come and go do not wait (--load)");
                var churn = new ChurnReport(trace, name, percent, range,
                    [.. range.Select(seed => ChurnGame.Play(trace, rule, seed, percent / 100.0))]);
                Print(terminal, isJson ? churn.ToJson() : null, churn);
                return ExitCode.Done;
            }

            var games = range.Select(seed => FillGame.Play(trace, rule, seed, windowMax)).ToList();
            var report = new FillReport(trace, name, range, games);
            Print(terminal, isJson ? report.ToJson() : null, report);
            return ExitCode.Done;
        });
        return command;
    }

    private static void Print(Terminal terminal, JsonObject? document, object text) =>
        terminal.Out.WriteLine(document?.ToJsonString(new() { WriteIndented = true }) ?? text.ToString());

    private static void Compare(Terminal terminal, string which, string nodesPath, string podsPath, string? teamColumn,
        string? picturePath, bool isJson)
    {
        var nodes = Trace.Read(nodesPath, podsPath, teamColumn).Nodes;
        var hasGpus = nodes.Any(node => node.GpuCount > 0);
        var runs = Trace.ReadRuns(podsPath, teamColumn);
        // Pods that need nothing that is counted would only hide the others.
        runs.RemoveAll(run => (hasGpus ? run.Pod.GpuMilli : run.Pod.CpuMilli) == 0);
        if (runs.Count == 0)
        {
            var what = hasGpus ? "GPUs" : "CPU";
            throw new CommandException($"{podsPath}: no pod has a deletion_time and asks for {what}");
        }

        var teams = runs.Select(run => run.Pod.Team).Distinct().Order(StringComparer.Ordinal).ToList();
        List<Pool> separate = which == "shared"
            ? []
            : teams.ConvertAll(team => Pool.Smallest(nodes, [team], runs.FindAll(run => run.Pod.Team == team)));
        var shared = which == "static" ? null : Pool.Smallest(nodes, teams, runs);
        var unit = hasGpus ? "GPUs" : "cores";
        var report = new PoolReport(separate, shared, unit);
        if (isJson) terminal.Out.WriteLine(report.ToJson().ToJsonString(new() { WriteIndented = true }));
        else new TableText(terminal.Out).Print(report.ToRows());
        if (picturePath is null) return;
        var panels = new List<PoolPanel>();
        if (separate.Count > 0) panels.Add(new("A pool for each team", separate));
        if (shared is not null) panels.Add(new("One pool for all", [shared]));
        File.WriteAllText(picturePath, PoolPicture.Draw(panels, unit));
    }
}
