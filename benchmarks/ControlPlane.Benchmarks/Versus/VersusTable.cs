using System.Text;

namespace ControlPlane.Benchmarks.Versus;

/// <summary>Collects measurements from alternating turns, and prints them as Markdown and as an SVG chart.</summary>
internal sealed class VersusTable(int turnCount)
{
    private readonly List<(string Name, double Ratio)> _ratios = [];

    /// <param name="contenders">ControlPlane, and optionally its rival.</param>
    /// <param name="rows">More is better if the unit is <c>/s</c>, and otherwise less.</param>
    /// <param name="measure">Runs a contender's turn, and returns a value for each row.</param>
    public async Task MeasureAsync<T>(IReadOnlyList<T> contenders, int warmUpCount, (string Name, string Unit)[] rows,
        Func<T, int, Task<double[]>> measure)
    {
        var turns = contenders.Select(_ => new List<double[]>()).ToList();
        var order = Enumerable.Range(0, contenders.Count).ToArray();
        for (var turn = 0; turn < warmUpCount + turnCount; turn++)
        {
            foreach (var index in order) turns[index].Add(await measure(contenders[index], turn));
            // The speed of a shared host drifts, so swap the order each time.
            Array.Reverse(order);
        }

        foreach (var (row, (name, unit)) in rows.Index())
        {
            Add(name, unit, [.. turns.Select(
                all => all.Skip(warmUpCount).Select(values => values[row]).Order().ElementAt(turnCount / 2))]);
        }
    }

    public void Add(string name, string unit, double[] values)
    {
        if (_ratios.Count == 0)
        {
            Console.WriteLine("| Measurement | ControlPlane | Kubernetes or etcd | Times better |\n|---|--:|--:|--:|");
        }

        var ratio = unit == "/s" ? values[0] / values[^1] : values[^1] / values[0];
        _ratios.Add((name, ratio));
        var cells = values.Select(value => value.ToString(value < 100 ? "N1" : "N0") + unit);
        Console.WriteLine($"| {name} | {string.Join(" | ", cells)} | {(values.Length > 1 ? $"{ratio:0.0}" : "|")} |");
    }

    public string ToSvg()
    {
        const int Left = 350, BarWidthMax = 350, RowHeight = 26, Top = 40;
        var scale = BarWidthMax / _ratios.Max(row => row.Ratio);
        var bottom = Top + (_ratios.Count * RowHeight);
        var svg = new StringBuilder($"""
            <svg xmlns="http://www.w3.org/2000/svg" width="760" height="{bottom + 10}" font-family="sans-serif"
              font-size="13"><rect width="100%" height="100%" fill="white"/>
            <text x="12" y="24" font-weight="bold">Times better than Kubernetes or etcd (the line is parity)</text>

            """);
        foreach (var (index, (name, ratio)) in _ratios.Index())
        {
            var y = Top + (index * RowHeight);
            var width = ratio * scale;
            var color = ratio < 1 ? "#c2410c" : "#2563eb";
            svg.AppendLine($"""
                <text x="{Left - 8}" y="{y + 14}" text-anchor="end">{name}</text>
                <rect x="{Left}" y="{y}" width="{width:0}" height="18" fill="{color}"/>
                <text x="{Left + Math.Max(width, scale) + 6:0}" y="{y + 14}">{ratio:0.0}</text>
                """);
        }

        return svg.AppendLine($"""<path d="M{Left + scale:0} {Top - 4}V{bottom}" stroke="black"/></svg>""").ToString();
    }
}
