using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Jobs;

/// <summary>What the nodes have of a job's results.</summary>
/// <param name="Stored">The last run of each index.</param>
/// <param name="Missing">The indexes that have succeeded, but whose result no node has listed.</param>
/// <param name="Errors">One for each node that did not respond.</param>
internal sealed record JobResults(List<StoredResult> Stored, IndexSet Missing, List<string> Errors)
{
    /// <summary>The names of the nodes that did not respond.</summary>
    public List<string> Silent { get; private init; } = [];

    public static async Task<JobResults> ListAsync(Cluster cluster, SubmittedJob job, CancellationToken stop) =>
        Of(job, await RequestAsync(cluster, HttpMethod.Get, stop));

    /// <summary>Deletes the results of the namespace's deleted Jobs, and returns the nodes' errors.</summary>
    public static async Task<List<string>> DeleteOrphansAsync(Cluster cluster, CancellationToken stop) =>
        ErrorsIn(await RequestAsync(cluster, HttpMethod.Delete, stop));

    public static JobResults Of(SubmittedJob job, JsonNode? listing)
    {
        var attempts = job.Attempts.ToDictionary(attempt => attempt.Metadata.Uid);
        var all = new List<StoredResult>();
        foreach (var node in listing.Items("nodes"))
        {
            foreach (var result in node.Texts("results").Select(TaskResult.Parse).OfType<TaskResult>())
            {
                if (!attempts.TryGetValue($"{result.JobUid}", out var attempt)) continue;
                all.Add(new(result, attempt, node.Text("name")));
            }
        }

        var newestFirst = all.OrderByDescending(
            one => (SubmittedJob.RetryOf(one.Attempt), one.Id.CreatedSeconds, one.Id.HasSucceeded, one.Id.IsRunning));
        var stored = newestFirst.DistinctBy(one => one.Id.Index).OrderBy(one => one.Id.Index).ToList();
        var complete = IndexSet.From(stored.Where(one => one.Id.HasSucceeded).Select(one => one.Id.Index));
        var silent = listing.Items("nodes").Where(node => node.TextOrNull("error") is not null);
        return new(stored, job.Succeeded.Except(complete), ErrorsIn(listing))
        {
            Silent = [.. silent.Select(node => node.Text("name"))],
        };
    }

    private static List<string> ErrorsIn(JsonNode? listing) =>
    [
        .. listing.Items("nodes").Where(node => node.TextOrNull("error") is not null)
            .Select(node => $"node {node.Text("name")}: {node.Text("error")}"),
    ];

    private static async Task<JsonNode?> RequestAsync(Cluster cluster, HttpMethod method, CancellationToken stop)
    {
        var path = TaskResult.Path + QueryString.Of(("namespace", cluster.Namespace));
        return JsonNode.Parse(await cluster.Connection.FetchAsync(method, path, cancellationToken: stop));
    }
}

internal sealed record StoredResult(TaskResult Id, Job Attempt, string Node)
{
    public string Url => TaskResult.Path + QueryString.Of(
        ("namespace", Attempt.Metadata.Namespace), ("job", Attempt.Metadata.Name), ("node", Node), ("result", $"{Id}"));
}
