using System.ComponentModel;
using System.Diagnostics;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Plugins;

/// <summary>Runs the local .NET SDK, which builds plug-ins.</summary>
internal static class DotNetSdk
{
    /// <summary>Runs <c>dotnet</c> to completion.</summary>
    /// <param name="failure">The prefix of the error message on failure.</param>
    /// <returns>Its standard output.</returns>
    /// <exception cref="CommandException">The command failed, or no SDK is installed.</exception>
    public static async Task<string> RunAsync(
        string failure, IEnumerable<string> arguments, CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo("dotnet", arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        try
        {
            using var process = Process.Start(start)!;
            await using var kill = cancellationToken.Register(() => process.Kill(entireProcessTree: true));
            var errors = process.StandardError.ReadToEndAsync(cancellationToken);
            var output = await process.StandardOutput.ReadToEndAsync(cancellationToken);
            await process.WaitForExitAsync(cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();
            if (process.ExitCode == 0) return output;
            var report = $"{output.Trim()}\n{(await errors).Trim()}".TrimEnd();
            throw new CommandException($"{failure}:", report.ReplaceLineEndings("\n").Split('\n'));
        }
        catch (Win32Exception)
        {
            throw new CommandException(
                "plug-ins are built with the .NET SDK, version 10 or later, and there is no \"dotnet\" on the PATH:"
                    + " install it from https://dot.net");
        }
    }
}
