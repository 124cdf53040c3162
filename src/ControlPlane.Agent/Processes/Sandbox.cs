using System.Diagnostics;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Processes;

/// <summary>The files of the machine that a container sees when the agent is root: everything but <c>/tmp</c>, which is
/// its own, and the data folders of agent and server, where the cluster's keys and other pods' Secrets lie. It is a
/// view and no prison: a program that runs as root can leave it.</summary>
/// <param name="Mounts">In the order in which they are made.</param>
/// <param name="OnMachine">Those whose targets must exist on the machine itself.</param>
/// <param name="Work">The pod's own working directory as the container names it; "" when a volume lies over it.</param>
internal sealed record Sandbox(IReadOnlyList<BindMount> Mounts, IReadOnlyList<BindMount> OnMachine, string Work)
{
    private const string Temporary = "/tmp";

    /// <summary>Targets that are replaced, before all <see cref="Mounts"/>, by a tmpfs with bind mounts of their
    /// entries. It is assembled at the source, an empty directory.</summary>
    public IReadOnlyList<BindMount> Shadows { get; init; } = [];

    /// <summary>Nothing is hidden: the agent may not mount.</summary>
    public static readonly Sandbox None = new([], [], "");

    private static readonly Lazy<bool> CanMount = new(TryMount);

    /// <summary>Whether this agent can mount at all: as root, with util-linux's unshare, and where nothing forbids it,
    /// as many containers do.</summary>
    public static bool IsPossible => CanMount.Value;

    /// <param name="volumes">The container's volume mounts, outer paths first.</param>
    /// <param name="hidden">Folders that it must not see.</param>
    public static Sandbox Of(PodDirectory directory, Container container, IReadOnlyList<BindMount> volumes,
        IReadOnlyList<string> hidden)
    {
        if (!IsPossible) return None;
        var covers = new List<BindMount>();
        if (!volumes.Any(volume => volume.Target == Temporary))
        {
            covers.Add(new(directory.Temporary(container.Name), Temporary, IsReadOnly: false));
        }

        foreach (var folder in hidden.Where(folder => !IsBelow(folder, Temporary)))
        {
            if (!covers.Any(cover => IsBelow(folder, cover.Target)))
            {
                covers.Add(new(directory.Cover(covers.Count), folder, IsReadOnly: false));
            }
        }

        // A cover is mounted last, with what lies below it already in its place: behind it the sources could no longer
        // be named.
        var mounts = new List<BindMount>();
        var onMachine = new List<BindMount>();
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

                // Below another mount of this container the script makes it, inside that one.
                if (!volumes.Any(outer => outer != mount && IsBelow(mount.Target, outer.Target))) onMachine.Add(mount);
            }
        }

        var isWorkReachable = covers.Exists(cover => IsBelow(directory.Work, cover.Target));

        // A rootless agent cannot create a mount point in /srv. The container gets a writable copy of that directory.
        var shadows = onMachine.Select(mount => UnwritableParentOf(mount.Target)).OfType<string>().Distinct()
            .OrderBy(parent => parent.Length).ToList();
        onMachine.RemoveAll(mount => UnwritableParentOf(mount.Target) is not null);
        return new([.. mounts, .. covers], onMachine, isWorkReachable ? directory.Work : "")
        {
            Shadows = [.. shadows.Select(
                (parent, index) => new BindMount(directory.Cover(covers.Count + index), parent, IsReadOnly: false))],
        };
    }

    /// <summary>The nearest existing directory above a missing path, if the agent may not write to it.</summary>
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
        string[] words = ["--mount", Shim.Shell, "-c", "mount --rbind / /"];
        var start = new ProcessStartInfo(unshare, words) { RedirectStandardError = true };
        using var trial = Process.Start(start);
        trial?.WaitForExit();
        return trial?.ExitCode == 0;
    }

    private static bool IsBelow(string path, string folder) => MountTable.Contains(folder, path);
}
