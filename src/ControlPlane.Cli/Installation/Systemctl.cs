using System.Diagnostics;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Installation;

/// <summary>Controls systemd's units.</summary>
internal static class Systemctl
{
    // On an overloaded host, systemctl starts slowly, and then fails if systemd is silent for 25 s.
    private const int QueriesMax = 3;
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(70);

    /// <summary>Whether systemd is this host's init system. See sd_booted(3).</summary>
    public static bool IsAvailable => Directory.Exists("/run/systemd/system");

    /// <summary>Does nothing without systemd, where no unit is running. Not canceled, as systemd would go on.</summary>
    /// <exception cref="UserException">It failed. The details have its output.</exception>
    public static async Task RunAsync(params string[] arguments)
    {
        if (IsAvailable) await ReadAsync(arguments, CancellationToken.None);
    }

    /// <summary>Returns whether the host is powering off or rebooting, or null if nothing shows that.</summary>
    public static async Task<bool?> IsShuttingDownAsync()
    {
        if (!IsAvailable) return false;

        // is-system-running can report "starting" for a shutdown that begins before the boot has finished.
        string[] query = ["list-jobs", "--no-legend", "--full", "shutdown.target"];
        return await IsShuttingDownAsync(
            stop => ReadAsync(query, stop), () => File.Exists("/run/nologin"), TimeProvider.System);
    }

    /// <param name="areLoginsClosed">systemd does that early in a shutdown, but also during a boot.</param>
    public static async Task<bool?> IsShuttingDownAsync(
        Func<CancellationToken, Task<string>> listJobs, Func<bool> areLoginsClosed, TimeProvider time)
    {
        using var timeout = new CancellationTokenSource(QueryTimeout, time);
        for (var attempt = 0; attempt < QueriesMax && !timeout.IsCancellationRequested; attempt++)
        {
            try
            {
                var words = (await listJobs(timeout.Token)).Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
                return words is [_, "shutdown.target", "start", ..];
            }
            catch (Exception failure) when (failure is UserException or OperationCanceledException)
            {
                if (areLoginsClosed()) return true;
            }
        }

        return null;
    }

    private static Task<string> ReadAsync(string[] arguments, CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo("systemctl", arguments);
        var failure = $"systemctl {string.Join(' ', arguments)} failed; fix that and run this again";
        return LocalProgram.RunAsync(start, failure, "there is no \"systemctl\" on the PATH", cancellationToken);
    }
}
