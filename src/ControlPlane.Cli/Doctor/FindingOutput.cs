using ControlPlane.Cli.Runtime;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Doctor;

internal static class FindingOutput
{
    public static void Print(this Finding finding, Terminal terminal)
    {
        var level = finding.IsError ? terminal.Colorize("error  ", Color.Red)
            : terminal.Colorize("warning", Color.Yellow);
        terminal.Out.WriteLine($"{level} {finding.Check.ToString().ToLowerInvariant()}: {finding.Problem}");
        terminal.Out.WriteLine($"        fix: {finding.Remedy}");
    }
}
