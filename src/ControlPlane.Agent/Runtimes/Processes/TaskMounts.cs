using System.Runtime.InteropServices;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// The mounts that either runtime adds to the container of a task or an app (ADR 246). One that this host cannot
/// provide draws a warning, and the container starts without it, unless a task could then lose a file.
/// </summary>
/// <param name="stem">See <see cref="ContainerRun"/>.</param>
internal sealed class TaskMounts(
    Pod pod, Container container, PodDirectory directory, string stem, PinnedPaths pinned, IPodEventRecorder events)
{
    private const string PasswdPath = "/etc/passwd";

    /// <summary>The file for <see cref="TaskInit.Write"/>, once <see cref="AddTo"/> has mounted it.</summary>
    public string? InitFile { get; private set; }

    public bool NeedsImage => KeptDirectory is not null || UserToName is not null;

    private string? KeptDirectory => container.Name == pod.Spec.Containers[0].Name
        && pod.Metadata.Annotations?.GetValueOrDefault(JobMarkers.KeepDirectory) is ['/', _, ..] path
        && !path.Contains('\0') ? Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)) : null;

    private long? UserToName
    {
        get
        {
            var isOurs = JobMarkers.NameOf(pod.Metadata) is not null
                || pod.Metadata.Labels?.ContainsKey(AppLabels.Process) == true;
            var user = container.SecurityContext?.RunAsUser ?? pod.Spec.SecurityContext?.RunAsUser;
            return isOurs && user > 0 ? user : null;
        }
    }

    /// <param name="root">Null if the image's layers are unknown.</param>
    /// <param name="home">The value of <c>HOME</c>, or null.</param>
    public List<BindMount> AddTo(IEnumerable<BindMount> others, LayeredRoot? root, string? home)
    {
        List<BindMount> mounts = [.. others];
        bool IsFree(string path) => !mounts.Exists(mount => MountTable.Contains(mount.Target, path));
        if (KeptDirectory is { } kept && IsFree(kept) && MountChanges(kept, root) is { } changes)
        {
            mounts.Insert(0, changes);
        }

        if (root is not null && UserToName is { } user && IsFree(PasswdPath)) mounts.AddRange(Name(user, root, home));
        if (TaskInit.IsWantedBy(pod, container)) mounts.AddRange(MountInit());
        return mounts;
    }

    private IEnumerable<BindMount> MountInit()
    {
        const long noExecute = 8;
        if ((MountTable.RestrictionsOf(directory.Data) & noExecute) != 0)
        {
            Warn("only its first process gets SIGTERM: the agent's data directory is mounted with noexec");
            return [];
        }

        // The file has the values of Secrets, so it is deleted at the pod's end, which the run's other files outlast.
        InitFile = Path.Combine(Directory.CreateDirectory(directory.TaskData).FullName, "init");
        TaskInit.CreateEmpty(InitFile);
        return [new(InitFile, TaskInit.Path, IsReadOnly: true)];
    }

    private IEnumerable<BindMount> Name(long user, LayeredRoot root, string? home)
    {
        var users = root.ReadText(PasswdPath) ?? "root:x:0:0::/root:/bin/sh";
        var entries = users.Split('\n').Select(line => line.Split(':')).ToList();
        if (entries.Exists(fields => fields.Length > 2 && fields[2] == $"{user}")) return [];
        var name = JobMarkers.NameOf(pod.Metadata) is null ? "app" : "job";
        if (entries.Exists(fields => fields[0] == name)) name += user;
        var group = container.SecurityContext?.RunAsGroup ?? pod.Spec.SecurityContext?.RunAsGroup ?? 0;
        if (home is null || home.AsSpan().ContainsAny(':', '\n')) home = "/";
        var file = stem + ".passwd";
        var content = $"{users.TrimEnd()}\n{name}:x:{user}:{group}::{home}:/bin/sh\n";
        AtomicFile.Write(file, content, AtomicFile.WorldReadable, Durability.ProcessCrash);
        return [new(file, PasswdPath, IsReadOnly: true)];
    }

    private BindMount? MountChanges(string path, LayeredRoot? root)
    {
        var isReadOnly = container.SecurityContext?.ReadOnlyRootFilesystem == true;
        var opened = new List<int>();
        try
        {
            var lower = root?.DirectoriesOf(path) ?? throw new IOException("containerd does not use overlayfs");
            if (lower.Count == 0) return null;
            var upper = Directory.CreateDirectory(directory.TaskChanges).FullName;
            var work = Directory.CreateDirectory(Path.Combine(directory.TaskData, "work")).FullName;
            var layers = string.Join(':', lower.Select(Open));

            // The overlay's root has the owner and mode of the upper directory.
            if (FileSyscalls.OwnerOf(opened[0]) is var (user, group, mode))
            {
                _ = Native.ChangeOwner(upper, (uint)user, (uint)group);
                File.SetUnixFileMode(upper, (UnixFileMode)(mode & 0xfff));
            }

            var mountPoint = pinned.NewMountPoint();
            var problem = MountOverlay(mountPoint, $"lowerdir={layers},upperdir={Open(upper)},workdir={Open(work)}");
            if (problem is null) return new(mountPoint, path, isReadOnly);
            if (TaskSource.ResumedBy(pod.Metadata) is not null) throw new IOException(problem);

            // A write then fails, instead of being lost. Without an upper directory, an overlay needs two lower ones.
            var empty = Directory.CreateDirectory(Path.Combine(directory.TaskData, "empty")).FullName;
            if (MountOverlay(mountPoint, $"lowerdir={layers}:{Open(empty)}") is not null)
            {
                throw new IOException(problem);
            }

            Warn($"{path} is read-only, because this node cannot keep its files ({problem}); write to $OUTPUT_DIR");
            return new(mountPoint, path, IsReadOnly: true);
        }
        catch (IOException failure) when (failure.HResult != FileSyscalls.ErrNoSpace)
        {
            throw new CannotRunException($"this node cannot keep the files in {path} ({failure.Message}); run the job "
                + "on a node whose data directory is on ext4 or xfs, and whose containerd, if any, uses overlayfs");
        }
        finally
        {
            foreach (var descriptor in opened) _ = Native.Close(descriptor);
        }

        // Short, and without the characters that separate options.
        string Open(string hostPath)
        {
            var descriptor = FileSyscalls.Open(hostPath, FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly);
            if (descriptor < 0) throw new IOException($"open {hostPath}: {FileSyscalls.ErrorMessage(descriptor)}");
            opened.Add(descriptor);
            return $"/proc/self/fd/{descriptor}";
        }
    }

    /// <returns>The error, or null.</returns>
    private static string? MountOverlay(string mountPoint, string directories)
    {
        // Without these features, the upper directory has whole files under their own names.
        var options = $"{directories},metacopy=off,redirect_dir=nofollow,index=off"
            + (LayerPrivileges.IsRootless ? ",userxattr" : "");
        return Native.Mount("overlay", mountPoint, "overlay", CommonSyscalls.NoDevices, options) == 0 ? null
            : $"mount overlayfs: {Marshal.GetLastPInvokeErrorMessage()}";
    }

    private void Warn(string message) =>
        events.RecordEvent(pod, pod.Spec.IndexOf(container.Name), "Warning", JobMarkers.TaskEventReason, message);
}
