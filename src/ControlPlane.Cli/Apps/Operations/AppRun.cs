using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary><c>controlplane app run</c>: runs a command with the current release's image and config.</summary>
internal static class AppRun
{
    public static bool HasTty =>
        !Console.IsInputRedirected && !Console.IsOutputRedirected && !OperatingSystem.IsWindows();

    public static async Task<int> RunAsync(AppSession app, string[] words, CancellationToken stop)
    {
        var version = (await app.Store.CurrentAsync(stop)).Version;
        var command = words is [var line] ? ["/bin/sh", "-c", DetachedRun.CommandOf(version, line)] : words;
        return await OnTerminalAsync(app, (pod, openInput, output) =>
            pod.RunAsync(PodFor(version, words), [.. version.Launcher, .. command], openInput, output, stop));
    }

    public static async Task<int> RunDetachedAsync(AppSession app, string[] words, CancellationToken stop)
    {
        var job = $"job/{await DetachedRun.StartAsync(app.Store, words, stop)}";
        app.Terminal.Out.WriteLines([
            $"Started {job}. It is not retried, and is stopped after {DetachedRun.Lifetime.TotalHours} hours.",
            $"  follow it: controlplane logs -f {job} -n {app.Store.Namespace}",
            $"  stop it:   controlplane delete {job} -n {app.Store.Namespace}",
        ]);
        return ExitCode.Success;
    }

    /// <summary>A schedule's command gets the volumes and resources of its scheduled runs.</summary>
    public static JsonObject PodFor(AppVersion version, string[] words)
    {
        var isSchedule = words is [var name] && version.Settings.FindSchedule(name) is not null;
        var hasOwnSettings = isSchedule && version.Settings.Of(words[0]).IsDeclared;
        return version.IdlePod(hasOwnSettings ? words[0] : ProcessSettings.Run, DetachedRun.Lifetime);
    }

    /// <summary>Connects a command in a pod to this process's streams, and to its terminal if it has one.</summary>
    public static async Task<int> OnTerminalAsync(
        AppSession app, Func<OneOffPod, Func<Stream>, Stream, Task<int>> run, bool wantsTty = true)
    {
        var hasTty = wantsTty && HasTty;
        var pod = new OneOffPod(app.Cluster, app.Store, app.Terminal, app.Timeout)
        {
            Tty = hasTty ? (Console.WindowWidth, Console.WindowHeight) : null,
        };

        // On a terminal, the console's own stream edits and echoes lines.
        await using var input = hasTty ? new FileStream(new SafeFileHandle(0, ownsHandle: false), FileAccess.Read, 0)
            : Console.OpenStandardInput();
        await using var output = Console.OpenStandardOutput();
        var mode = hasTty ? Stty("-g") : null;
        try
        {
            return await run(pod, OpenInput, output);
        }
        finally
        {
            if (mode is not null) Stty(mode);
        }

        // Only now, so that Ctrl-C still interrupts the wait for the pod.
        Stream OpenInput()
        {
            if (hasTty) Stty("raw", "-echo");
            return input;
        }
    }

    // stty hides the layout of termios, which differs by operating system. With all three streams redirected, .NET
    // does not restore the terminal's mode when the child exits.
    private static string Stty(params string[] arguments)
    {
        var start = new ProcessStartInfo("/bin/sh", ["-c", "stty \"$@\" </dev/tty", "sh", .. arguments]);
        start.RedirectStandardInput = true;
        return Launcher.Run(start).Output.Trim();
    }
}
