using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>
/// Serves <see cref="TaskResult.Path"/> for a <c>namespace</c>. GET lists each node's results, or with <c>job</c>,
/// <c>node</c> and <c>result</c> returns one as a gzipped tar archive. DELETE removes the results of deleted Jobs.
/// </summary>
/// <remarks>Only those of existing Jobs are served, so a later namespace of the same name reads nothing.</remarks>
internal sealed class JobResultsEndpoint(ApiPipeline pipeline, AgentSessions sessions)
{
    // Each session costs the server a TLS handshake.
    private const int ConcurrentNodesMax = 16;

    // A host that has just died still looks connected, and a client waits for 30 s.
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(15);

    /// <summary>Results are a container's files, so they need the same permission as <c>kubectl cp</c>.</summary>
    public static AccessRequest AccessOf(HttpRequest request) =>
        AccessRequest.For("create", Pod.Resource, request.Text("namespace"), subresource: "exec");

    public async Task ServeAsync(HttpContext http)
    {
        var request = http.Request;
        var stop = http.RequestAborted;
        var deletes = request.Method == HttpMethods.Delete;
        if (!deletes && request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var @namespace = request.Text("namespace");
        if (@namespace.Length == 0) throw ApiErrors.BadRequest("namespace: is required");
        http.Response.Headers.CacheControl = "no-cache, private";
        if (!deletes && request.Text("result").Length > 0)
        {
            await ExportAsync(http, @namespace);
            return;
        }

        var nodes = await ListAsync(@namespace, _ => true, stop);

        // After the results, so that those of a new Job do not look orphaned.
        var uids = await ListJobUidsAsync(@namespace, stop);
        if (deletes) await ForEachAsync(nodes, DeleteOrphansAsync, stop);
        var items = nodes.Select(node => node.ToJson(uids));
        http.Response.ContentType = "application/json";
        var document = new JsonObject { ["nodes"] = new JsonArray([.. items]) };
        await http.Response.Body.WriteAsync(JsonBytes.Of(document), stop);

        async Task DeleteOrphansAsync(NodeResults node)
        {
            foreach (var uid in node.Results.Select(result => $"{result.JobUid}").Except(uids))
            {
                await TransferAsync(node.Name, @namespace, TaskResult.Delete, uid, Stream.Null, stop);
            }
        }
    }

    public async Task<HashSet<string>> ListJobUidsAsync(string @namespace, CancellationToken stop)
    {
        var jobs = await pipeline.ListAsync(
            new(Selection.Parse(Job.Resource, @namespace, null, null), Freshness.Consistent), stop);
        return [.. jobs.Records.Select(record => StoredObjects.ToDocument(record).Text("metadata", "uid"))];
    }

    /// <param name="isAsked">Selects among the nodes that are not fenced.</param>
    public async Task<List<NodeResults>> ListAsync(string @namespace, Func<Node, bool> isAsked, CancellationToken stop)
    {
        var selection = Selection.Parse(Node.Resource, null, $"!{Node.SimulatedLabel}", null);
        var stored = await pipeline.ListAsync(new(selection, Freshness.Consistent), stop);

        // The results of a fenced node count as lost.
        var nodes = stored.Records.Select(record => StoredObjects.ToDocument(record).Deserialize(Node.TypeInfo)!)
            .Where(node => node.IsReady || !node.IsOutOfService).Where(isAsked)
            .Select(node => new NodeResults(node.Metadata.Name)).ToList();
        await ForEachAsync(nodes, async node =>
        {
            using var lines = new MemoryStream();
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
            limit.CancelAfter(ListTimeout);
            await TransferAsync(node.Name, @namespace, TaskResult.List, "all", lines, limit.Token);
            var ids = Encoding.ASCII.GetString(lines.ToArray()).Split('\n');
            node.Results.AddRange(ids.Select(TaskResult.Parse).OfType<TaskResult>());
            var marks = ids.Where(id => id.StartsWith(TaskResult.IncompletePrefix, StringComparison.Ordinal));
            node.IncompleteIds.UnionWith(marks.Select(mark => mark[TaskResult.IncompletePrefix.Length..]));
        }, stop);
        return nodes;
    }

    private async Task ExportAsync(HttpContext http, string @namespace)
    {
        var stop = http.RequestAborted;
        var id = http.Request.Text("result");
        var job = await pipeline.GetAsync(
            new(Job.Resource, @namespace, http.Request.Text("job")), Freshness.Consistent, stop);
        if ($"{TaskResult.Parse(id)?.JobUid}" != job.ToDocument().Text("metadata", "uid"))
        {
            throw ApiErrors.BadRequest($"result: \"{id}\" is not of this Job; list the results again");
        }

        await SendAsync(http, @namespace, TaskResult.Export);
    }

    /// <summary>Responds with the <c>result</c> that the request names, which the caller has checked.</summary>
    public async Task SendAsync(HttpContext http, string @namespace, string operation)
    {
        var request = http.Request;
        try
        {
            http.Response.ContentType = "application/gzip";
            await TransferAsync(request.Text("node"), @namespace, operation, request.Text("result"),
                http.Response.Body, http.RequestAborted);
        }
        catch (Exception failure) when (failure is IOException or WebSocketException)
        {
            if (!http.Response.HasStarted) throw ApiErrors.ServiceUnavailable(failure.Message);

            // The client must not take a part for the whole.
            http.Abort();
        }
    }

    private async Task TransferAsync(
        string node, string @namespace, string operation, string argument, Stream output, CancellationToken stop)
    {
        var request = new SessionRequest
        {
            Namespace = @namespace,
            Pod = "",
            PodUid = "",
            Volume = argument,
            VolumeOperation = operation,
        };
        await using var session = await sessions.OpenAsync(node, request, stop);
        await new TransferSocket(session.Socket).ReceiveResultAsync(output, _ => { }, stop);
    }

    private static Task ForEachAsync(List<NodeResults> nodes, Func<NodeResults, Task> work, CancellationToken stop)
    {
        var options = new ParallelOptions { MaxDegreeOfParallelism = ConcurrentNodesMax, CancellationToken = stop };
        return Parallel.ForEachAsync(nodes, options, async (node, _) =>
        {
            try
            {
                await work(node);
            }
            catch (Exception failure) when (failure is ApiException || SessionEnd.Is(failure))
            {
                node.Error = failure switch
                {
                    // A list cannot fail in an agent that knows the operation.
                    TransferException when node.Results.Count == 0 => "its agent keeps no results; upgrade it",
                    OperationCanceledException => "its agent does not respond; try again",
                    _ => failure.Message,
                };
            }
        });
    }

    internal sealed record NodeResults(string Name)
    {
        public List<TaskResult> Results { get; } = [];

        public HashSet<string> IncompleteIds { get; } = [];

        public string? Error { get; set; }

        public JsonObject ToJson(HashSet<string> jobUids)
        {
            var ids = Results.Where(result => jobUids.Contains($"{result.JobUid}")).Select(result => $"{result}");
            var json = new JsonObject { ["name"] = Name, ["error"] = Error };
            json.SetTexts("results", [.. ids]);
            return json;
        }
    }
}
