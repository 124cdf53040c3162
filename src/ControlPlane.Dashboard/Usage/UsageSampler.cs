using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Usage;

/// <summary>
/// Samples <c>metrics.k8s.io</c> for the objects whose pages are open. It has no timer, so it is idle without viewers.
/// The time before a page was opened comes from the agents' history.
/// </summary>
internal sealed class UsageSampler(
    IResourceClient client, IUsageHistory recorded, TimeProvider time, CancellationToken stopping)
{
    // Histories outlive their pages, so that a reload keeps the chart. The least recently polled is dropped.
    private const int SeriesMax = 64;

    // A sample is repeated no sooner than this multiple of its duration. Cluster size caps that delay, because in a
    // small cluster a slow sample is caused by the JIT or a busy host.
    private const int CooldownFactor = 100, ObjectsPerCooldownSecond = 1_000;

    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan GapMin = Saturating.Seconds(3L * RecordedUsage.StepSeconds);
    private static readonly TimeSpan SizingLifetime = TimeSpan.FromMinutes(1);
    private static readonly ResourceDescriptor NodeMetrics = MetricsOf("nodes");
    private static readonly ResourceDescriptor PodMetrics = MetricsOf("pods");

    private readonly RecordedUsage _recorded = new(client, recorded, stopping);
    private readonly Dictionary<(string Audience, string? Uid), Series> _series = [];

    /// <summary>
    /// Returns the history so far, and starts a sample if one is due. Never waits, because an agent may hang.
    /// </summary>
    /// <param name="item">The object to measure, or null for all nodes.</param>
    /// <param name="cluster">What the user may see.</param>
    /// <param name="audience">Equal for users who see the same objects.</param>
    public UsageHistory Poll(ResourceObject? item, ClusterSnapshot cluster, IDashboardUser user, string audience)
    {
        var isOfNodes = item is null || item.Resource == Node.Resource;
        var place = item?.Resource == Namespace.Resource ? item.Name : item?.Namespace;
        if (!user.May(new("list", isOfNodes ? NodeMetrics : PodMetrics, place))) return UsageHistory.Forbidden;
        lock (_series)
        {
            if (!_series.TryGetValue((audience, item?.Uid), out var series))
            {
                if (_series.Count == SeriesMax) _series.Remove(_series.MinBy(one => one.Value.PolledAt).Key);
                _series[(audience, item?.Uid)] = series = new();
            }

            series.PolledAt = time.GetTimestamp();
            if (series.Sampling is { IsCompleted: true } done)
            {
                series.Sampling = null;
                (series.History, series.DueAt) = done.GetAwaiter().GetResult();
            }

            if (series.Sampling is null && time.GetUptime() >= series.DueAt)
            {
                var history = series.History;
                series.Sampling = Task.Run(() => SampleAsync(history, item, cluster));
            }

            return series.History;
        }
    }

    private static ResourceDescriptor MetricsOf(string plural) =>
        KindTable.Served.All.First(kind => kind.Group == "metrics.k8s.io" && kind.Plural == plural);

    private static ComputeAmounts UsageOf(ResourceObject metrics)
    {
        var document = metrics.ToDocument();
        return ComputeAmounts.Sum(document.Items("containers").Append(document).Select(part => new ComputeAmounts(
            Quantity.TryParse(part.Text("usage", "cpu"), out var cpu) ? cpu.MilliValue : 0,
            Quantity.TryParse(part.Text("usage", "memory"), out var memory) ? memory.Value : 0, 0)));
    }

    private async Task<(UsageHistory, TimeSpan)> SampleAsync(
        UsageHistory history, ResourceObject? item, ClusterSnapshot cluster)
    {
        var start = time.GetUptime();
        Dictionary<ResourceKey, ComputeAmounts> latest = [];
        try
        {
            latest = await ReadAsync(item, cluster);
        }
        catch (Exception failure) when (failure is ApiException or OperationCanceledException)
        {
            // There is no leader, or the server is shutting down. The page reports that it has no metrics.
        }

        var now = time.GetUtcNow();
        var end = time.GetUptime();
        var cooldown = Math.Min(
            CooldownFactor * (end - start).TotalSeconds, (double)cluster.Items.Count / ObjectsPerCooldownSecond);
        var interval = Saturating.Seconds(Math.Max(IntervalMin.TotalSeconds, cooldown));
        var gapMin = 4 * interval > GapMin ? 4 * interval : GapMin;
        var sizing = history.Sizing;
        var hasGap = now - history.SampledAt > gapMin;
        if (item is not null && hasGap && await _recorded.PointsAsync(item, cluster, now) is [_, ..] points)
        {
            history = history with { Points = points };
        }

        if (item is not null && (sizing is null || now - sizing.ReadAt > SizingLifetime))
        {
            sizing = await _recorded.SizingAsync(item, now);
        }

        return (history.Add(now, latest, gapMin) with { Sizing = sizing, SampledAt = now }, end + interval);
    }

    private async Task<Dictionary<ResourceKey, ComputeAmounts>> ReadAsync(ResourceObject? item, ClusterSnapshot cluster)
    {
        if (item is null || item.Resource == Node.Resource)
        {
            var query = new ListQuery(FieldSelector: item is null ? null : $"metadata.name={item.Name}");
            return (await client.ListAsync(NodeMetrics, query, stopping)).Items
                .ToDictionary(node => new ResourceKey(Node.Resource, null, node.Name), UsageOf);
        }

        var pods = UsageScope.PodsOf(item.Key, cluster);
        var wanted = pods.Select(pod => pod.Key).ToHashSet();
        var lists = await Task.WhenAll(
            UsageScope.QueriesFor(pods).Select(query => client.ListAsync(PodMetrics, query, stopping)));
        return lists.SelectMany(list => list.Items)
            .Select(metrics => (Key: new ResourceKey(Pod.Resource, metrics.Namespace, metrics.Name), Metrics: metrics))
            .Where(pod => wanted.Contains(pod.Key)).ToDictionary(pod => pod.Key, pod => UsageOf(pod.Metrics));
    }

    private sealed class Series
    {
        public UsageHistory History { get; set; } = UsageHistory.Empty;

        public Task<(UsageHistory, TimeSpan)>? Sampling { get; set; }

        public TimeSpan DueAt { get; set; }

        public long PolledAt { get; set; }
    }
}
