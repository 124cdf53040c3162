using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Components;

/// <summary>Gives each queue the same color class on every page. Colors repeat after eight queues.</summary>
internal sealed class QueueColors(ClusterSnapshot cluster)
{
    private const int ColorCount = 8;

    private readonly Dictionary<string, string> _classes = cluster.Queues.Select(queue => queue.Key.Name)
        .Union(cluster.Namespaces.Select(cluster.QueueOf)).Union([Queue.DefaultName]).Order(StringComparer.Ordinal)
        .Index().ToDictionary(queue => queue.Item, queue => At(queue.Index));

    public static string At(int index) => $"c{index % ColorCount}";

    public string Of(string queue) => _classes.GetValueOrDefault(queue, "");
}
