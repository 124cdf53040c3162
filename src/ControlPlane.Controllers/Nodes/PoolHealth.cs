using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.Nodes;

/// <summary>The health of the pool as a whole, and the number of nodes that may still be given up now.</summary>
/// <param name="IsCutOff">Most nodes are silent: the network between them and the servers is the cause, not they. No
/// pod is taken from a silent node.</param>
/// <param name="Allowance">Nodes that may be given up in this look.</param>
internal readonly record struct PoolHealth(bool IsCutOff, int Allowance)
{
    // One or two lost nodes of three are lost nodes, not a partition.
    private const int SilentNodesMin = 3;

    /// <param name="troubled">At least the nodes that were given up.</param>
    public static PoolHealth Of(
        int nodeCount, int silentCount, IEnumerable<Node> troubled, NodeOptions options, DateTimeOffset now)
    {
        var isMost = silentCount >= SilentNodesMin && silentCount >= nodeCount * options.CutOffShare;
        if (isMost || (nodeCount > 0 && silentCount == nodeCount)) return new(true, 0);
        return new(false, AllowanceAt(options.EvictionsPerSecond, troubled, now));
    }

    // The nodes themselves remember when they were given up: the rate holds across a change of leader, and there is no
    // state to lose.
    private static int AllowanceAt(double perSecond, IEnumerable<Node> nodes, DateTimeOffset now)
    {
        if (perSecond <= 0) return 0;
        var window = Saturating.Seconds(Math.Max(1, 1 / perSecond));
        var recent = nodes.Count(node => NodeTaints.GivenUpAt(node) is { } time && now - time < window);
        return Math.Max(0, (int)Math.Round(perSecond * window.TotalSeconds) - recent);
    }
}
