using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Usage;

/// <summary>
/// Collects usage history from the agents. It asks every node, because a workload's earlier pods may have run anywhere.
/// </summary>
internal sealed class UsageHistoryReader(ApiPipeline pipeline, AgentConnections agents) : IUsageHistory
{
    // Together these bound the memory of one request. A sample takes about 100 bytes of JSON.
    private const int SizeMaxBytes = 100_000_000, SampleSizeBytes = 100, AgentsAtOnce = 16;

    public async Task<UsageHistoryReport> ReadAsync(UsageHistoryQuery query, CancellationToken cancellationToken)
    {
        var nodes = (await ListAsync(Node.Resource, cancellationToken))
            .Select(record => ObjectKeys.NameOf(Node.Resource, record.Key.Span).Name)
            .Where(name => query.Node is null || name == query.Node).ToList();
        var createdAt = (await ListAsync(Namespace.Resource, cancellationToken)).Select(StoredObjects.ToDocument)
            .ToDictionary(one => one.Text("metadata", "name"), one => Timestamps.TryParse(
                one.Text("metadata", "creationTimestamp"), out var time) ? time.ToUnixTimeSeconds() : 0);
        var all = new List<UsageSeries>();
        var missing = nodes.ToHashSet();
        var sizeBytes = 0L;
        var parallel = new ParallelOptions
        {
            MaxDegreeOfParallelism = AgentsAtOnce,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForEachAsync(nodes.GroupBy(agents.Find), parallel, async (group, token) =>
        {
            if (group.Key is not { } agent) return;
            using var timeout = new CancellationTokenSource(UsageMetrics.AgentTimeout, pipeline.Context.Time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, token);
            var report = await UsageMetrics.ReadAsync(agent, new(0, query.Node) { History = query }, either.Token);
            if (report?.History is not { } history) return;
            var own = group.ToHashSet();
            var accepted = history.Where(series => own.Contains(series.Node) && IsVisible(series))
                .Select(series => series.WithBoundedNames()).ToList();
            lock (all)
            {
                missing.ExceptWith(own);
                all.AddRange(accepted);
                sizeBytes += accepted.Sum(one => one.NamesSizeBytes() + ((long)one.Samples.Count * SampleSizeBytes));
                if (sizeBytes <= SizeMaxBytes) return;
            }

            throw ApiErrors.BadRequest($"the usage history exceeds {SizeMaxBytes} bytes: select a namespace, "
                + "or use a larger stepSeconds or a smaller sinceSeconds");
        });
        return new()
        {
            Series = [.. all.OrderBy(series => series.Node, StringComparer.Ordinal)],
            MissingNodes = nodes.FindAll(missing.Contains),
        };

        // A namespace that was deleted and created again may belong to another team.
        bool IsVisible(UsageSeries series) => series.Namespace is null ? query.OfNodes
            : series.Samples is [.., var last] && createdAt.TryGetValue(series.Namespace, out var since)
                && last.Time + last.Seconds >= since;
    }

    private async Task<IEnumerable<Record>> ListAsync(ResourceDescriptor kind, CancellationToken cancellationToken) =>
        (await pipeline.ListAsync(
            new(Selection.Parse(kind, null, null, null), Freshness.Consistent), cancellationToken)).Records;
}
