using System.Diagnostics;
using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes.Processes;

namespace ControlPlane.Agent;

/// <summary>Lets an unprivileged agent run containers and mount volumes, as root in a user namespace.</summary>
public static class Rootless
{
    private static readonly string[] UnshareOptions = ["--user", "--map-root-user", "--mount", "--propagation=slave"];

    // Ubuntu's, Debian's and the upstream kernel's.
    private static readonly (string Sysctl, string Denying, string Allowing)[] Restrictions =
    [
        ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
        ("kernel.unprivileged_userns_clone", "0", "1"),
        ("user.max_user_namespaces", "0", "15000"),
    ];

    /// <summary>Whether this process lacks root on the host, regardless of whether it is in a user namespace.</summary>
    public static bool IsActive => Native.EffectiveUserId() != 0 || UserNamespace.IsRootless;

    /// <summary>
    /// Re-executes this binary with the same PID and arguments in new user and mount namespaces, since a multithreaded
    /// process cannot enter a user namespace. Call it before any side effect.
    /// </summary>
    /// <returns>Null if the process is already root, or the reason for a failure. Does not return on success.</returns>
    public static string? Enter()
    {
        if (Native.EffectiveUserId() == 0) return null;
        if (Shim.UnsharePath is not { } unshare) return "unshare (util-linux) is not installed";

        // Test a mount too: AppArmor can allow the namespace but deny mounts in it.
        string[] trialArguments = [.. UnshareOptions, Shim.Shell, "-c", "mount -t tmpfs trial /tmp"];
        var trial = Launcher.Run(new ProcessStartInfo(unshare, trialArguments));
        if (trial.ExitCode != 0)
        {
            return $"this host does not allow user namespaces ({trial.Error.Split('\n')[0]}). {RemedyFor(ReadSysctl)}";
        }

        var arguments = File.ReadAllText("/proc/self/cmdline").Split('\0')[1..^1];
        _ = Native.Execute(unshare, [unshare, .. UnshareOptions, "--", Environment.ProcessPath, .. arguments, null]);
        return $"cannot execute {unshare}: {Marshal.GetLastPInvokeErrorMessage()}";
    }

    /// <summary>Describes the features that this agent cannot provide to pods, and why.</summary>
    /// <param name="whyNoNamespace">The result of <see cref="Enter"/>.</param>
    public static IReadOnlyList<string> Limitations(AgentRuntime runtime, string? whyNoNamespace)
    {
        List<string> lines = [];
        if (whyNoNamespace is not null)
        {
            lines.Add($"No images and no volumes, only host processes: {whyNoNamespace}.");
            if (runtime is AgentRuntime.Images) lines.Add($"A pod fails unless you {RuntimeChoice.HostRemedy}");
        }
        else if (runtime is AgentRuntime.Images && ContainerSupport.UnsupportedReason() is { } missing)
        {
            lines.Add(missing);
        }

        if (!IsActive) return lines;
        lines.Add("No pod network: pods share the host's ports (1024 and above), and Services have no working "
            + "cluster IP or DNS name. These require root.");
        lines.Add("No CPU or memory limits: cgroups need root.");
        if (UserNamespace.IsRootless)
        {
            lines.Add("One user in each container: for an image that switches from root to another, set runAsUser.");
        }

        return lines;
    }

    /// <summary>Returns the command that lifts this host's restriction of user namespaces.</summary>
    /// <param name="readSysctl">Returns null for one that this kernel lacks.</param>
    internal static string RemedyFor(Func<string, string?> readSysctl)
    {
        var settings = Restrictions.Where(one => readSysctl(one.Sysctl) == one.Denying)
            .Select(one => $"{one.Sysctl}={one.Allowing}").ToList();
        if (settings.Count == 0) return "Run `sudo controlplane dev` instead; a container must also be privileged";
        return $"Allow them until the next boot with `sudo sysctl -w {string.Join(' ', settings)}`, or run "
            + "`sudo controlplane dev`";
    }

    private static string? ReadSysctl(string name)
    {
        try
        {
            return File.ReadAllText($"/proc/sys/{name.Replace('.', '/')}").Trim();
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
