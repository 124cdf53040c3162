namespace ControlPlane.Agent.History;

/// <summary>
/// Chooses the logs to delete: in the largest namespace, the oldest log of the largest workload. So a flood
/// displaces its own logs first, among teams and among the workloads of one team.
/// </summary>
/// <param name="SizeMaxBytes">The bound for the node.</param>
internal sealed record RetentionPolicy(TimeSpan AgeMax, long SizeMaxBytes)
{
    /// <summary>What a namespace within its share keeps when the disk is low.</summary>
    public const long FloorBytes = 16 << 20;

    // Bounds the number of files, and the memory of their descriptions.
    private const long ChargeMinBytes = 32 << 10;

    private const int TombstonesMax = 100;

    public long ShareBytes => SizeMaxBytes / 4;

    public static long DefaultSizeFor(long diskBytes) => Math.Min(2L << 30, diskBytes / 20);

    /// <summary>
    /// Returns the size that each busy, running log may reach. A tenth stays free, or the first other log to end would
    /// displace the whole of it.
    /// </summary>
    public long AllowanceFor(int namespaceCount, int nodeCount) =>
        Math.Min(ShareBytes / namespaceCount, SizeMaxBytes / nodeCount) / 10 * 9;

    public IEnumerable<StoredLog> Expired(IReadOnlyList<StoredLog> logs, DateTimeOffset now)
    {
        var surplus = logs.Where(log => log.IsTombstone).GroupBy(log => log.Namespace)
            .SelectMany(tombstones => tombstones.OrderByDescending(log => log.To).Skip(TombstonesMax));
        return logs.Where(log => now - log.To > AgeMax).Concat(surplus);
    }

    /// <summary>Returns the logs that exceed their namespace's share or the node's bound.</summary>
    public IEnumerable<StoredLog> Excess(IReadOnlyList<StoredLog> logs)
    {
        var totalBytes = logs.Sum(ChargeOf);
        if (totalBytes <= ShareBytes) yield break;
        foreach (var (log, namespaceBytes) in InOrder(logs, floorBytes: 0))
        {
            if (namespaceBytes <= ShareBytes && totalBytes <= SizeMaxBytes) yield break;
            totalBytes -= ChargeOf(log);
            yield return log;
        }
    }

    /// <summary>Returns the logs that may go when the disk is low, in order.</summary>
    public IEnumerable<StoredLog> Expendable(IEnumerable<StoredLog> logs) =>
        InOrder(logs, FloorBytes).Select(victim => victim.Log);

    private static long ChargeOf(StoredLog log) => log.IsTombstone ? 0 : Math.Max(log.SizeBytes, ChargeMinBytes);

    // The priorities are negated sizes, so that the largest comes first. Among equal workloads, the oldest log does.
    private IEnumerable<(StoredLog Log, long NamespaceBytes)> InOrder(IEnumerable<StoredLog> logs, long floorBytes)
    {
        var namespaces = new PriorityQueue<PriorityQueue<Queue<StoredLog>, (long Size, DateTimeOffset? To)>, long>();
        foreach (var own in logs.Where(log => !log.IsTombstone).OrderBy(log => log.To).GroupBy(log => log.Namespace))
        {
            var sources = own.GroupBy(log => (log.App, log.Workload))
                .Select(source => (new Queue<StoredLog>(source), (-source.Sum(ChargeOf), source.First().To)));
            namespaces.Enqueue(new(sources), -own.Sum(ChargeOf));
        }

        while (namespaces.TryDequeue(out var sources, out var priority))
        {
            if (!sources.TryDequeue(out var source, out var sourcePriority)) continue;
            var log = source.Dequeue();
            var namespaceBytes = -priority;
            if (namespaceBytes <= ShareBytes && namespaceBytes - ChargeOf(log) < floorBytes) continue;
            yield return (log, namespaceBytes);
            if (source.Count > 0) sources.Enqueue(source, (sourcePriority.Size + ChargeOf(log), source.Peek().To));
            namespaces.Enqueue(sources, priority + ChargeOf(log));
        }
    }
}
