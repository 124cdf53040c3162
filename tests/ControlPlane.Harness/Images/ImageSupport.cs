using System.Diagnostics;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes.Processes;

namespace ControlPlane.Harness.Images;

internal static class ImageSupport
{
    /// <summary>
    /// The collection of tests that run containers. They must run serially: every in-memory API allocates the same UIDs
    /// and addresses, and cgroups and nftables rules are host-wide.
    /// </summary>
    public const string OneAtATime = "images";

    /// <summary>Returns why this host cannot run the tests, or null. It may itself be a container.</summary>
    public static string? Missing()
    {
        if (Native.EffectiveUserId() != 0) return "containers need root";
        if (Shim.UnsharePath is not { } unshare) return "unshare (util-linux) is missing, which tries out the machine";
        var directory = Directory.CreateTempSubdirectory("overlay-").FullName;
        try
        {
            const string script =
                "cd \"$0\" && mkdir l u w m && mount -t overlay o -o lowerdir=l,upperdir=u,workdir=w m";
            using var trial = Process.Start(new ProcessStartInfo(
                unshare, ["--mount", "--pid", "--fork", "--mount-proc", "sh", "-c", script, directory])
            {
                RedirectStandardError = true,
            })!;
            var why = trial.StandardError.ReadToEnd();
            trial.WaitForExit();
            if (trial.ExitCode != 0) return $"this host does not allow creating namespaces and mounting in them: {why}";
            var group = new ControlGroup($"trial-{Guid.NewGuid():n}");
            group.Create(CgroupLimits.Of(memoryLimitBytes: 1 << 30, 0, 0));
            group.Remove();
            return null;
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            return $"this host does not allow memory limits: {rejected.Message}";
        }
        finally
        {
            RecursiveDelete.Delete(directory);
        }
    }
}
