using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Jobs;

/// <param name="LastCount">How many of the newest jobs to show, or null for all.</param>
internal sealed record JobListing(bool IsJson, bool IsWide, int? LastCount);

/// <summary><c>job list</c>.</summary>
internal static class JobTable
{
    public static async Task<int> PrintAsync(
        Cluster cluster, Terminal terminal, JobListing listing, CancellationToken stop)
    {
        var store = new JobStore(cluster.Client, cluster.Namespace);
        var jobs = await store.ListAsync(stop);
        var events = await cluster.Client.ListAsync<Event>(store.FailedCreates, stop);
        var team = await store.FindVisibleAsync(new(Namespace.Resource, null, cluster.Namespace), stop);
        var queueName = team.TextOrNull("metadata", "labels", Queue.NamespaceLabel) ?? Queue.DefaultName;
        var queue = await store.FindVisibleAsync(new(Queue.Resource, null, queueName), stop);
        var pool = await store.FindPoolAsync(stop);
        var now = TimeProvider.System.GetUtcNow();
        var rows = JobRow.Of(jobs, events, queue, now);
        rows = rows.ConvertAll(row => row.WithReservation(queue.Object("status", "reservation"), now));
        if (listing.LastCount is { } count) rows = [.. rows.TakeLast(count)];
        if (listing.IsJson)
        {
            var items = new JsonArray([.. rows.Select(ToJson)]);
            terminal.Out.WriteJson(new JsonObject { ["items"] = items, ["pool"] = pool?.DeepClone() });
            return ExitCode.Success;
        }

        string[] headings = ["NAME", "USER", "STATE", "DONE", "FAILED", "PLACE", "LEFT", "GPUS", "AGE", "MESSAGE"];
        List<string[]> lines = [headings, .. rows.Select(row => CellsOf(row, now))];
        if (rows.Exists(row => row.UsedGpus is not null))
        {
            List<string[]> more = [["GPU-BUSY", "GPU-MEMORY"], .. rows.Select(UseOf)];
            lines = [.. lines.Zip(more, (cells, use) => (string[])[.. cells[..^1], .. use, cells[^1]])];
        }

        if (listing.IsWide)
        {
            List<string[]> more = [["DURATION", "NODES", "COMMAND"], .. rows.Select(row => DetailsOf(row.Job, now))];
            lines = [.. lines.Zip(more, (cells, details) => (string[])[.. cells[..^1], .. details, cells[^1]])];
        }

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
        MessageOf(row) ?? "",
    ];

    private static string[] UseOf(JobRow row) =>
        row.UsedGpus is { } use ? [$"{use.BusyPercent:0}%", $"{use.MemoryPercent:0}%"] : ["-", "-"];

    private static string[] DetailsOf(SubmittedJob job, DateTimeOffset now)
    {
        var start = job.Pods.Min(pod => pod.Status.StartTime);
        var end = job.Latest.IsFinished ? job.Latest.Status.Conditions.Max(one => one.LastTransitionTime) : now;
        var nodes = job.Pods.Where(pod => pod.IsBound && !TaskNotes.IsRejected(pod))
            .Select(pod => pod.Spec.NodeName!).Distinct();
        var command = job.Latest.Spec.Template.Spec.Containers.FirstOrDefault()?.Command ?? [];
        return
        [
            end - start is { } duration ? Durations.Age(duration) : "-",
            Excerpt.Of(string.Join(',', nodes.Order(StringComparer.Ordinal).DefaultIfEmpty("-")), 40),
            Excerpt.Of(string.Join(' ', command).Replace("$$", "$"), 60),
        ];
    }

    private static string? MessageOf(JobRow row) => row.State switch
    {
        JobState.Canceled when TaskNotes.CancelerOf(row.Job) is [_, ..] user => $"canceled{user}",
        JobState.Failed => row.Message ?? TaskNotes.FailureWithoutTaskOf(row.Job),
        _ => TaskNotes.WaitOf(row.Job) ?? row.Message,
    };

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
        ["gpuBusyPercent"] = row.UsedGpus?.BusyPercent,
        ["gpuMemoryMiB"] = row.UsedGpus?.UsedMiB,
        ["created"] = Timestamps.Format(row.Job.Attempts[0].Metadata.CreationTimestamp),
        ["message"] = MessageOf(row),
    };
}
