using System.Diagnostics;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Processes;

namespace ControlPlane.Tests.Agent.Images;

internal static class ImageSupport
{
    /// <summary>The collection of tests that run images. Every API in memory gives out the same uids and addresses,
    /// and the machine has only one set of control groups and rules.</summary>
    public const string OneAtATime = "images";

    /// <summary>The reason why this machine cannot run the tests, or null. It may be a container itself.</summary>
    public static string? Missing()
    {
        if (Native.EffectiveUserId() != 0) return "containers need root";
        if (Shim.UnsharePath is not { } unshare) return "unshare (util-linux) is missing, which tries out the machine";
        var folder = Directory.CreateTempSubdirectory("overlay-").FullName;
        try
        {
            const string script =
                "cd \"$0\" && mkdir l u w m && mount -t overlay o -o lowerdir=l,upperdir=u,workdir=w m";
            using var trial = Process.Start(new ProcessStartInfo(
                unshare, ["--mount", "--pid", "--fork", "--mount-proc", "sh", "-c", script, folder])
            {
                RedirectStandardError = true,
            })!;
            var why = trial.StandardError.ReadToEnd();
            trial.WaitForExit();
            if (trial.ExitCode != 0) return $"this machine does not allow to make namespaces and mount in them: {why}";
            var group = new ControlGroup($"trial-{Guid.NewGuid():n}");
            group.Create(CgroupLimits.Of(memoryLimitBytes: 1 << 30, 0, 0));
            group.Remove();
            return null;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return $"this machine does not allow to limit memory: {refused.Message}";
        }
        finally
        {
            FolderRemoval.Delete(folder);
        }
    }
}
