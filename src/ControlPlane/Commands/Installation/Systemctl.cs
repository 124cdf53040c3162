using System.Diagnostics;
using ControlPlane.Cli;
using ControlPlane.Platform;

namespace ControlPlane.Commands.Installation;

/// <summary>Controls systemd's units.</summary>
internal static class Systemctl
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Whether systemd is this host's init system. See sd_booted(3).</summary>
    public static bool IsAvailable => Directory.Exists("/run/systemd/system");

    /// <summary>Does nothing without systemd, where no unit is running. Not canceled, as systemd would go on.</summary>
    /// <exception cref="UserException">It failed. The details have its output.</exception>
    public static async Task RunAsync(params string[] arguments)
    {
        if (IsAvailable) await ReadAsync(arguments, CancellationToken.None);
    }

    /// <summary>Returns whether the host is powering off or rebooting. False if systemd does not respond.</summary>
    public static async Task<bool> IsShuttingDownAsync()
    {
        if (!IsAvailable) return false;
        using var timeout = new CancellationTokenSource(QueryTimeout);
        try
        {
            // is-system-running can report "starting" for a shutdown that begins before the boot has finished.
            var jobs = await ReadAsync(["list-jobs", "--no-legend", "--full", "shutdown.target"], timeout.Token);
            var words = jobs.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
            return words is [_, "shutdown.target", "start", ..];
        }
        catch (Exception failure) when (failure is UserException or OperationCanceledException)
        {
            return false;
        }
    }

    private static Task<string> ReadAsync(string[] arguments, CancellationToken cancellationToken)
    {
        // Unlike env, Process.Start would also search the working directory.
        var start = new ProcessStartInfo("/usr/bin/env", ["systemctl", .. arguments]);
        var failure = $"systemctl {string.Join(' ', arguments)} failed; fix that and run this again";
        return LocalProgram.RunAsync(start, failure, "/usr/bin/env is missing", cancellationToken);
    }
}
