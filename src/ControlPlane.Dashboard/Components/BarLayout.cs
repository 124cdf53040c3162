namespace ControlPlane.Dashboard.Components;

internal static class BarLayout
{
    /// <summary>Places items side by side, in percent. Omits those without width.</summary>
    public static IEnumerable<(double Start, double Width, T Item)> Stack<T>(
        IEnumerable<T> items, Func<T, double> partOf)
    {
        var start = 0.0;
        foreach (var item in items)
        {
            var width = 100 * partOf(item);
            if (width > 0) yield return (Math.Round(start, 2), Math.Round(width, 2), item);
            start += width;
        }
    }
}
