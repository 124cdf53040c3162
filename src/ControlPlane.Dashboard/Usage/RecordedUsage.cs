using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Sizing;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Usage;

/// <summary>The input of a page's recommendations.</summary>
/// <param name="Recommender">Null if the history could not be read.</param>
/// <param name="Problem">Why the history is missing or incomplete, or null.</param>
internal sealed record SizingInput(Recommender? Recommender, string? Problem, DateTimeOffset ReadAt)
{
    // A page is rendered far more often than its workloads change.
    private readonly ConditionalWeakTable<ResourceObject, Recommendation> _known = [];

    public Recommendation? For(ResourceObject workload) => Recommender is null ? null
        : _known.GetValue(workload, item => Recommender.For(item, Recommender.DefaultHistoryMin));
}

/// <summary>Reads the agents' usage history for the page of an object. The caller authorizes the user.</summary>
internal sealed class RecordedUsage(IResourceClient client, IUsageHistory history, CancellationToken stopping)
{
    public const int StepSeconds = 20;

    /// <summary>Returns the points with which a chart opens. Empty if the history cannot be read.</summary>
    public async Task<ImmutableArray<UsagePoint>> PointsAsync(
        ResourceObject item, ClusterSnapshot cluster, DateTimeOffset now)
    {
        var isNode = item.Resource == Node.Resource;
        var namespaces = UsageScope.NamespacesOf(item.Key, cluster);
        var pods = cluster.PodItemsOf(item.Key).Select(pod => pod.Object.Uid).ToHashSet();
        var nodeOfPod = item.Resource == Pod.Resource ? item.As<Pod>().Spec.NodeName : null;
        var query = new UsageHistoryQuery
        {
            OfNodes = isNode,
            Node = isNode ? item.Name : nodeOfPod,
            Namespace = namespaces?.Count == 1 ? namespaces.First() : item.Namespace,
            Pod = item.Resource == Pod.Resource ? item.Name : null,
            SinceSeconds = (int)UsageHistory.Retention.TotalSeconds,
            StepSeconds = StepSeconds,
        };
        try
        {
            return Sum((await history.ReadAsync(query, stopping)).Series.Where(series => isNode
                || (namespaces?.Contains(series.Namespace!)
                    ?? (pods.Contains(series.PodUid!) || Recommender.Belongs(series, item.Key)))), now);
        }
        catch (Exception failure) when (failure is ApiException or OperationCanceledException)
        {
            // The chart then starts with the current usage.
            return [];
        }
    }

    /// <summary>Returns null if the page has no recommendations.</summary>
    public async Task<SizingInput?> SizingAsync(ResourceObject item, DateTimeOffset now)
    {
        if (item.Resource != Namespace.Resource && !Recommender.IsListed(item)) return null;
        try
        {
            var read = await Recommender.ReadAsync(client, history, item.Namespace ?? item.Name, stopping);
            return new(read, read.MissingNodes.Count == 0 ? null
                : $"The history of {Plural.Of(read.MissingNodes.Count, "node")} is missing.", now);
        }
        catch (Exception failure) when (failure is ApiException or OperationCanceledException)
        {
            return new(null, $"The history cannot be read: {failure.Message}", now);
        }
    }

    /// <summary>Adds up series whose samples differ in length, at each multiple of the step.</summary>
    public static ImmutableArray<UsagePoint> Sum(IEnumerable<UsageSeries> all, DateTimeOffset now)
    {
        // The current step is left out, because only some agents have sampled it.
        var first = StepOf(now - UsageHistory.Retention) + 1;
        var last = StepOf(now) - 1;
        var sums = new SortedDictionary<long, ComputeAmounts>();
        foreach (var series in all)
        {
            var step = first;
            foreach (var sample in series.Samples)
            {
                var end = Math.Min(last, (sample.Time + sample.Seconds - 1) / StepSeconds);
                for (step = Math.Max(step, sample.Time / StepSeconds); step <= end; step++)
                {
                    var used = new ComputeAmounts(sample.CpuMilli, sample.MemoryBytes, 0);
                    sums[step] = sums.GetValueOrDefault(step) + used;
                }
            }
        }

        return [.. sums.Select(sum => new UsagePoint(
            DateTimeOffset.FromUnixTimeSeconds(sum.Key * StepSeconds), sum.Value, !sums.ContainsKey(sum.Key - 1)))];
    }

    private static long StepOf(DateTimeOffset time) => time.ToUnixTimeSeconds() / StepSeconds;
}
