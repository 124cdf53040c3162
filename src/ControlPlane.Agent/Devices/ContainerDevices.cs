using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Agent.Devices;

/// <summary>What device plug-ins add to one container.</summary>
/// <param name="Ignored">The fields of CDI specs that the agent cannot apply.</param>
internal sealed record ContainerDevices(DeviceGrant Grant, IReadOnlyList<string> Ignored)
{
    /// <summary>Whether only NVIDIA's container runtime would add the GPUs and their libraries to an image.</summary>
    public bool NeedsNvidiaRuntime { get; init; }

    /// <summary>Whether the container gets the host's own device nodes, and so numbers GPUs as the host does.</summary>
    public bool HasHostDevices { get; init; }

    /// <summary>Whether it has the driver's libraries anyway: as a host process, or through its manifest.</summary>
    public bool HasOwnDriver { get; init; }

    public bool NeedsRuntimeSupport => NeedsNvidiaRuntime || Ignored.Count > 0;

    public IEnumerable<BindMount> Mounts => Grant.Mounts
        .Select(mount => new BindMount(mount.Source, mount.Target, mount.ReadOnly))
        .Concat(Grant.Nodes.Select(
            node => new BindMount(node.Source, node.Target, false) { DevicePermissions = node.Permissions }))
        .DistinctBy(mount => mount.Target);

    /// <exception cref="DevicePendingException">A CDI device or a path does not exist.</exception>
    public static ContainerDevices Of(
        Pod pod, Container container, List<DeviceAssignment> assignments, bool isHostProcess)
    {
        var grant = new DeviceGrant();
        foreach (var assignment in assignments.Where(one => !one.IsBuiltIn)) grant.MergeFrom(assignment.Grant);
        var devices = new ContainerDevices(grant, CdiSpecs.Resolve(grant, CdiSpecs.Directories));
        if (devices.Mounts.FirstOrDefault(one => !Path.Exists(one.Source) || one.Target is not ['/', ..]) is { } bad)
        {
            throw new DevicePendingException($"a device plug-in mounts \"{bad.Source}\" at \"{bad.Target}\"; "
                + "the first must exist on the node, and the second must be absolute");
        }

        // These have the host's /dev, and so all GPUs. NVIDIA's IDs are UUIDs, with "::N" for a time slice.
        var isPrivileged = container.SecurityContext?.Privileged == true;
        if (isPrivileged) grant.Nodes.Clear();
        if ((isPrivileged || isHostProcess) && assignments.Find(one => one.Resource == NodeTable.GpuName) is { } gpus)
        {
            grant.Variables.TryAdd(GpuVariables.Cuda, string.Join(',', gpus.Ids.Select(id => id.Split("::")[0])));
        }

        // Without a plug-in, the agent itself only sets NVIDIA_VISIBLE_DEVICES.
        var lacksPlugin = !assignments.Exists(one => one.Resource == NodeTable.GpuName)
            && DeviceRequest.Of(pod).Any(one => one.Container == container.Name && one.Resource == NodeTable.GpuName);
        var hasOnlyVariable = lacksPlugin || assignments.Exists(IsOnlyNvidiaVariable);
        var mountsDriver = MountsDriver(pod, container);
        return devices with
        {
            NeedsNvidiaRuntime = hasOnlyVariable && !mountsDriver,
            HasHostDevices = isPrivileged || isHostProcess || mountsDriver,
            HasOwnDriver = isHostProcess || mountsDriver,
        };
    }

    /// <summary>Requires that a container from an image could use its devices.</summary>
    /// <exception cref="DevicePendingException">It could not.</exception>
    public void RequireUsable(DeviceSupport runtime)
    {
        const string remedy = "use a node whose agent has --runtime oci, and whose containerd has";
        if (runtime.HasVendorRuntime) return;
        if (Ignored.Count > 0 && !runtime.AppliesCdi)
        {
            throw new DevicePendingException($"its devices need the {string.Join(" and ", Ignored)} of a CDI spec, "
                + $"which this runtime does not apply; {remedy} CDI enabled (1.7 or later)");
        }

        if (NeedsNvidiaRuntime)
        {
            throw new DevicePendingException("its GPUs need NVIDIA's container runtime; "
                + $"{remedy} that as its default runtime or as the handler of the pod's runtimeClassName");
        }
    }

    // The strategies "envvar" and "volume-mounts" of NVIDIA's plug-in.
    private static bool IsOnlyNvidiaVariable(DeviceAssignment assignment) =>
        !assignment.IsBuiltIn
        && assignment.Grant.Variables.GetValueOrDefault(GpuVariables.Runtime, "") is not ("" or "void" or "none")
        && CdiSpecs.NamesIn(assignment.Grant).Count == 0;

    // A manifest can provide the device nodes and the libraries itself.
    private static bool MountsDriver(Pod pod, Container container)
    {
        var paths = pod.Spec.Volumes.Where(volume => container.VolumeMounts.Any(mount => mount.Name == volume.Name))
            .Select(volume => volume.HostPath?.Path).OfType<string>().ToList();

        // A privileged container has the device nodes anyway.
        return container.SecurityContext?.Privileged == true ? paths.Exists(MayHoldLibraries)
            : paths.Exists(path => path is "/dev" || path.StartsWith("/dev/nvidia", StringComparison.Ordinal));

        static bool MayHoldLibraries(string path) => path.TrimEnd('/') is "" or "/usr"
            || path.Split('/').Any(name => name is "lib" or "lib64" || name.Contains("nvidia"));
    }
}
