using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Cli;
using ControlPlane.Client;
using ControlPlane.Health.Jobs;

namespace ControlPlane.Apps.Jobs;

/// <summary><c>job list</c>.</summary>
internal static class JobTable
{
    public static async Task<int> PrintAsync(Cluster cluster, Terminal terminal, bool isJson, CancellationToken stop)
    {
        var store = new JobStore(cluster.Client, cluster.Namespace);
        var jobs = await store.ListAsync(null, stop);
        var events = await cluster.Client.ListAsync<Event>(store.FailedCreates, stop);
        var team = await store.FindVisibleAsync(new(Namespace.Resource, null, cluster.Namespace), stop);
        var queueName = team.TextOrNull("metadata", "labels", Queue.NamespaceLabel) ?? Queue.DefaultName;
        var queue = await store.FindVisibleAsync(new(Queue.Resource, null, queueName), stop);
        var pool = await store.FindPoolAsync(stop);
        var now = TimeProvider.System.GetUtcNow();
        var rows = JobRow.Of(jobs, events, takesTurns: queue.Text("spec", "order") != "age", now);
        if (isJson)
        {
            var items = new JsonArray([.. rows.Select(ToJson)]);
            terminal.Out.WriteJson(new JsonObject { ["items"] = items, ["pool"] = pool?.DeepClone() });
            return ExitCode.Success;
        }

        string[] headings = ["NAME", "USER", "STATE", "DONE", "FAILED", "PLACE", "LEFT", "GPUS", "AGE", "MESSAGE"];
        List<string[]> lines = [headings, .. rows.Select(row => CellsOf(row, now))];
        if (rows.Count == 0) terminal.Error.WriteLine($"No jobs in the namespace \"{cluster.Namespace}\".");
        else new TablePrinter(terminal.Out).Print(lines);
        if (pool is null) return ExitCode.Success;
        var gpus = Free(JobRow.Gpu, amount => $"{amount.Value}");
        var cpus = Free("cpu", amount => $"{amount.MilliValue / 1000.0:0.#}");
        var memory = Free("memory", amount => ByteSize.Format(amount.Value));
        terminal.Error.WriteLine($"Free: {gpus} GPUs, {cpus} CPUs, {memory} of memory");
        return ExitCode.Success;

        string Free(string resource, Func<Quantity, string> format)
        {
            var free = Quantity.Parse(pool.TextOrNull("free", resource) ?? "0");
            var total = Quantity.Parse(pool.TextOrNull("total", resource) ?? "0");
            return $"{format(free)} of {format(total)}";
        }
    }

    private static string[] CellsOf(JobRow row, DateTimeOffset now) =>
    [
        row.Job.Name,
        row.Job.User ?? "-",
        $"{row.State}",
        $"{row.Job.Succeeded.Count}/{row.Job.Indexes.Count}",
        $"{row.Job.Failed.Count}",
        row.Place?.ToString() ?? "-",
        row.TimeLeft is { } left ? Durations.Age(left) : "-",
        $"{row.Gpus}",
        Durations.Age(now - row.Job.Attempts[0].Metadata.CreationTimestamp),
        row.Message ?? "",
    ];

    private static JsonObject ToJson(JobRow row) => new()
    {
        ["name"] = row.Job.Name,
        ["user"] = row.Job.User,
        ["state"] = $"{row.State}",
        ["tasks"] = row.Job.Indexes.Count,
        ["succeeded"] = row.Job.Succeeded.Count,
        ["failedIndexes"] = $"{row.Job.Failed}",
        ["place"] = row.Place,
        ["secondsLeft"] = (long?)row.TimeLeft?.TotalSeconds,
        ["gpus"] = row.Gpus,
        ["created"] = Timestamps.Format(row.Job.Attempts[0].Metadata.CreationTimestamp),
        ["message"] = row.Message,
    };
}
