using System.Diagnostics;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// The file system view of a host process when the agent is root: the host's files, with a private <c>/tmp</c>, and
/// without the data directories of the agent and server, which hold the cluster's keys and other pods' Secrets. It is
/// not a security boundary: a process that runs as root can escape it.
/// </summary>
/// <param name="Mounts">The bind mounts, in order.</param>
/// <param name="OnHost">The mounts whose targets must exist on the host.</param>
/// <param name="Work">The pod's working directory as the process sees it, or "" if a volume covers it.</param>
internal sealed record Sandbox(IReadOnlyList<BindMount> Mounts, IReadOnlyList<BindMount> OnHost, string Work)
{
    private const string Temporary = "/tmp";

    /// <summary>
    /// Directories that are replaced, before all <see cref="Mounts"/>, by a tmpfs with bind mounts of their entries.
    /// Each is assembled at its source, an empty directory.
    /// </summary>
    public IReadOnlyList<BindMount> Shadows { get; init; } = [];

    /// <summary>The view for an agent that cannot mount, in which nothing is hidden.</summary>
    public static readonly Sandbox None = new([], [], "");

    private static readonly Lazy<bool> CanMount = new(TryMount);

    /// <summary>
    /// Whether this agent can mount. That requires root, util-linux's <c>unshare</c>, and an environment that permits
    /// it, which many containers do not.
    /// </summary>
    public static bool IsPossible => CanMount.Value;

    /// <param name="volumes">The container's volume mounts, parents before children.</param>
    /// <param name="hidden">The directories to hide.</param>
    public static Sandbox Of(PodDirectory directory, Container container, IReadOnlyList<BindMount> volumes,
        IReadOnlyList<string> hidden)
    {
        if (!IsPossible) return None;
        var covers = new List<BindMount>();
        if (!volumes.Any(volume => volume.Target == Temporary))
        {
            covers.Add(new(directory.Temporary(container.Name), Temporary, IsReadOnly: false));
        }

        foreach (var hiddenPath in hidden.Where(hiddenPath => !IsBelow(hiddenPath, Temporary)))
        {
            // A log shipper mounts the host's /var/log in order to see its subdirectories.
            var isShipped = Path.GetDirectoryName(hiddenPath) == LogDirectory.Standard
                && volumes.Any(volume => volume is { Source: LogDirectory.Standard, Target: LogDirectory.Standard });
            if (isShipped) continue;
            if (!covers.Any(cover => IsBelow(hiddenPath, cover.Target)))
            {
                covers.Add(new(directory.MaskDirectory(covers.Count), hiddenPath, IsReadOnly: false));
            }
        }

        // Mount the covers last, with their submounts already in place, since they hide the source paths.
        var mounts = new List<BindMount>();
        var onHost = new List<BindMount>();
        foreach (var mount in volumes.Append(new BindMount(directory.Work, directory.Work, IsReadOnly: false)))
        {
            var cover = covers.Find(cover => IsBelow(mount.Target, cover.Target));
            if (cover is not null)
            {
                mounts.Add(mount with { Target = cover.Source + mount.Target[cover.Target.Length..] });
            }
            else if (mount.Source != mount.Target)
            {
                mounts.Add(mount);

                // If the target is inside another of the container's mounts, the mount script creates it there.
                if (!volumes.Any(outer => outer != mount && IsBelow(mount.Target, outer.Target))) onHost.Add(mount);
            }
        }

        var isWorkReachable = covers.Exists(cover => IsBelow(directory.Work, cover.Target));

        // A rootless agent cannot create a mount point in a directory such as /srv, so the container gets a writable
        // shadow of it.
        var shadows = onHost.Select(mount => UnwritableParentOf(mount.Target)).OfType<string>().Distinct()
            .OrderBy(parent => parent.Length).ToList();
        onHost.RemoveAll(mount => UnwritableParentOf(mount.Target) is not null);

        // The cover of the data directory hides the sources of the other covers.
        covers = [.. covers.OrderBy(cover => IsBelow(cover.Source, cover.Target))];
        return new([.. mounts, .. covers], onHost, isWorkReachable ? directory.Work : "")
        {
            Shadows = [.. shadows.Select(
                (parent, index) =>
                    new BindMount(directory.MaskDirectory(covers.Count + index), parent, IsReadOnly: false))],
        };
    }

    /// <summary>
    /// Returns the nearest existing ancestor of a missing path if the agent cannot write to it, otherwise null.
    /// </summary>
    private static string? UnwritableParentOf(string path)
    {
        const int mayWrite = 2;
        if (Path.Exists(path)) return null;
        while (!Path.Exists(path)) path = Path.GetDirectoryName(path)!;
        return Native.Access(path, mayWrite) == 0 ? null : path;
    }

    private static bool TryMount()
    {
        if (Native.EffectiveUserId() != 0 || Shim.UnsharePath is not { } unshare) return false;
        string[] arguments = ["--mount", Shim.Shell, "-c", "mount --rbind / /"];
        return Launcher.Run(new ProcessStartInfo(unshare, arguments)).ExitCode == 0;
    }

    private static bool IsBelow(string path, string directory) => MountTable.Contains(directory, path);
}
