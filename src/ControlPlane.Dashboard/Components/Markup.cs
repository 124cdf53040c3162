using Microsoft.AspNetCore.Components;

namespace ControlPlane.Dashboard.Components;

internal static class Markup
{
    /// <summary>
    /// Terminates a row. Razor emits no newline between loop iterations, and updates are diffed by line.
    /// </summary>
    public static readonly MarkupString NewLine = new("\n");
}
