using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Agent.Devices;

/// <summary>What device plug-ins add to one container.</summary>
/// <param name="Ignored">The fields of CDI specs that the agent cannot apply.</param>
internal sealed record ContainerDevices(DeviceGrant Grant, IReadOnlyList<string> Ignored)
{
    public IEnumerable<BindMount> Mounts => Grant.Mounts
        .Select(mount => new BindMount(mount.Source, mount.Target, mount.ReadOnly))
        .Concat(Grant.Nodes.Select(
            node => new BindMount(node.Source, node.Target, false) { DevicePermissions = node.Permissions }))
        .DistinctBy(mount => mount.Target);

    /// <exception cref="DevicePendingException">A CDI device or a path does not exist.</exception>
    public static ContainerDevices Of(Container container, List<DeviceAssignment> assignments, bool isHostProcess)
    {
        var grant = new DeviceGrant();
        foreach (var assignment in assignments) grant.MergeFrom(assignment.Grant);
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
            grant.Variables.TryAdd("CUDA_VISIBLE_DEVICES", string.Join(',', gpus.Ids.Select(id => id.Split("::")[0])));
        }

        return devices;
    }
}
