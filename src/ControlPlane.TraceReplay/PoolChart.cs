using System.Globalization;
using System.Net;
using System.Text;

namespace ControlPlane.TraceReplay;

/// <summary>One panel of the chart.</summary>
/// <param name="Pools">The pools, which are stacked vertically.</param>
internal sealed record PoolPanel(string Title, IReadOnlyList<Pool> Pools)
{
    public double Capacity => Pools.Sum(pool => pool.Capacity);
}

/// <summary>Draws pool usage over time as an SVG. Capacity is gray and usage is colored.</summary>
internal sealed class PoolChart
{
    private const int PlotLeft = 20;
    private const int PlotWidth = 700;
    private const int PlotHeight = 300;
    private const int PanelHeight = PlotHeight + 60;
    private const int LegendWidth = 160;

    private static readonly string[] Colors =
        ["#4269d0", "#efb118", "#3ca951", "#ff725c", "#a463f2", "#6cc5b0", "#9c6b4e", "#97bbf5"];

    private readonly StringBuilder _text = new();
    private readonly List<string> _teams;
    private readonly double _scale;
    private readonly long _first;
    private readonly long _last;

    private PoolChart(IReadOnlyList<PoolPanel> panels)
    {
        var pools = panels.SelectMany(panel => panel.Pools).ToList();
        _teams = [.. pools.SelectMany(pool => pool.Teams).Distinct()];
        _scale = PlotHeight / Math.Max(1, panels.Max(panel => panel.Capacity));
        _first = pools.Min(pool => pool.Steps[0].Time);
        _last = pools.Max(pool => pool.Steps[^1].Time);
    }

    /// <param name="panels">The panels, from top to bottom. All use the same scale.</param>
    /// <param name="unit">The unit of capacity.</param>
    public static string Draw(IReadOnlyList<PoolPanel> panels, string unit)
    {
        var chart = new PoolChart(panels);
        var width = PlotLeft + PlotWidth + LegendWidth;
        var height = panels.Count * PanelHeight;
        chart.Add($"""<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" """);
        chart.Add($"""font-family="sans-serif" font-size="14"><rect width="100%" height="100%" fill="white"/>""");
        for (var index = 0; index < panels.Count; index++) chart.Add(panels[index], index * PanelHeight, unit);
        chart.AddLegend();
        chart.Add($"</svg>\n");
        return chart._text.ToString();
    }

    private void Add(FormattableString text) => _text.Append(text.ToString(CultureInfo.InvariantCulture));

    private void Add(PoolPanel panel, int top, string unit)
    {
        Add($"""<text x="{PlotLeft}" y="{top + 23}" font-weight="bold">""");
        Add($"{WebUtility.HtmlEncode(panel.Title)}: {panel.Capacity:0} {unit}</text>\n");
        double floor = top + PlotHeight + 35;
        foreach (var pool in panel.Pools)
        {
            var height = pool.Capacity * _scale;
            Add($"""<rect x="{PlotLeft}" y="{floor - height:f1}" width="{PlotWidth}" height="{height:f1}" """);
            Add($"""fill="#e4e4e4" stroke="white"/>""");
            var columns = ColumnsOf(pool);
            // Draw the last team first, so that the others are painted over it.
            for (var team = pool.Teams.Count - 1; team >= 0; team--) AddUse(pool.Teams[team], team, columns, floor);
            floor -= height;
        }
    }

    // Each team's usage is stacked on that of the teams before it.
    private void AddUse(string name, int team, double[][] columns, double floor)
    {
        Add($"""<path fill="{ColorOf(name)}" d="M{PlotLeft} {floor:f1}""");
        foreach (var used in columns) Add($"V{floor - (used.Take(team + 1).Sum() * _scale):f1}h1");
        Add($"V{floor:f1}Z\"/>\n");
    }

    private void AddLegend()
    {
        for (var team = 0; team < _teams.Count; team++)
        {
            var left = PlotLeft + PlotWidth + 15;
            var top = 35 + (team * 22);
            Add($"""<rect x="{left}" y="{top}" width="14" height="14" fill="{ColorOf(_teams[team])}"/>""");
            var name = _teams[team].Length == 0 ? "(none)" : _teams[team];
            Add($"""<text x="{left + 20}" y="{top + 12}">{WebUtility.HtmlEncode(name)}</text>""");
        }
    }

    private string ColorOf(string team) => Colors[_teams.IndexOf(team) % Colors.Length];

    /// <summary>Returns the peak usage in each pixel column.</summary>
    private double[][] ColumnsOf(Pool pool)
    {
        var columns = new double[PlotWidth][];
        var used = new double[pool.Teams.Count];
        var step = 0;
        for (var column = 0; column < PlotWidth; column++)
        {
            var end = _first + (((double)_last - _first) * (column + 1) / PlotWidth);
            var most = used;
            for (; step < pool.Steps.Count && pool.Steps[step].Time <= end; step++)
            {
                used = pool.Steps[step].Used;
                if (used.Sum() > most.Sum()) most = used;
            }

            columns[column] = most;
        }

        return columns;
    }
}
