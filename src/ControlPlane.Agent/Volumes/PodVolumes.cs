using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Volumes;

/// <summary>Sets up the volumes of one pod as directories, and computes the bind mounts of its containers.</summary>
/// <param name="canMount">Whether the container has its own root file system or a sandbox to mount into.</param>
internal sealed class PodVolumes(Pod pod, PodDirectory directory, bool canMount)
{
    private long? Group => pod.Spec.SecurityContext?.FsGroup;

    /// <summary>Returns the volumes that a container mounts or uses as devices.</summary>
    public IEnumerable<Volume> VolumesOf(Container container) => MountsOf(container).Select(pair => pair.Volume)
        .Concat(pod.Spec.Volumes.Where(volume => container.VolumeDevices.Any(device => device.Name == volume.Name)))
        .DistinctBy(volume => volume.Name);

    /// <summary>Writes a volume whose files come from API objects.</summary>
    /// <returns>The volume's directory.</returns>
    /// <exception cref="ConfigurationMissingException">
    /// A source is missing and the volume has no content yet.
    /// </exception>
    public string Project(Volume volume, HostInfo node, IReadOnlyDictionary<SourceName, SourceData?> sources,
        IEnumerable<KeyValuePair<string, VolumeFile>> tokens)
    {
        var path = directory.Volume(volume.Name);
        lock (directory.VolumeLock)
        {
            try
            {
                var files = ProjectedFiles.Of(pod, volume, node, sources, tokens);

                // Running containers may have the files that an earlier release wrote to the disk.
                if (volume.HoldsSecret() && AtomicWriter.VersionOf(path) is null) KeepInMemory(path);
                AtomicWriter.Write(path, files, Group);
            }
            catch (ConfigurationMissingException) when (AtomicWriter.VersionOf(path) is not null)
            {
                // A mounted volume keeps its content when its source is deleted.
                return path;
            }
        }

        return path;
    }

    /// <summary>Creates an <c>emptyDir</c> volume, unless it exists.</summary>
    /// <returns>Its directory.</returns>
    public string CreateEmptyDir(Volume volume)
    {
        var path = Directory.CreateDirectory(directory.Volume(volume.Name)).FullName;
        if (volume.EmptyDir?.Medium == "Memory")
        {
            var isLimited = Quantity.TryParse(volume.EmptyDir.SizeLimit ?? "", out var size) && size.Value > 0;
            Tmpfs.Mount(path, isLimited ? size.Value : null);
        }

        // World-writable as in Kubernetes, since a pod's containers may run as different users.
        File.SetUnixFileMode(path, File.GetUnixFileMode(path) | (UnixFileMode)0x1ff);
        if (Group is { } group) VolumeOwnership.ApplyOnRootMismatch(path, group);

        // A container's mounts reach the other containers only through a shared mount.
        if (pod.Spec.InitContainers.Concat(pod.Spec.Containers).SelectMany(container => container.VolumeMounts)
            .Any(mount => mount.Name == volume.Name && PropagationOf(mount) == MountPropagation.Bidirectional))
        {
            MountTable.MakeShared(path);
        }

        return path;
    }

    /// <summary>Returns a container's bind mounts, parents before children.</summary>
    /// <param name="paths">The host path of each of <see cref="VolumesOf"/>, by volume name.</param>
    /// <param name="variables">The variables for <c>subPathExpr</c>.</param>
    /// <param name="readOnly">The names of the volumes whose source is read-only.</param>
    /// <exception cref="ConfigurationMissingException">A subpath is invalid or contains a symlink.</exception>
    /// <exception cref="CannotRunException">A mount is not possible on this node.</exception>
    public List<BindMount> Bind(
        Container container, IReadOnlyDictionary<string, string> paths, IReadOnlyDictionary<string, string> variables,
        IReadOnlySet<string> readOnly)
    {
        var mounts = new List<(BindMount Mount, bool IsProjected)>();
        foreach (var (index, (mount, volume)) in MountsOf(container).Index())
        {
            var isProjected = ProjectedFiles.IsProjected(volume);
            var isReadOnly = isProjected || mount.ReadOnly == true || readOnly.Contains(volume.Name);
            var target = Path.TrimEndingDirectorySeparator(Path.GetFullPath(mount.MountPath, "/"));
            var bind = new BindMount(paths[volume.Name], target, isReadOnly) { Propagation = PropagationOf(mount) };
            if (SubPathOf(mount, variables) is { Length: > 0 } subPath)
            {
                // Before the pod's first copy of any volume, because the tmpfs would hide an earlier one.
                if (isProjected && pod.Spec.Volumes.Any(one => one.HoldsSecret())) KeepInMemory(directory.SubPaths);
                bind = !isProjected ? WithSubPath(bind, subPath)
                    : bind with { Source = Snapshot(bind.Source, subPath, directory.SubPath(container.Name, index)) };
            }

            if (bind.Propagation == MountPropagation.Bidirectional && !MountTable.IsShared(bind.Source))
            {
                throw new VolumeMountException(volume.Name, $"mountPropagation Bidirectional needs {bind.Source} to "
                    + "be on a shared mount; run \"mount --make-rshared /\" on the node");
            }

            mounts.Add((bind, isProjected));
        }

        foreach (var (name, devicePath) in container.VolumeDevices)
        {
            var device = new BindMount(paths[name], Path.GetFullPath(devicePath, "/"), IsReadOnly: false);
            mounts.Add((device with { DevicePermissions = readOnly.Contains(name) ? "r" : "rw" }, false));
        }

        if (mounts.Count > 0 && !canMount)
        {
            throw new CannotRunException(
                $"container {container.Name} mounts {string.Join(", ", mounts.Select(one => one.Mount.Target))}: "
                    + "the process runtime can mount only as root or in a user namespace, with util-linux's unshare; "
                    + "run the agent as root, or remove the volumes");
        }

        // A parent that is mounted later would hide its children.
        mounts = [.. mounts.OrderBy(one => one.Mount.Target.Length)];
        foreach (var (index, (inner, _)) in mounts.Index())
        {
            // A projected volume is mounted read-only, so the runtime cannot create a mount point inside it.
            var (outer, isProjected) = mounts[..index].FindLast(
                one => MountTable.Contains(one.Mount.Target, inner.Target));
            if (!isProjected) continue;
            lock (directory.VolumeLock)
            {
                AtomicWriter.CreateMountPoint(
                    outer.Source, Path.GetRelativePath(outer.Target, inner.Target), Directory.Exists(inner.Source));
            }
        }

        return mounts.ConvertAll(one => one.Mount);
    }

    // If the agent cannot mount, the container does not start.
    private void KeepInMemory(string path)
    {
        if (!canMount) return;
        lock (directory.VolumeLock)
        {
            Tmpfs.Mount(Directory.CreateDirectory(path).FullName, sizeMaxBytes: null);
            File.SetUnixFileMode(path, AtomicWriter.DirectoryMode);
        }
    }

    private IEnumerable<(VolumeMount Mount, Volume Volume)> MountsOf(Container container)
    {
        foreach (var mount in container.VolumeMounts)
        {
            if (pod.Spec.Volumes.FirstOrDefault(volume => volume.Name == mount.Name) is not { } volume) continue;

            // Pods exported from Kubernetes have an injected token volume. Skip it if the agent cannot mount.
            var isToken = volume.Projected?.Sources.Any(source => source.ServiceAccountToken is not null) == true;
            if (!isToken || canMount) yield return (mount, volume);
        }
    }

    private static MountPropagation PropagationOf(VolumeMount mount) =>
        Enum.TryParse<MountPropagation>(mount.MountPropagation, out var propagation) ? propagation : default;

    /// <returns>A normalized relative path, or an empty string for the whole volume.</returns>
    private static string SubPathOf(VolumeMount mount, IReadOnlyDictionary<string, string> variables)
    {
        var path = mount.SubPath ?? "";
        if (mount.SubPathExpr is { Length: > 0 } expression)
        {
            // Reject unset and empty variables. Without its part of the path, a pod would get a directory that others
            // share.
            foreach (var part in expression.Replace("$$", "").Split("$(").Skip(1).Where(part => part.Contains(')')))
            {
                var name = part[..part.IndexOf(')')];
                if (VariableExpansion.Expand($"$({name})", variables) is { Length: > 0 } value
                    && value != $"$({name})") continue;
                throw new ConfigurationMissingException($"volume mount {mount.MountPath}: missing value for {name} "
                    + $"in subPathExpr \"{expression}\"; set it in env");
            }

            path = VariableExpansion.Expand(expression, variables);
        }

        return !path.StartsWith('/') && !path.Contains('\0') && !path.Split('/').Contains("..")
            ? Path.GetFullPath("/" + path).Trim('/')
            : throw new ConfigurationMissingException(
                $"volume mount {mount.MountPath}: subPath \"{path}\" must be relative and must not contain '..'");
    }

    /// <summary>Copies part of a projected volume, since a <c>subPath</c> mount does not receive updates.</summary>
    private string Snapshot(string volume, string subPath, string copy)
    {
        lock (directory.VolumeLock)
        {
            RecursiveDelete.Delete(copy);
            AtomicWriter.WriteFiles(copy, AtomicWriter.Read(volume, subPath), Group);

            // As in Kubernetes, a subPath that is missing from the volume is an empty directory.
            AtomicWriter.CreateMountPoint(copy, subPath, isDirectory: true);
            return Path.Combine(copy, subPath);
        }
    }

    /// <summary>Narrows a mount to a path in a writable volume. A missing path is created as a directory.</summary>
    private static BindMount WithSubPath(BindMount mount, string subPath)
    {
        var volume = Path.TrimEndingDirectorySeparator(Path.GetFullPath(mount.Source));
        var source = Path.Combine(volume, subPath);
        for (var part = source; part != volume; part = Path.GetDirectoryName(part)!)
        {
            if (new FileInfo(part).LinkTarget is null) continue;
            throw new ConfigurationMissingException($"volume mount {mount.Target}: subPath {subPath} contains a "
                + "symbolic link, which could escape the volume; use the link's target instead");
        }

        if (!Path.Exists(source)) CreateSubPath(volume, subPath);
        return mount with { Source = source, Volume = volume };
    }

    /// <summary>
    /// Creates a directory with its volume's mode. Does not follow symlinks, which a running container could insert.
    /// </summary>
    private static void CreateSubPath(string volume, string path)
    {
        var mode = File.GetUnixFileMode(volume);
        var parent = FileSyscalls.Open(volume, FileSyscalls.PathOnly);
        foreach (var name in FileSyscalls.NameOf(path).Split('/'))
        {
            var isNew = FileSyscalls.MakeDirectory(parent, name, (int)mode) == 0;
            var inner = FileSyscalls.OpenAt(parent, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
            _ = Native.Close(parent);
            if (inner < 0) throw new IOException($"create subPath {path}: {FileSyscalls.ErrorMessage(inner)}");

            // mkdir has applied the agent's umask.
            if (isNew) _ = FileSyscalls.ChangeMode(inner, ".", (int)mode);
            parent = inner;
        }

        _ = Native.Close(parent);
    }
}
