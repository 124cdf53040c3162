using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Scheduling;

/// <summary><c>controlplane usage</c>: what each queue's pods have requested over time.</summary>
internal static class UsageCommand
{
    private const string WhyNone = "Usage is stored every five minutes, for pods with requests.";

    private const string WhyNoUsers = "The Jobs of users other than administrators are stored every five minutes, "
        + "with the feature usage-by-user. You see the users of the queues in which you may list pods.";

    public static Command Create(Terminal terminal)
    {
        var names = new ObjectArgument<string[]>("QUEUE", "queues")
        {
            Description = "Queues to show (default: that of --namespace, or else all).",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var periodOption = new Option<string?>("--period")
        {
            Description = $"In UTC: {UsagePeriod.Syntax}. By default, this month",
            HelpName = "PERIOD",
        };
        var byOption = new Option<string?>("--by") { Description = "One row for each queue (default), or each user" };
        byOption.AcceptOnlyFromAmong("queue", "user");
        var command = new CommandWithExamples("usage",
            "Show the CPU-, memory- and GPU-hours of each queue. They count requests, and include child queues.", """
            controlplane usage
            controlplane usage research --period yesterday
            controlplane usage research --by user
            controlplane usage --period 2026-01..2026-03 -o json
            """)
        {
            names, periodOption, byOption,
        };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var text = parsed.GetValue(periodOption) ?? "";
            var period = UsagePeriod.Parse(text, TimeProvider.System.GetUtcNow())
                ?? throw new InputException($"--period: \"{text}\" is not a period; use {UsagePeriod.Syntax}");
            using var cluster = options.Connect(parsed, terminal);
            var queues = await QueuesAsync(cluster, parsed.GetValue(names) ?? [], cancellationToken);
            var usages = await ReadAsync(cluster.Client, queues, cancellationToken);
            var isByUser = parsed.GetValue(byOption) == "user";
            var rows = isByUser
                ? RowsByUser(period, usages)
                : usages.ConvertAll(usage => new Row(period.HoursOf(usage), null));
            if (rows.Count == 0) terminal.Error.WriteLine($"No usage found. {(isByUser ? WhyNoUsers : WhyNone)}");
            if (json.IsWanted(parsed)) terminal.Out.WriteJson(JsonOf(period, rows));
            else if (rows.Count > 0) Print(terminal, period, rows);
            return ExitCode.Success;
        });
        return command;
    }

    private static async Task<string[]> QueuesAsync(Cluster cluster, string[] names, CancellationToken stop)
    {
        if (names.Length > 0 || !cluster.HasExplicitNamespace) return names;
        var space = await cluster.Client.GetAsync(new(Namespace.Resource, null, cluster.Namespace), stop);
        return [space.ToDocument().TextOrNull("metadata", "labels", Queue.NamespaceLabel) ?? Queue.DefaultName];
    }

    private static async Task<List<QueueUsage>> ReadAsync(
        IResourceClient client, string[] names, CancellationToken cancellationToken)
    {
        if (names.Length == 0) return await ListAsync(client, cancellationToken);
        var found = new List<QueueUsage>();
        foreach (var name in names.Distinct())
        {
            found.Add(await client.FindAsync<QueueUsage>(null, name, cancellationToken)
                ?? throw new UserException($"no usage found for queue \"{name}\"; check its name. {WhyNone}"));
        }

        return found;
    }

    private static async Task<List<QueueUsage>> ListAsync(IResourceClient client, CancellationToken cancellationToken)
    {
        try
        {
            return await client.ListAsync<QueueUsage>(ListQuery.All, cancellationToken);
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            throw new UserException($"{denied.Message}; name the queues that you may read: controlplane usage QUEUE");
        }
    }

    // Without any user, the rest would only repeat the totals, and hide why there are none.
    private static List<Row> RowsByUser(UsagePeriod period, List<QueueUsage> usages)
    {
        var rows = new List<Row>();
        if (!usages.Exists(usage => period.HoursByUserOf(usage).Any())) return rows;
        foreach (var usage in usages)
        {
            rows.AddRange(period.HoursByUserOf(usage).Select(one => new Row(one.Hours, one.User)));
            if (period.UnattributedHoursOf(usage) is { } rest) rows.Add(new(rest, "<none>"));
        }

        return rows;
    }

    private static void Print(Terminal terminal, UsagePeriod period, List<Row> usages)
    {
        string[] keys = usages[0].User is null ? ["QUEUE"] : ["QUEUE", "USER"];
        var isMeasured = usages.Exists(row => row.Hours.GpuBusyPercent is not null);
        string[] measured = isMeasured ? ["GPU-BUSY", "GPU-MEMORY"] : [];
        List<string[]> rows = [[.. keys, "PERIOD", "CPU-HOURS", "GIB-HOURS", "GPU-HOURS", .. measured]];
        foreach (var (hours, user) in usages)
        {
            string[] names = user is null ? [hours.Queue] : [hours.Queue, user];
            string[] held = [$"{hours.Cpu:0.00}", $"{hours.MemoryGiB:0.00}", $"{hours.Gpu:0.00}"];
            string[] used = isMeasured ? [Percent(hours.GpuBusyPercent), Percent(hours.GpuMemoryPercent)] : [];
            rows.Add([.. names, $"{period}", .. held, .. used]);
        }

        new TablePrinter(terminal.Out).Print(rows);

        static string Percent(double? value) => value is null ? "-" : $"{value:0}%";
    }

    private static JsonObject JsonOf(UsagePeriod period, List<Row> usages) =>
        JsonOutput.ListOf(usages.Select(row => JsonOf(period, row.Hours, row.User)));

    private static JsonObject JsonOf(UsagePeriod period, UsageHours hours, string? user)
    {
        var item = new JsonObject
        {
            ["queue"] = hours.Queue,
            ["from"] = UsagePeriod.Format(period.First),
            ["to"] = UsagePeriod.Format(period.Last),
            ["cpuHours"] = Math.Round(hours.Cpu, 6),
            ["memoryGiBHours"] = Math.Round(hours.MemoryGiB, 6),
            ["gpuHours"] = Math.Round(hours.Gpu, 6),
        };
        if (hours.GpuBusyPercent is { } busy) item["gpuBusyPercent"] = Math.Round(busy, 1);
        if (hours.GpuMemoryPercent is { } memory) item["gpuMemoryPercent"] = Math.Round(memory, 1);
        if (user is not null) item["user"] = user;
        return item;
    }

    private sealed record Row(UsageHours Hours, string? User);
}
