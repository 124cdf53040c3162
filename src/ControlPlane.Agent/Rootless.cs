using System.Diagnostics;
using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Processes;

namespace ControlPlane.Agent;

/// <summary>Lets an ordinary user's agent run images and mount volumes, as root of a user namespace.</summary>
public static class Rootless
{
    private static readonly string[] UnshareOptions = ["--user", "--map-root-user", "--mount", "--propagation=slave"];

    /// <summary>Whether this process lacks root on the host, inside a user namespace or not.</summary>
    public static bool IsActive => Native.EffectiveUserId() != 0 || UserNamespace.IsRootless;

    /// <summary>Executes this program again, with the same PID and arguments, in a new user and mount namespace. A
    /// process with threads cannot enter one itself. Call it before any side effect.</summary>
    /// <returns>Only if the process is root already (null), or if it cannot be done: the reason.</returns>
    public static string? Enter()
    {
        if (Native.EffectiveUserId() == 0) return null;
        if (Shim.UnsharePath is not { } unshare) return "unshare (util-linux) is not installed";

        // AppArmor may allow the namespace and deny mounts in it.
        string[] trialArguments = [.. UnshareOptions, Shim.Shell, "-c", "mount -t tmpfs trial /tmp"];
        var start = new ProcessStartInfo(unshare, trialArguments) { RedirectStandardError = true };
        using (var trial = Process.Start(start))
        {
            var error = trial!.StandardError.ReadToEnd().Split('\n')[0];
            trial.WaitForExit();
            if (trial.ExitCode != 0)
            {
                return $"this machine does not allow user namespaces ({error}); see the sysctls "
                    + "user.max_user_namespaces and kernel.apparmor_restrict_unprivileged_userns";
            }
        }

        var arguments = File.ReadAllText("/proc/self/cmdline").Split('\0')[1..^1];
        _ = Native.Execute(unshare, [unshare, .. UnshareOptions, "--", Environment.ProcessPath, .. arguments, null]);
        return $"cannot execute {unshare}: {Marshal.GetLastPInvokeErrorMessage()}";
    }

    /// <summary>Describes what pods lack with an agent in this process, and why. Empty: nothing.</summary>
    /// <param name="whyNoNamespace">The result of <see cref="Enter"/>.</param>
    public static IReadOnlyList<string> Limitations(AgentRuntime runtime, string? whyNoNamespace)
    {
        List<string> lines = [];
        if (whyNoNamespace is not null)
        {
            lines.Add($"No images and no volumes, only commands of this machine: {whyNoNamespace}.");
        }
        else if (runtime is AgentRuntime.Auto or AgentRuntime.Images && ImageAbility.Missing() is { } missing)
        {
            lines.Add(missing);
        }

        if (!IsActive) return lines;
        lines.Add("No pod network: pods share this machine's ports, from 1024 on, and Services have no working "
            + "cluster IP or name. That needs root.");
        lines.Add("No CPU or memory limits: cgroups need root.");
        if (UserNamespace.IsRootless)
        {
            lines.Add("One user in each container: for an image that switches from root to another, set runAsUser.");
        }

        return lines;
    }
}
