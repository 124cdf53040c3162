using ControlPlane.Agent.Devices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Transfers;
using ControlPlane.Agent.Volumes;
using ControlPlane.Agent.Volumes.External;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Images;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Resolves a container's environment and volumes, for any runtime.</summary>
/// <param name="data">The absolute path of the agent's data directory.</param>
internal sealed class ContainerDependencies(
    string data, ISourceReader reader, IReadOnlyList<NodeInterface> interfaces, IPodEventRecorder events,
    ExternalVolumes external)
{
    private readonly VolumeDirectories _volumes = new(data);
    private readonly SinglePodVolumes _singlePod = new(data);

    public required DeviceAllocator Devices { get; init; }

    public TaskFiles? Files { get; init; }

    /// <summary>See <c>HostNetworking.LacksName</c>.</summary>
    public Func<string, bool>? LacksName { get; init; }

    /// <summary>Whether the runtime enforces <see cref="BindMount.DevicePermissions"/>.</summary>
    public bool HasDeviceCgroup { get; init; }

    /// <summary>
    /// Reads the objects that the container references and populates its volumes. Throws the exceptions that
    /// <see cref="StartFailures"/> handles.
    /// </summary>
    /// <param name="image">Null for a host process.</param>
    public async Task<(ContainerVariables Environment, List<BindMount> Mounts, ContainerDevices Devices)> ResolveAsync(
        Pod pod, Container container, HostInfo node, StoredImage? image, CancellationToken cancellationToken)
    {
        var inputs = Files is null ? [] : await Files.RequireAsync(pod);
        RequireHost(pod);

        // The ingress proxy can use its token volume without a mount.
        var getsVolumes = image is not null || IngressProxyPod.Is(pod);
        container = TokenVolumes.WithoutAdmittedMount(pod, container);
        if (reader.Tokens is not null && TokenVolumes.IsWantedBy(pod, container)
            && (getsVolumes || CanMountTokenOnHost(pod)))
        {
            (pod, container) = TokenVolumes.AddDefault(pod, container);
        }

        var volumes = new PodVolumes(pod, new(data, pod.Metadata.Uid), getsVolumes || Sandbox.IsPossible);
        var mounted = volumes.VolumesOf(container).ToList();
        var requests = await MountAllAsync(pod, container, volumes, cancellationToken);
        var names = ContainerEnvironment.SourcesOf(container).Union(mounted.SelectMany(ProjectedFiles.SourcesOf));
        var sources = new Dictionary<SourceName, SourceData?>();
        foreach (var name in names) sources[name] = await reader.ReadAsync(pod, name, cancellationToken);

        var services = await reader.ServicesAsync(pod, cancellationToken);
        var paths = new Dictionary<string, string>();
        var readOnly = new HashSet<string>();
        foreach (var volume in mounted)
        {
            var request = requests[volume.Name];
            var isReadOnly = request.IsReadOnly || volume.PersistentVolumeClaim?.ReadOnly == true;
            if (isReadOnly || inputs.ContainsKey(volume.Name)) readOnly.Add(volume.Name);
            paths[volume.Name] = volume switch
            {
                { HostPath: { } host } => PrepareHostPath(pod, container, volume.Name, host),
                { EmptyDir: not null } when inputs.TryGetValue(volume.Name, out var input) => input,
                { EmptyDir: not null } => volumes.CreateEmptyDir(volume),
                _ when ProjectedFiles.IsProjected(volume) => volumes.Project(volume, node, sources,
                    (await TokenVolumes.FilesOfAsync(pod, volume, reader.Tokens, cancellationToken)).Files),
                _ when request is not { Csi: null, Nfs: null } => external.Require(request),
                _ when volume.ClaimNameIn(pod.Metadata.Name) is { } claim =>
                    ClaimDirectory(request, container, claim, node),
                _ => throw new CannotRunException($"volume {volume.Name} has an unsupported type; supported types: "
                    + "emptyDir, hostPath, configMap, secret, downwardAPI, projected, persistentVolumeClaim, "
                    + "ephemeral, csi and nfs"),
            };
        }

        RequireReadOnlyDevices(container, paths, readOnly);

        // After the volumes, so that waiting for one does not repeat a plug-in's PreStartContainer.
        var assigned = await Devices.PrepareAsync(pod, container.Name, cancellationToken);
        var devices = ResolveDevices(pod, container, image, assigned);
        var hasGpus = Devices.AssignsGpus || node.Allocatable.ContainsKey(NodeTable.GpuName);
        var isConfined = hasGpus && await reader.EnforcesPodSecurityAsync(pod, cancellationToken);
        var seesAllGpus = devices.HasHostDevices || (!isConfined && GpuVariables.AsksForAll(container));
        var gpus = Devices.AssignsGpus ? [] : GpuVariables.OfBinding(pod, container, seesAllGpus);
        if (hasGpus && !isConfined && GpuVariables.IsUnassigned(pod, devices))
        {
            // This overrides the image's value, but not the manifest's.
            gpus.TryAdd(GpuVariables.Runtime, GpuVariables.NoDevices);
        }

        var environment = ContainerEnvironment.Build(pod, container, node, sources, services, image?.Program.Variables,
            devices.Grant.Variables, gpus);
        if (isConfined) GpuVariables.Confine(environment, gpus.Concat(devices.Grant.Variables));
        var mounts = volumes.Bind(container, paths, environment, readOnly);
        var driver = ApplyBuiltInGpus(container, assigned, devices, environment, isHostProcess: image is null);
        return (environment, [.. mounts, .. devices.Mounts, .. driver], devices);
    }

    /// <returns>The mounts for the GPUs that the agent has assigned itself.</returns>
    private List<BindMount> ApplyBuiltInGpus(Container container, List<DeviceAssignment> assigned,
        ContainerDevices devices, ContainerVariables environment, bool isHostProcess)
    {
        if (Devices.BuiltInGpus is not { } monitor) return [];
        if (assigned.Find(one => one.IsBuiltIn) is { } gpus)
        {
            // The allocator has waited for a reading.
            return GpuGrant.Of(monitor.Latest!, gpus.Ids).ApplyTo(environment, devices);
        }

        if (isHostProcess && !GpuVariables.AsksForAll(container)) environment[GpuVariables.Cuda] = "";
        return [];
    }

    private void RequireHost(Pod pod)
    {
        if (pod.Metadata.Annotations?.GetValueOrDefault(JobMarkers.AwaitHost) is not { } host) return;
        var isMissing = LacksName?.Invoke($"{host}.{pod.Metadata.Namespace}.svc.{ClusterNetwork.Domain}") == true;
        if (isMissing) throw new VolumePendingException($"the name {host} of the first task does not resolve yet");
    }

    private void RequireReadOnlyDevices(Container container, Dictionary<string, string> paths, HashSet<string> readOnly)
    {
        foreach (var (name, _) in container.VolumeDevices.Where(device => readOnly.Contains(device.Name)))
        {
            if (HasDeviceCgroup || IsReadOnlyDevice(paths[name])) continue;
            throw new VolumeMountException(name, "it is readOnly, but its driver provides a writable device, which "
                + "this runtime cannot restrict; use a node with --runtime oci, or remove readOnly");
        }
    }

    private ContainerDevices ResolveDevices(
        Pod pod, Container container, StoredImage? image, List<DeviceAssignment> assigned)
    {
        var devices = ContainerDevices.Of(pod, container, assigned, isHostProcess: image is null);

        // A host process has the host's devices and libraries. For an image, the runtime calls RequireUsable.
        foreach (var field in image is null ? devices.Ignored : [])
        {
            events.RecordEvent(pod, pod.Spec.IndexOf(container.Name), "Warning", "CdiEditIgnored",
                $"The {field} of a CDI spec do not apply to a host process; if it needs them, use --runtime oci");
        }

        return devices;
    }

    /// <summary>
    /// Starts to mount a container's CSI and NFS volumes, all at once, and throws until they are ready. As in the
    /// kubelet, a pod's first container also waits for those of the others: a mount can create a Secret that it reads.
    /// </summary>
    /// <returns>The requests by volume name.</returns>
    private async Task<Dictionary<string, MountRequest>> MountAllAsync(
        Pod pod, Container starting, PodVolumes volumes, CancellationToken cancellationToken)
    {
        List<Container> containers = [starting];
        var isFirst = !new PodDirectory(data, pod.Metadata.Uid).HasRun();
        if (isFirst) containers.AddRange(pod.Spec.InitContainers.Concat(pod.Spec.Containers));
        var requests = new Dictionary<string, MountRequest>();
        foreach (var container in containers)
        {
            foreach (var volume in volumes.VolumesOf(container).Where(one => !requests.ContainsKey(one.Name)))
            {
                var request = requests[volume.Name] = await RequestOfAsync(pod, container, volume, cancellationToken);

                // CsiMounter checks this by the volume's handle.
                if (request is not { Csi: null, AccessMode: "ReadWriteOncePod" }) continue;
                _singlePod.Acquire(pod, volume.Name, volume.ClaimNameIn(pod.Metadata.Name)!, external.Pods!.Actors);
            }
        }

        external.RequireAll(requests.Values.Where(request => request is not { Csi: null, Nfs: null }));
        return requests;
    }

    private string PrepareHostPath(Pod pod, Container container, string volume, HostPathSource host)
    {
        foreach (var warning in interfaces.Select(one => one.WarningFor(host.Path)).OfType<string>())
        {
            events.RecordEvent(pod, pod.Spec.IndexOf(container.Name), "Warning", "InterfaceNotServed", warning);
        }

        if (container.VolumeMounts.Any(mount => mount.Name == volume && mount.MountPropagation is not (null or "None")))
        {
            external.PrepareForPropagation(host.Path);
        }

        return HostPaths.Prepare(volume, host);
    }

    private static bool CanMountTokenOnHost(Pod pod)
    {
        if (!Sandbox.IsPossible) return false;
        try
        {
            // Never removed, unlike other mount points: the pods of all agents on this host share it.
            Directory.CreateDirectory(TokenVolumes.MountPath);
            return true;
        }
        catch (Exception denied) when (denied is IOException or UnauthorizedAccessException)
        {
            // The sandbox would have to shadow /run, which hides sockets that are created later. That is justified only
            // for a pod that shows an interest in its token.
            return pod.Spec.AutomountServiceAccountToken == true
                || pod.Spec.ServiceAccountName is not (null or "default");
        }
    }

    // A read-only bind mount does not prevent writes to a device.
    private static bool IsReadOnlyDevice(string path) =>
        FileSyscalls.StatusOf(MountTable.RealPath(path)) is { Device: var (major, minor) }
        && $"/sys/dev/block/{major}:{minor}/ro" is var flag && File.Exists(flag) && File.ReadAllText(flag) == "1\n";

    private static string WithFsGroup(Pod pod, string directory)
    {
        if (pod.Spec.SecurityContext is not { FsGroup: { } group } security) return directory;
        if (security.FsGroupChangePolicy == "Always") VolumeOwnership.ApplyAlways(directory, group);
        else VolumeOwnership.ApplyOnRootMismatch(directory, group);
        return directory;
    }

    private async Task<MountRequest> RequestOfAsync(
        Pod pod, Container container, Volume volume, CancellationToken cancellationToken)
    {
        if (volume.ClaimNameIn(pod.Metadata.Name) is not { } claim) return new(pod, volume, null);
        var request = new MountRequest(pod, volume, await reader.VolumeAsync(pod, claim, cancellationToken)
            ?? throw new VolumePendingException($"persistentvolumeclaim \"{claim}\" is not bound yet"));
        var isBlock = request.IsBlock && request.Csi is not null;
        if (isBlock == container.VolumeDevices.Any(device => device.Name == volume.Name)) return request;
        throw new VolumeMountException(volume.Name, isBlock
            ? "it has volumeMode Block; list it in volumeDevices instead of volumeMounts"
            : "it is not a CSI volume with volumeMode Block; list it in volumeMounts instead of volumeDevices");
    }

    private string ClaimDirectory(MountRequest request, Container container, string claim, HostInfo node)
    {
        var pod = request.Pod;
        var volume = request.Persistent!;
        if (volume.Spec.HostPath is { } host) return HostPaths.Prepare(claim, host);
        if (volume.Spec.Local is { } local)
        {
            var path = HostPaths.Prepare(claim, new(local.Path, "Directory"));

            // As in the kubelet, a restart keeps the modes that the container has set.
            var isRestart = new PodDirectory(data, pod.Metadata.Uid).HasRun(container.Name);
            return request.IsReadOnly || isRestart ? path : WithFsGroup(pod, path);
        }

        if (volume.LocalNode == node.Name)
        {
            // The status of a cached volume, or of one that only an earlier release has mounted, records no use.
            var predatesNode = volume.Metadata.CreationTimestamp < node.InstalledAt
                && volume.Metadata.Finalizers?.Contains(PersistentVolume.DirectoryFinalizer) == true;
            var hasRun = new PodDirectory(data, pod.Metadata.Uid).HasRun(container.Name)
                || pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses).Any(status =>
                    status.Name == container.Name && status.State.Running is not null);
            var directory = _volumes.Ensure(volume, wasUsed: predatesNode || hasRun);
            return WithFsGroup(pod, directory);
        }

        throw new CannotRunException(volume.LocalNode is { } other
            ? $"persistentvolumeclaim \"{claim}\" is on node {other}, not on {node.Name}: remove spec.nodeName"
            : $"volume {volume.Metadata.Name} of persistentvolumeclaim \"{claim}\" has an unsupported type; "
                + "supported are storage class local, and csi, nfs, hostPath and local volumes");
    }
}
