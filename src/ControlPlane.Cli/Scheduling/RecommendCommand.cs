using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.Cli.Objects;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;
using ControlPlane.Client.Sizing;

namespace ControlPlane.Cli.Scheduling;

/// <summary><c>controlplane recommend</c>: compares requests with usage, and prints patches for them.</summary>
internal static class RecommendCommand
{
    private const int MissingNodesShown = 5;

    public static Command Create(Terminal terminal)
    {
        var names = new Argument<string[]>("WORKLOAD")
        {
            Description = "Workloads such as deployment/web (default: all in the namespace).",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var everywhere = new Option<bool>("--all-namespaces", "-A") { Description = "Include all namespaces" };
        var minimum = new DurationOption("--min-history", "Usage history that a suggestion needs",
            $"{Recommender.DefaultHistoryMin.TotalHours}h");
        var command = new CommandWithExamples("recommend",
            "Suggest CPU and memory requests from what workloads have used. Changes nothing.",
            "controlplane recommend -A\ncontrolplane recommend deployment/web --min-history 1h")
        {
            names,
            everywhere,
            minimum,
        };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var historyMin = minimum.Get(parsed);
            using var cluster = options.Connect(parsed, terminal);
            var place = parsed.GetValue(everywhere) ? null : cluster.Namespace;
            var workloads = await FindAsync(cluster, parsed.GetValue(names) ?? [], place, cancellationToken);
            var all = new List<Recommendation>();
            var missing = new SortedSet<string>(StringComparer.Ordinal);
            foreach (var own in workloads.GroupBy(item => item.Namespace!).OrderBy(own => own.Key))
            {
                var recommender = await Recommender.ReadAsync(
                    cluster.Client, new UsageHistoryClient(cluster.Connection), own.Key, cancellationToken);
                missing.UnionWith(recommender.MissingNodes);
                all.AddRange(own.Select(item => recommender.For(item, historyMin)));
            }

            if (missing.Count > 0)
            {
                terminal.Error.WriteLine($"Warning: the history of {missing.Count} node(s) is missing, such as "
                    + $"{string.Join(", ", missing.Take(MissingNodesShown))}; start their agents");
            }

            if (json.IsWanted(parsed)) terminal.Out.WriteJson(JsonOf(all));
            else if (all.Count > 0) Print(terminal, all);
            else terminal.Error.WriteLine($"No workloads found{(place is null ? "" : $" in namespace {place}")}.");
            return ExitCode.Success;
        });
        return command;
    }

    private static async Task<List<ResourceObject>> FindAsync(
        Cluster cluster, string[] arguments, string? place, CancellationToken cancellationToken)
    {
        var found = new List<ResourceObject>();
        foreach (var (typed, names) in arguments.Length > 0
            ? await ResourceArguments.ParseAsync(arguments, cluster, cancellationToken)
            : [.. Recommender.Kinds.Select(kind => new ResourceArgument(kind, []))])
        {
            var kind = Recommender.Kinds.FirstOrDefault(one => one.QualifiedName == typed.QualifiedName)
                ?? throw new InputException($"there are no recommendations for {typed.Plural}; use one of "
                    + string.Join(", ", Recommender.Kinds.Select(one => one.Plural)));
            if (names.Count == 0)
            {
                var list = await cluster.Client.ListAsync(kind, new(place), cancellationToken);
                found.AddRange(list.Items.Where(Recommender.IsListed));
            }

            foreach (var name in names)
            {
                if (place is null) throw new InputException($"\"{name}\" needs a namespace; use -n instead of -A");
                found.Add(await cluster.Client.GetAsync(new(kind, place, name), cancellationToken));
            }
        }

        return found;
    }

    private static void Print(Terminal terminal, List<Recommendation> all)
    {
        List<string[]> rows =
            [["NAMESPACE", "WORKLOAD", "CONTAINER", "RESOURCE", "REQUESTED", "USED", "SUGGESTED", "HISTORY"]];
        rows.AddRange(all.SelectMany(one => one.Requests, (one, row) => (string[])
        [
            one.Workload.Namespace!, one.Name, row.Container, row.Resource, row.Requested?.ToString() ?? "<none>",
            row.Used?.ToString() ?? "-", SuggestionOf(row), HumanDuration.Format(one.History),
        ]));
        new TablePrinter(terminal.Out).Print(rows);
        foreach (var one in all.Where(one => one.Notes.Count > 0 || one.Patch is not null))
        {
            terminal.Out.WriteLine($"\n{one.Name} in {one.Workload.Namespace}:");
            foreach (var line in one.Notes.Append(one.Command).OfType<string>()) terminal.Out.WriteLine($"  {line}");
        }

        if (all.SelectMany(one => one.Requests).Any(row => row is { Used: not null, Suggested: null }))
        {
            terminal.Out.WriteLine();
            terminal.Out.WriteLine("For suggestions from a shorter history, lower --min-history.");
        }
    }

    private static string SuggestionOf(RequestSizing row) => row switch
    {
        { Suggested: null } => "-",
        { IsChange: true } => $"{row.Suggested}",
        _ => "keep",
    };

    private static JsonArray ArrayOf(IEnumerable<JsonNode?> items) => new(items.ToArray());

    private static JsonObject JsonOf(List<Recommendation> all) => new() { ["items"] = ArrayOf(all.Select(JsonOf)) };

    private static JsonObject JsonOf(Recommendation one) => new()
    {
        ["namespace"] = one.Workload.Namespace,
        ["workload"] = one.Name,
        ["historySeconds"] = (long)one.History.TotalSeconds,
        ["requests"] = ArrayOf(one.Requests.Select(row => new JsonObject
        {
            ["container"] = row.Container,
            ["resource"] = row.Resource,
            ["requested"] = row.Requested?.ToString(),
            ["used"] = row.Used?.ToString(),
            ["suggested"] = row.Suggested?.ToString(),
        })),
        ["notes"] = ArrayOf(one.Notes.Select(note => (JsonNode)note)),
        ["patch"] = one.Patch,
    };
}
