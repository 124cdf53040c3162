using System.Text.RegularExpressions;

namespace ControlPlane.Dashboard.Components;

/// <summary>The escape sequences with which programs color their output.</summary>
internal static partial class AnsiCodes
{
    public static string Strip(string text) => ControlSequence().Replace(text, "");

    [GeneratedRegex(@"\e\[[0-?]*[ -/]*[@-~]")]
    private static partial Regex ControlSequence();
}
