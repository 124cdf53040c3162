using System.Runtime.CompilerServices;
using System.Text.Json;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Logs;

/// <summary>Merges the log history of all nodes by time. The caller authorizes the query.</summary>
internal sealed class LogHistoryReader(ApiPipeline pipeline, AgentConnections agents) : ILogHistory
{
    // Keeps a request within the message size that agents accept.
    private const int FilterLengthMax = 500;

    // Of 32 KiB each. The agents of one request share them, but each gets at least two.
    private const int BufferedChunksMax = 128;

    public async IAsyncEnumerable<HistoryLine> ReadAsync(
        HistoryQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Validate(query);
        var time = pipeline.Context.Time;
        var request = await RequestOfAsync(query, cancellationToken);
        var nodes = await pipeline.ListAsync(
            new(Selection.Parse(Node.Resource, null, null, null), Freshness.Consistent), cancellationToken);
        var byAgent = nodes.Records.Select(record => ObjectKeys.NameOf(Node.Resource, record.Key.Span).Name)
            .ToLookup(agents.Find);
        var agentCount = byAgent.Sum(group => group.Key is null ? group.Count() : 1);
        yield return new(time.GetUtcNow(), HistoryKind.Start, "") { AgentCount = agentCount };
        foreach (var node in byAgent[null])
        {
            yield return new(time.GetUtcNow(), HistoryKind.MissingNode, "its agent is not connected") { Node = node };
        }

        var window = 2 * Math.Max(1, BufferedChunksMax / 2 / Math.Max(1, byAgent.Count));
        var message = new AgentStreamMessage { OpenLog = request, Window = window };
        var readers = byAgent.Where(group => group.Key is not null)
            .Select(group => new NodeHistory(group.First(), group.Key!, message, time)).ToList();
        var heads = new PriorityQueue<(NodeHistory Reader, HistoryLine Line), long>();
        try
        {
            var firsts = await Task.WhenAll(readers.Select(reader => reader.ReadAsync(cancellationToken).AsTask()));
            foreach (var (reader, first) in readers.Zip(firsts)) Enqueue(reader, first);
            var left = query.Tail ?? long.MaxValue;
            while (heads.TryDequeue(out var head, out _))
            {
                yield return head.Line;
                if (!head.Line.IsNotice && --left <= 0) break;
                if (head.Line.Kind == HistoryKind.MissingNode) continue;
                Enqueue(head.Reader, await head.Reader.ReadAsync(cancellationToken));
            }
        }
        finally
        {
            await Task.WhenAll(readers.Select(reader => reader.DisposeAsync().AsTask()));
        }

        void Enqueue(NodeHistory reader, HistoryLine? line)
        {
            if (line is null) return;
            var order = line.Kind == HistoryKind.MissingNode ? long.MinValue : query.OrderOf(line.Time);
            heads.Enqueue((reader, line), order);
        }
    }

    private static void Validate(HistoryQuery query)
    {
        if (query.Namespace.Length == 0) throw ApiErrors.BadRequest("namespace: is required");
        if (query.Tail < 0) throw ApiErrors.BadRequest($"tailLines: must be 0 or more, not {query.Tail}");
        (string Name, string? Value)[] filters =
        [
            ("namespace", query.Namespace), ("app", query.App), ("source", query.Source), ("owner", query.Owner),
            ("container", query.Container), ("grep", query.Grep),
        ];
        if (Array.Find(filters, filter => filter.Value?.Length > FilterLengthMax) is (var name, { } value))
        {
            throw ApiErrors.BadRequest($"{name}: must have at most {FilterLengthMax} characters, not {value.Length}");
        }
    }

    private async Task<LogRequest> RequestOfAsync(HistoryQuery query, CancellationToken cancellationToken)
    {
        var stored = await pipeline.GetAsync(
            new(Namespace.Resource, null, query.Namespace), Freshness.Consistent, cancellationToken);
        var metadata = stored.ToDocument().Metadata();
        _ = Timestamps.TryParse(metadata.Text("creationTimestamp"), out var createdAt);
        var identity = new NamespaceIdentity(metadata.Text("uid"), createdAt);
        var request = new HistoryRequest(query, identity) { IsCompact = true };
        return new()
        {
            Id = 0,
            Namespace = query.Namespace,
            Pod = "",
            PodUid = "",
            NodeName = "",
            Container = "",
            History = JsonSerializer.Serialize(request, HistoryJson.Default.HistoryRequest),
        };
    }
}
