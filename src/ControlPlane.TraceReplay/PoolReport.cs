using System.Globalization;
using System.Text.Json.Nodes;

namespace ControlPlane.TraceReplay;

/// <summary>Compares per-team pools with one shared pool, as text and JSON.</summary>
/// <param name="separate">One pool per team, or empty if not requested.</param>
/// <param name="shared">The shared pool, or null if not requested.</param>
/// <param name="unit">The unit of capacity: GPUs or cores.</param>
internal sealed class PoolReport(IReadOnlyList<Pool> separate, Pool? shared, string unit)
{
    public JsonObject ToJson()
    {
        var document = new JsonObject { ["unit"] = unit };
        if (separate.Count > 0)
        {
            document["static"] = ToJson(
                separate.Sum(pool => pool.NodeCount), separate.Sum(pool => pool.Capacity), UseOf(separate));
            document["static"]!["pools"] = new JsonArray([.. separate.Select(pool =>
            {
                var one = ToJson(pool.NodeCount, pool.Capacity, pool.MeanUse);
                one.Insert(0, "team", pool.Teams[0]);
                return one;
            })]);
        }

        if (shared is not null) document["shared"] = ToJson(shared.NodeCount, shared.Capacity, shared.MeanUse);
        return document;
    }

    /// <summary>Returns the table rows, starting with the header.</summary>
    public IReadOnlyList<IReadOnlyList<string>> ToRows()
    {
        var rows = new List<IReadOnlyList<string>> { new[] { "POOL", "NODES", unit.ToUpperInvariant(), "IN USE" } };
        foreach (var pool in separate) rows.Add(Row(NameOf(pool), pool.NodeCount, pool.Capacity, pool.MeanUse));
        if (separate.Count > 0)
        {
            rows.Add(Row("static, together", separate.Sum(pool => pool.NodeCount),
                separate.Sum(pool => pool.Capacity), UseOf(separate)));
        }

        if (shared is not null) rows.Add(Row("shared", shared.NodeCount, shared.Capacity, shared.MeanUse));
        return rows;
    }

    /// <summary>Returns the name of a pool's only team.</summary>
    internal static string NameOf(Pool pool) => pool.Teams[0].Length == 0 ? "(none)" : pool.Teams[0];

    // A pool's mean covers only its own time span. Its nodes count as idle for the rest of the trace.
    private static double UseOf(IReadOnlyList<Pool> pools)
    {
        var first = pools.Min(pool => pool.Steps[0].Time);
        var last = pools.Max(pool => pool.Steps[^1].Time);
        var length = Math.Max(1.0, (double)last - first);
        var area = pools.Sum(
            pool => pool.MeanUse * pool.Capacity * ((double)pool.Steps[^1].Time - pool.Steps[0].Time));
        return area / length / Math.Max(1, pools.Sum(pool => pool.Capacity));
    }

    private static JsonObject ToJson(int nodeCount, double capacity, double use) => new()
    {
        ["nodes"] = nodeCount,
        ["capacity"] = capacity,
        ["usedPercent"] = Math.Round(100 * use, 2),
    };

    private static string[] Row(string name, int nodeCount, double capacity, double use) =>
    [
        name, nodeCount.ToString(CultureInfo.InvariantCulture), capacity.ToString("0", CultureInfo.InvariantCulture),
        string.Create(CultureInfo.InvariantCulture, $"{100 * use:f1} %"),
    ];
}
