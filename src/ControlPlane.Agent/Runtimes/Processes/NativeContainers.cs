using System.Collections.Immutable;
using System.Globalization;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Images;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// The built-in container runtime. Each container gets its own root file system, PID namespace and hostname.
/// </summary>
internal sealed class NativeContainers(
    RuntimeChoice choice, ImageStore store, PodImages images, IPodEventRecorder journal)
    : IAsyncDisposable
{
    private const string RootSuffix = ".root";

    private static readonly string[] KernelMounts = ["/proc", "/sys", "/dev"];

    private readonly Lazy<bool> _isInMemory = new(store.UseTmpfsOnOverlay);

    /// <summary>A description of the container features that this host lacks, or null if none are known.</summary>
    public string? Warning { get; private set; }

    public ContainerStdin Stdin { get; } = new();

    public RuntimeChoice Choice => choice;

    /// <summary>Returns a container's image, or null if it runs as a host process.</summary>
    /// <exception cref="ImageMissingException">The image is not available yet.</exception>
    /// <exception cref="CannotRunException">This agent cannot run containers.</exception>
    public async Task<StoredImage?> FindAsync(Pod pod, int container, int attempt)
    {
        // Ephemeral containers always use their image, since it contains their tools.
        var isEphemeral = pod.Spec.IsEphemeral(container);
        if (!isEphemeral && !choice.StartsImages(pod)) return null;
        if (choice.UnsupportedReason is { } missing)
        {
            Warning = missing;
            throw new CannotRunException(
                $"{missing} Or, to run the pod's `command` on the host itself, {RuntimeChoice.HostRemedy}");
        }

        if (!isEphemeral) choice.Forget(pod);
        var isInMemory = _isInMemory.Value;
        var image = await images.FindForRunAsync(pod, container, attempt, RuntimeChoice.HintFor(pod, container));
        if (!isInMemory) return image;
        Warning = "Images, and the files that containers write outside their volumes, are kept in memory: the agent's "
            + "data directory is on overlayfs, as in a container. Put --data on a disk to avoid this.";
        journal.RecordEvent(pod, container, "Warning", "KeptInMemory", Warning);
        return image;
    }

    /// <summary>Frees the image store if it is on tmpfs. Call only when no container is running.</summary>
    public void Clear()
    {
        if (_isInMemory is { IsValueCreated: true, Value: true }) store.UnmountTmpfs();
    }

    /// <summary>Starts a container.</summary>
    /// <param name="environment">The complete environment, to which HOME is added.</param>
    /// <param name="mounts">The volumes and the files from <see cref="EtcFiles"/>.</param>
    /// <param name="network">Null for the host's network.</param>
    /// <param name="target">See <see cref="ContainerStartInfo.TargetPid"/>.</param>
    /// <param name="oomScore">See <see cref="ContainerResources.OomScoreOf"/>.</param>
    /// <param name="stem">See <see cref="ContainerRun"/>.</param>
    /// <returns>The PID of the shim, a child of this process.</returns>
    /// <exception cref="ContainerStartException">A system call failed, or the executable was not found.</exception>
    public int Start(Pod pod, Container container, StoredImage image, PodDirectory directory,
        Dictionary<string, string> environment, IReadOnlyList<BindMount> mounts, PodNetwork? network, int? target,
        int oomScore, string stem)
    {
        // Expand only the pod's command and args. A "$$" in the image's command is meant for its shell.
        ImmutableArray<string> Expanded(ImmutableArray<string> own) =>
            [.. VariableExpansion.ExpandAll(own, environment)];
        var argv = image.Program.BuildArgv(Expanded(container.Command), Expanded(container.Args));
        if (argv.IsEmpty)
        {
            throw new CannotRunException(
                $"image {container.Image} specifies no command: set command in container {container.Name}");
        }

        var root = new LayeredRoot(
            [.. image.Layers.Reverse().Select(layer => Path.GetFullPath(layer, Path.GetFullPath(store.Layers)))]);
        var user = UserOf(pod, container, image, root);
        var security = SecurityOf(pod, container);
        WarnOfDevices(pod, container, security);
        environment.TryAdd("HOME", user.Home);
        if (container.Tty == true) environment.TryAdd("TERM", "xterm");
        RemoveEarlierRoots(stem);
        if (!store.TryUse(image, directory.LayerReferenceFile))
        {
            throw new IOException($"image {image.Name} was just removed; pulling it again");
        }

        VolumeFiller.Fill(pod, container, user, mounts, root, directory);
        using var pinned = new PinnedPaths(directory.Data);
        var task = new TaskMounts(pod, container, directory, stem, pinned, journal);
        mounts = task.AddTo(mounts, root, environment["HOME"]);
        if (task.InitFile is { } init)
        {
            TaskInit.Write(init, container, argv, environment);
            argv = [TaskInit.Path];
        }

        var shared = new PodNamespaces(directory.NamespacesPath);
        shared.Ensure(pod, network);
        if (target is null && pod.Spec.ShareProcessNamespace == true) target = shared.EnsurePause(network);
        var hasHostIpc = pod.Spec.HostIPC == true;
        BindMount sharedMemory = new(hasHostIpc ? "/dev/shm" : shared.SharedMemory, "/dev/shm", IsReadOnly: false);
        var (resolved, mountPoints) = Resolve(root, TerminationMessages.AddMount(
            mounts.Any(mount => mount.Target == sharedMemory.Target) ? mounts : [sharedMemory, .. mounts],
            container, stem));
        var workingDirectory = container.WorkingDir is { Length: > 0 } wanted ? wanted : image.Program.WorkingDirectory;
        return Stdin.Start(container, new()
        {
            LayerRoot = store.Layers,
            Layers = image.Layers,
            Writable = stem + RootSuffix,
            WritesInMemory = _isInMemory.Value,
            Argv = argv,
            Variables = environment,
            WorkingDirectory = root.Resolve(workingDirectory ?? "/", mountPoints),
            User = user,
            Security = security,
            IsRootReadOnly = container.SecurityContext?.ReadOnlyRootFilesystem == true,
            TargetPid = target,
            HostName = EtcFiles.HostNameOf(pod),
            Network = network?.File,
            HasHostPid = pod.Spec.HostPID == true,
            Ipc = hasHostIpc ? null : shared.Ipc,
            OomScore = oomScore,
            CgroupFiles = CreateCgroup(pod, container, stem, isRequired: !UserNamespace.IsRootless),
            Mounts = resolved,
            ImageVolumes = [.. image.Program.Volumes.Select(path => root.Resolve(path, KernelMounts))
                .Where(path => path != "/" && !mountPoints.Any(point => MountTable.Contains(point, path)))],
        }, stem);
    }

    /// <summary>
    /// Creates the cgroup for a run. If the host does not allow it, records an event that the limits are not enforced.
    /// </summary>
    /// <param name="isRequired">Whether to fail instead if the container has limits.</param>
    /// <returns>See <see cref="ControlGroup.Create"/>.</returns>
    public IReadOnlyList<string> CreateCgroup(Pod pod, Container container, string stem, bool isRequired)
    {
        var limits = ContainerResources.LimitsOf(pod, container);
        var isRevocable = Reclaiming.IsRevocable(pod);
        var files = RunCgroups.Create(stem, limits, isRevocable, out var failure);
        if (failure is not null && isRevocable) throw new IOException($"cannot run on revocable capacity: {failure}");
        if (failure is null || !limits.HasLimit) return files;
        var message = $"the limits of container {container.Name} cannot be enforced on this node";
        if (isRequired)
        {
            throw new IOException($"{message}; remove resources.limits to run it anyway: {failure}");
        }

        journal.RecordEvent(pod, pod.Spec.IndexOf(container.Name), "Warning", "LimitsNotEnforced",
            $"{message}: {failure}");
        return files;
    }

    /// <summary>Removes the remaining processes, the cgroup and the writable layer of a run that has exited.</summary>
    public static void CleanUp(string stem)
    {
        RunCgroups.Kill(stem);
        RunCgroups.Of(stem).Remove();
        try
        {
            ExecSettings.Delete(stem);
            RecursiveDelete.Delete(stem + RootSuffix);
        }
        catch (IOException)
        {
            // The exit must still be reported. The next start or the pod's deletion removes the rest.
            return;
        }
    }

    /// <summary>Returns the image's stop signal, or SIGTERM.</summary>
    public int StopSignalOf(Container container)
    {
        try
        {
            return Signals.Parse(store.Find(ImageReference.Parse(container.Image ?? ""))?.Program.StopSignal)
                ?? Native.SigTerm;
        }
        catch (FormatException)
        {
            // The pod's image field is mutable and has been changed to an invalid name.
            return Native.SigTerm;
        }
    }

    /// <summary>Returns whether a pod runs as containers, or null if its runtime annotation is invalid.</summary>
    public bool? RunsImages(Pod pod) => choice.Find(pod);

    public void Forget(Pod pod)
    {
        images.Forget(pod);
        choice.Forget(pod);
    }

    public ValueTask DisposeAsync() => images.DisposeAsync();

    private void WarnOfDevices(Pod pod, Container container, ContainerSecurity security)
    {
        if (security == security.WithoutDeviceAccess()) return;
        journal.RecordEvent(pod, pod.Spec.IndexOf(container.Name), "Warning", "CapabilityIgnored",
            "This runtime grants MKNOD only together with SYS_ADMIN; add that, or use a node with --runtime oci");
    }

    private static void RemoveEarlierRoots(string stem)
    {
        foreach (var left in Directory.EnumerateDirectories(Path.GetDirectoryName(stem)!, "*" + RootSuffix))
        {
            RecursiveDelete.Delete(left);
        }
    }

    /// <summary>
    /// Resolves the image's symlinks in mount targets, so that a dangling symlink gets its target created.
    /// </summary>
    private static (List<BindMount> Mounts, List<string> MountPoints) Resolve(LayeredRoot root, List<BindMount> mounts)
    {
        List<string> points = [.. KernelMounts];
        var resolved = new List<BindMount>();
        foreach (var mount in mounts)
        {
            var target = root.Resolve(mount.Target, points);
            if (mount.IsOptional && (target != mount.Target || !IsInImageDirectory(target))) continue;
            resolved.Add(mount with { Target = target });
            points.Add(target);
        }

        return (resolved, points);

        bool IsInImageDirectory(string file) => !points.Exists(point => MountTable.Contains(point, file))
            && root.DirectoriesOf(Path.GetDirectoryName(file)!).Count > 0 && root.DirectoriesOf(file).Count == 0;
    }

    /// <exception cref="ConfigurationMissingException">The <c>securityContext</c> is not supported.</exception>
    public static ContainerSecurity SecurityOf(Pod pod, Container container)
    {
        try
        {
            return ContainerSecurity.Of(pod, container);
        }
        catch (FormatException unknown)
        {
            throw new ConfigurationMissingException($"container {container.Name}: {unknown.Message}");
        }
    }

    private static ContainerUser UserOf(Pod pod, Container container, StoredImage image, LayeredRoot root)
    {
        var own = container.SecurityContext;
        var shared = pod.Spec.SecurityContext;
        var wanted = own?.RunAsUser ?? shared?.RunAsUser;
        ContainerUser user;
        try
        {
            user = ContainerUser.Resolve(
                wanted?.ToString(CultureInfo.InvariantCulture) ?? AgentAnnotations.UserOf(pod, container)
                    ?? image.Program.User ?? "",
                (uint?)(own?.RunAsGroup ?? shared?.RunAsGroup),
                root.ReadText("/etc/passwd"), root.ReadText("/etc/group"));
        }
        catch (FormatException unknown)
        {
            throw new ConfigurationMissingException($"image {container.Image}: {unknown.Message}");
        }

        RunAs.RequireAllowed(pod, container, user.User);

        // Make the primary group supplementary too, so that a setgid binary cannot be used to drop it.
        var ofImage = shared?.SupplementalGroupsPolicy == "Strict" ? [] : user.Groups;
        return user with { Groups = [.. ofImage.Prepend(user.Group).Union(RunAs.GroupsOf(pod))] };
    }
}
