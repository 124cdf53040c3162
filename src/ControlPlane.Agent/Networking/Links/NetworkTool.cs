using System.ComponentModel;
using System.Diagnostics;

namespace ControlPlane.Agent.Networking.Links;

/// <summary>Runs a program of the host that configures its network, and then exits or detaches.</summary>
internal static class NetworkTool
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    /// <summary>Returns the output, which must be less than a pipe holds.</summary>
    /// <param name="whenMissing">The message if the program is not installed.</param>
    /// <exception cref="IOException">It is missing, failed or timed out.</exception>
    public static string Run(string program, string[] arguments, string whenMissing, string input = "")
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

        // With it, wireguard-go's daemon would keep the pipes open.
        start.Environment.Remove("LOG_LEVEL");
        try
        {
            using var process = Launcher.Start(start);
            process.StandardInput.Write(input);
            process.StandardInput.Close();
            if (!process.WaitForExit(Timeout))
            {
                process.Kill();
                throw new IOException($"{program} did not exit within {Timeout.TotalSeconds} s");
            }

            if (process.ExitCode == 0) return process.StandardOutput.ReadToEnd().Trim();
            var lines = $"{process.StandardError.ReadToEnd()}{process.StandardOutput.ReadToEnd()}".Trim().Split('\n');
            throw new IOException($"{program} {arguments[0]} failed: {lines[^1]}");
        }
        catch (Win32Exception)
        {
            throw new IOException(whenMissing);
        }
    }
}
