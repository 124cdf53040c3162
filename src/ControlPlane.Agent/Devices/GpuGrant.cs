using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Devices;

/// <summary>The GPUs that the agent itself gives a container for one start. Minor numbers change at a boot.</summary>
internal sealed record GpuGrant(GpuReading Driver, IReadOnlyList<Gpu> Gpus)
{
    /// <exception cref="DevicePendingException">One of them cannot be used now.</exception>
    public static GpuGrant Of(GpuReading driver, IEnumerable<string> uuids)
    {
        driver.RequireDriver();
        var gpus = new List<Gpu>();
        foreach (var uuid in uuids)
        {
            if (driver.Find(uuid) is not { HasFailed: false, Minor: not null } gpu)
            {
                throw new DevicePendingException($"its GPU {uuid} is unavailable; see `controlplane doctor`");
            }

            gpus.Add(gpu);
        }

        return new(driver, gpus);
    }

    /// <summary>Sets the variables, whatever the image and the manifest say, and returns the mounts.</summary>
    public List<BindMount> ApplyTo(Dictionary<string, string> environment, ContainerDevices devices)
    {
        var uuids = string.Join(',', Gpus.Select(gpu => gpu.Uuid));
        environment[GpuVariables.Runtime] = uuids;
        if (devices.HasHostDevices) environment[GpuVariables.Cuda] = uuids;
        else environment.TryAdd(GpuVariables.Cuda, string.Join(',', Enumerable.Range(0, Gpus.Count)));
        if (devices.HasOwnDriver) return [];
        DriverFiles.AddSearchPaths(environment, devices.HasHostDevices);
        return DriverFiles.MountsFor(Driver, Gpus, devices.HasHostDevices);
    }
}
