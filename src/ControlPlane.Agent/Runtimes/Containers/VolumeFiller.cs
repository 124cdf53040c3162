using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// Implements <see cref="AgentAnnotations.FillVolumes"/>: as in Docker, an empty volume gets the files, owner and mode
/// of the image's directory that it hides. It runs nothing from the image, which may have no shell.
/// </summary>
internal static class VolumeFiller
{
    // Striped by path, because pods that share a claim start at the same time.
    private static readonly Lock[] Locks = [.. Enumerable.Range(0, 16).Select(_ => new Lock())];

    /// <summary>Returns the mounts of a container whose volumes the pod wants filled.</summary>
    public static IEnumerable<VolumeMount> WantedBy(Pod pod, Container container) =>
        pod.Metadata.Annotations?.GetValueOrDefault(AgentAnnotations.FillVolumes) is not { } names ? []
            : container.VolumeMounts.Where(mount =>
                names.Split(',', StringSplitOptions.TrimEntries).Contains(mount.Name)
                && pod.Spec.Volumes.Any(volume => volume.Name == mount.Name
                    && volume is { PersistentVolumeClaim: not null } or { EmptyDir.Medium: not "Memory" }));

    /// <summary>Fills the volumes that the agent itself has created. A subpath or a host path is left alone.</summary>
    /// <exception cref="IOException">The copy failed. The next call repeats or completes it.</exception>
    public static void Fill(
        Pod pod, Container container, ContainerUser user, IReadOnlyList<BindMount> mounts, LayeredRoot root,
        PodDirectory directory)
    {
        foreach (var wanted in WantedBy(pod, container))
        {
            var target = Path.TrimEndingDirectorySeparator(Path.GetFullPath(wanted.MountPath, "/"));
            if (mounts.FirstOrDefault(mount => mount.Target == target) is not { Volume: null } found) continue;
            var volume = Path.GetFullPath(found.Source);
            if (Path.GetDirectoryName(volume) == Path.GetFullPath(directory.Volumes)
                || Path.GetDirectoryName(volume) == Path.GetFullPath(Path.Combine(directory.Data, "volumes")))
            {
                Fill(volume, root, target, user.User, keepsOwner: pod.Spec.SecurityContext?.FsGroup is not null);
            }
        }
    }

    /// <summary>
    /// Copies beside the volume, where no running container can plant a symlink and a crash leaves nothing visible, and
    /// then moves the entries in.
    /// </summary>
    internal static void Fill(string volume, LayeredRoot root, string path, uint user, bool keepsOwner)
    {
        var (partial, complete) = VolumeDirectories.StagingOf(volume);
        lock (Locks[(uint)StringComparer.Ordinal.GetHashCode(volume) % Locks.Length])
        {
            if (!Directory.Exists(complete))
            {
                if (Directory.EnumerateFileSystemEntries(volume).Any() || !Copy(root, path, partial, volume)) return;
                if (Directory.EnumerateFileSystemEntries(partial).Any()) FileSyscalls.SyncFileSystemOf(partial);
                Directory.Move(partial, complete);
            }

            foreach (var entry in Directory.GetFileSystemEntries(complete))
            {
                var target = Path.Combine(volume, Path.GetFileName(entry));
                if (FileSyscalls.StatusOf(target) is not null) continue;
                Check(FileSyscalls.Rename(-1, FileSyscalls.NameOf(entry), -1, FileSyscalls.NameOf(target)), target);
            }

            // Compose fills all volumes before it starts any service, so a chown or chmod by an earlier service holds.
            var wouldLockOut = user != 0 && OwnerOf(complete).User == 0;
            if (!keepsOwner && !wouldLockOut && OwnerOf(volume) is (0, 0, _)) CopyOwnerAndMode(complete, volume);
            RecursiveDelete.Delete(complete);
        }
    }

    // Returns false if the image has no directory at the path.
    private static bool Copy(LayeredRoot root, string path, string destination, string volume)
    {
        RecursiveDelete.Delete(destination);
        try
        {
            foreach (var (relativePath, source, type) in root.Walk(path))
            {
                var target = Path.Join(destination, relativePath);
                if (type == FileStatus.DirectoryType) Directory.CreateDirectory(target);
                else if (type != FileStatus.SymlinkType) File.Copy(source, target);
                else File.CreateSymbolicLink(target, new FileInfo(source).LinkTarget!);
                CopyOwnerAndMode(source, target);
                if (relativePath == "") ProjectQuota.Share(volume, destination);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The usual cause is a full disk, which a copy that no pod is charged for must not keep full.
            RecursiveDelete.Delete(destination);
            throw;
        }

        return Directory.Exists(destination);
    }

    private static (long User, long Group, int Mode) OwnerOf(string path)
    {
        var file = FileSyscalls.Open(path, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
        Check(file, path);
        var status = FileSyscalls.OwnerOf(file);
        _ = Native.Close(file);
        return status ?? throw new IOException($"fill a volume: cannot read the owner of {path}");
    }

    private static void CopyOwnerAndMode(string source, string target)
    {
        const int TypeMask = 0xf000;
        var (user, group, mode) = OwnerOf(source);
        // A rootless agent unpacks all files as one user. Its containers may run as another, so the volume stays open.
        if (LayerPrivileges.IsRootless && (mode & TypeMask) == FileStatus.DirectoryType) mode |= 0b111_111_111;
        var name = FileSyscalls.NameOf(target);
        if (!LayerPrivileges.IsRootless) Check(FileSyscalls.ChangeOwner(-1, name, user, group), target);
        if ((mode & TypeMask) == FileStatus.SymlinkType) return;
        Check(FileSyscalls.ChangeMode(-1, name, mode & ~TypeMask), target);
    }

    private static void Check(int result, string path)
    {
        if (result < 0) throw new IOException($"fill a volume: {path}: {FileSyscalls.ErrorMessage(result)}");
    }
}
