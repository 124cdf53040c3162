using System.Diagnostics;

namespace ControlPlane.Simulation.Mutants;

/// <summary>Runs a process to completion.</summary>
internal static class Tool
{
    /// <param name="timeout">The time after which the process is killed, or null to wait indefinitely.</param>
    public static (int ExitCode, string Output, bool IsOverdue) Run(
        string program, IReadOnlyList<string> arguments, string directory, TimeSpan? timeout = null)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = directory,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start)!;
        var errors = process.StandardError.ReadToEndAsync();
        var output = process.StandardOutput.ReadToEndAsync();
        if (process.WaitForExit(timeout ?? Timeout.InfiniteTimeSpan))
        {
            return (process.ExitCode, output.Result + errors.Result, false);
        }

        process.Kill(entireProcessTree: true);
        process.WaitForExit();
        return (process.ExitCode, output.Result + errors.Result, true);
    }
}
