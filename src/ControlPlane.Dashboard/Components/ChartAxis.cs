namespace ControlPlane.Dashboard.Components;

internal static class ChartAxis
{
    private static readonly double[] Steps = [1.25, 1.5, 2, 3, 4, 6, 8, 10];

    /// <summary>Rounds the axis up, so that its labels are round numbers and change rarely.</summary>
    /// <param name="highest">At least 1.</param>
    public static double TopFor(double highest, bool isBytes)
    {
        var needed = highest * 1.05;
        var radix = isBytes ? 2 : 10;
        var unit = Math.Pow(radix, Math.Floor(Math.Log(needed, radix)));
        return unit * Steps.Where(step => isBytes || step >= 2 || (step == 1.5 && unit > 10))
            .FirstOrDefault(step => step * unit >= needed, radix);
    }
}
