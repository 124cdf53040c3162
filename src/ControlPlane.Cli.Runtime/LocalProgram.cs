using System.ComponentModel;
using System.Diagnostics;

namespace ControlPlane.Cli.Runtime;

/// <summary>Runs programs that are installed on the user's machine.</summary>
internal static class LocalProgram
{
    /// <summary>Runs a program to completion.</summary>
    /// <param name="failure">The prefix of the error message if it fails.</param>
    /// <param name="missing">The error message if it is not installed.</param>
    /// <returns>Its standard output.</returns>
    /// <exception cref="UserException">It failed, or is not installed.</exception>
    public static async Task<string> RunAsync(
        ProcessStartInfo start, string failure, string missing, CancellationToken cancellationToken)
    {
        try
        {
            var (exitCode, output, error) = await Launcher.RunAsync(start, cancellationToken);
            if (exitCode == 0) return output;
            var report = $"{output.Trim()}\n{error.Trim()}".Trim();
            throw new UserException($"{failure}:", report.ReplaceLineEndings("\n").Split('\n'));
        }
        catch (Win32Exception)
        {
            throw new UserException(missing);
        }
    }
}
