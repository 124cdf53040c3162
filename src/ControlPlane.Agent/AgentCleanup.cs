using ControlPlane.Agent.Images;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Runtimes.Cri;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Agent.Volumes;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent;

/// <summary>Undoes what an agent has set up on its host, using only its data directory. Idempotent.</summary>
public static class AgentCleanup
{
    // A power loss can leave a shorter file, whose content would match any cgroup.
    private const int ContainerIdLength = 64;

    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    /// <summary>Stops the pods, and removes their mounts, cgroups, links and rules. The agent must not run.</summary>
    /// <param name="data">The absolute path that the agent used, from which names on the host are derived.</param>
    /// <param name="containerdSocket">Null for the default. Used only if containerd runs some of the pods.</param>
    /// <exception cref="IOException">Something could not be removed.</exception>
    public static async Task RunAsync(
        string data, string? containerdSocket, TimeProvider time, CancellationToken cancellationToken)
    {
        data = PathUsedByShims(data) ?? data;
        var paths = PodPathsIn(data);
        var stems = StemsIn(paths);
        if (!await StopAsync(stems, Native.SigTerm, time, cancellationToken)
            && !await StopAsync(stems, Native.SigKill, time, cancellationToken))
        {
            throw new IOException($"some pods of {data} are still running; run this command as root");
        }

        var pods = paths.ConvertAll(path => new PodDirectory(data, Path.GetFileName(path)));
        if (pods.Exists(pod => File.Exists(Path.Combine(pod.Network, CriSandboxes.FileName))))
        {
            using var cri = new CriClient(containerdSocket ?? OciRuntime.DefaultSocket);
            await new CriSandboxes(cri, new(data), data).RemoveAllAsync(cancellationToken);
            PinnedPaths.CleanUp(data);
        }

        foreach (var pod in pods)
        {
            new PodNamespaces(pod.NamespacesPath).Remove();
            PodNetworks.Remove(pod.Network);
        }

        paths.ForEach(MountTable.UnmountBelow);
        stems.ForEach(NativeContainers.CleanUp);

        // Loading the mount points releases those of dead runs.
        _ = new MountPoints(data, isLive: _ => false);
        LogDirectory.Find(data)?.Clear();
        if (Rootless.IsActive) return;
        var kubelet = KubeletDirectory.Find(data);
        kubelet?.UnmountVolumes();
        kubelet?.Release();
        new ImageStore(data, time).UnmountTmpfs();
        NetworkCleanup.Run(data);
        ControlGroup.RemoveParent();
    }

    /// <summary>
    /// Stops the pods if the other runtime still runs some. The agent would not see those, and start second copies on
    /// the same volumes. Call it before the agent is created.
    /// </summary>
    /// <exception cref="IOException">They could not be stopped.</exception>
    public static async Task StopOtherRuntimeAsync(AgentOptions options, CancellationToken cancellationToken)
    {
        if (options.Runtime == AgentRuntime.Simulated) return;
        var data = Path.GetFullPath(options.DataDirectory);
        var stems = StemsIn(PodPathsIn(data));
        var ids = stems.Select(OciRuntime.IdFileOf).Where(File.Exists).Select(File.ReadAllText);
        var isRunning = options.Runtime == AgentRuntime.Oci
            ? stems.Exists(stem => ProcessRuntime.FindLive(stem) is not null)
            : CriRuns.IsAnyRunning([.. ids.Where(id => id.Length == ContainerIdLength)]);
        if (!isRunning) return;
        options.Logger.LogWarning("--runtime has changed; stopping the containers of the previous runtime");
        try
        {
            await RunAsync(data, options.ContainerdSocket, options.Time, cancellationToken);
        }
        catch (IOException failure)
        {
            throw new IOException($"the previous --runtime still runs pods: {failure.Message}; to stop them, run: "
                + $"controlplane uninstall --data {data} [--runtime oci:SOCKET]", failure);
        }
    }

    /// <summary>Deletes a file or a tree, which containers may have written. Does not follow symlinks.</summary>
    /// <exception cref="IOException">It contains a mount, or an entry could not be deleted.</exception>
    public static void Delete(string path)
    {
        if (MountTable.FirstBelow(path) is { } mount) throw new IOException($"{mount} is mounted; unmount it first");
        RecursiveDelete.Delete(path);
    }

    // The agent may have reached the directory through other symlinks. Its pods would then appear to have exited.
    private static string? PathUsedByShims(string data) => (
        from process in Directory.GetDirectories("/proc")
        from argument in ArgumentsOf(process)
        where argument.Split('/') is ["", .., "pods", _, "logs", _, _]
        let path = string.Join('/', argument.Split('/')[..^5])
        where Directory.Exists(path) && MountTable.RealPath(path) == MountTable.RealPath(data)
            && $"/proc/{ProcessRuntime.FindLive(argument)}" == process
        select path).FirstOrDefault();

    private static string[] ArgumentsOf(string process)
    {
        try
        {
            return File.ReadAllText(Path.Combine(process, "cmdline")).Split('\0');
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static List<string> PodPathsIn(string data) =>
        [.. Subdirectories(PodDirectory.Root(data)).Where(path => Path.GetFileName(path)[0] != '.')];

    private static List<string> StemsIn(List<string> pods) => [.. pods
        .SelectMany(pod => Subdirectories(Path.Combine(pod, "logs"))).SelectMany(Directory.GetFiles)
        .Select(file => Path.ChangeExtension(file, null)).Distinct()];

    private static string[] Subdirectories(string path) => Directory.Exists(path) ? Directory.GetDirectories(path) : [];

    /// <returns>Whether all runs exited within the grace period.</returns>
    private static async Task<bool> StopAsync(
        List<string> stems, int signal, TimeProvider time, CancellationToken cancellationToken)
    {
        foreach (var stem in stems)
        {
            if (ProcessRuntime.FindLive(stem) is { } shim) _ = Native.Kill(ContainerRun.ReadPid(stem) ?? -shim, signal);
        }

        for (var start = time.GetTimestamp(); stems.Exists(stem => ProcessRuntime.FindLive(stem) is not null);)
        {
            if (time.GetElapsedTime(start) > GracePeriod) return false;
            await Task.Delay(TimeSpan.FromMilliseconds(50), time, cancellationToken);
        }

        return true;
    }
}
