using System.Globalization;
using System.Text;

namespace ControlPlane.TraceReplay;

/// <summary>Draws, for each resource and hour, how the requests of all nodes divide into used, kept and lent.</summary>
internal static class UsageReplayChart
{
    private const int Left = 55, Top = 40, Width = 380, Height = 240, PanelWidth = Left + Width + 15;

    // Each band is painted over the one before it.
    private static readonly (string Label, string Color, Func<NodeHour, long> Level)[] Bands =
    [
        ("offered as revocable", "#9bd4a5", hour => hour.Requested),
        ("kept up to the predicted peak", "#efb118", hour => hour.Predicted),
        ("used at each node's peak", "#4269d0", hour => Math.Min(hour.Peak, hour.Requested)),
    ];

    public static string Draw(UsageReplay replay)
    {
        var svg = new StringBuilder();
        Add($"""<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {2 * PanelWidth} {Top + Height + 65}" """);
        Add($"""font-family="sans-serif" font-size="14"><rect width="100%" height="100%" fill="white"/>""");
        foreach (var (panel, resource) in replay.Resources.Index())
        {
            var hours = resource.Hours.GroupBy(hour => hour.Hour).ToList();
            Add($"""<g transform="translate({Left + (panel * PanelWidth)} {Top})"><text y="-14">{resource.Name}: """);
            Add($"{resource.FreedPercent:f1}% freed, exceeded in {resource.ExceededPercent:f2}% of hours</text>\n");
            foreach (var (_, color, level) in Bands)
            {
                Add($"""<path fill="{color}" d="M0 {Height}""");
                foreach (var hour in hours)
                {
                    var share = (double)hour.Sum(level) / hour.Sum(one => one.Requested);
                    Add($"V{Height * (1 - share):f1}H{(double)Width * hour.Key / hours.Count:f1}");
                }

                Add($"V{Height}Z\"/>\n");
            }

            for (var percent = 0; percent <= 100; percent += 25)
            {
                Add($"""<text x="-6" y="{(Height * (100 - percent) / 100) + 5}" text-anchor="end">{percent}%</text>""");
            }

            Add($"""<text y="{Height + 18}">1 h</text>""");
            Add($"""<text x="{Width}" y="{Height + 18}" text-anchor="end">{hours.Count + 1} h</text></g>""");
        }

        foreach (var (index, (label, color, _)) in Bands.Index())
        {
            var left = Left + (index * 280);
            var top = Top + Height + 35;
            Add($"""<rect x="{left}" y="{top}" width="14" height="14" fill="{color}"/>""");
            Add($"""<text x="{left + 20}" y="{top + 12}">{label}</text>""");
        }

        return svg.Append("</svg>\n").ToString();

        void Add(FormattableString text) => svg.Append(text.ToString(CultureInfo.InvariantCulture));
    }
}
