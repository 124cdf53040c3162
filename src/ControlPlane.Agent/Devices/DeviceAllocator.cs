using System.Collections.Concurrent;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;
using Google.Protobuf;
using Grpc.Core;

namespace ControlPlane.Agent.Devices;

/// <summary>
/// Assigns devices to containers. A pod holds its devices from the moment that they are saved in its directory until it
/// has terminated (ADR 147). Thread-safe.
/// </summary>
internal sealed class DeviceAllocator(string data, DeviceInventory inventory, TimeProvider time)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(30);

    // A slower plug-in continues in the background, so that it does not hold one of the agent's few workers.
    private static readonly TimeSpan BlockingMax = TimeSpan.FromMilliseconds(200);

    private readonly ConcurrentDictionary<string, SemaphoreSlim> _resourceLocks = new();
    private readonly ConcurrentDictionary<(string Uid, string Container), Task<List<DeviceAssignment>>> _starts = new();

    public bool AssignsGpus => inventory.Manages(NodeTable.GpuName);

    /// <summary>The monitor of the GPUs that the agent assigns itself, or null if it does not.</summary>
    public GpuMonitor? BuiltInGpus => inventory.BuiltInGpus;

    /// <summary>Returns the IDs of the GPUs that the node has given a pod, with commas, or null.</summary>
    public static string? GpusOf(string data, string uid)
    {
        var ids = Load(data, uid).Where(one => one.Resource == NodeTable.GpuName).SelectMany(one => one.Ids).ToList();
        return ids.Count == 0 ? null : string.Join(',', ids.Distinct());
    }

    /// <summary>Returns the container's devices, which are ready for one start.</summary>
    /// <exception cref="DevicePendingException">Call again later.</exception>
    public async Task<List<DeviceAssignment>> PrepareAsync(Pod pod, string container, CancellationToken stopping)
    {
        var requests = DeviceRequest.Of(pod).Where(request => inventory.Manages(request.Resource)).ToList();

        // A sidecar without GPUs must not wait for the driver.
        var needsGpus = requests.Exists(request => request.Container == container && IsGpu(request));
        if (BuiltInGpus is not null && !needsGpus) requests.RemoveAll(IsGpu);
        if (requests.Count == 0) return [];
        var key = (pod.Metadata.Uid, container);
        if (!_starts.TryGetValue(key, out var start))
        {
            foreach (var old in _starts.Keys.Where(old => !IsLive(old.Uid))) _starts.TryRemove(old, out _);
            start = _starts[key] = AssignAsync(pod, container, requests, stopping);
            await Task.WhenAny(start, Task.Delay(BlockingMax, time, stopping));
        }

        if (!start.IsCompleted) throw new DevicePendingException("waiting for its devices", isFailure: false);
        _starts.TryRemove(key, out _);
        return await start;
    }

    private async Task<List<DeviceAssignment>> AssignAsync(
        Pod pod, string container, List<DeviceRequest> requests, CancellationToken stopping)
    {
        var uid = pod.Metadata.Uid;
        var monitor = requests.Exists(IsGpu) ? BuiltInGpus : null;
        var reading = monitor is null ? null : await monitor.RefreshAsync(stopping);
        reading?.RequireDriver();
        foreach (var request in requests)
        {
            var exclusive = _resourceLocks.GetOrAdd(request.Resource, _ => new(1, 1));
            await exclusive.WaitAsync(stopping);
            try
            {
                if (IsGpu(request) && reading is not null) AllocateBuiltIn(pod, request, reading);
                else await CallAsync(request.Resource, (plugin, call) => AllocateAsync(uid, request, plugin, call));
            }
            finally
            {
                exclusive.Release();
            }
        }

        var own = Load(uid).Where(assignment => assignment.Container == container).ToList();
        foreach (var assignment in own.Where(one => !one.IsBuiltIn))
        {
            await CallAsync(assignment.Resource, (plugin, call) => !plugin.Options.NeedsPreStart ? Task.CompletedTask
                : plugin.Client.PreStartContainerAsync(new() { Ids = { assignment.Ids } }, call).ResponseAsync);
        }

        return own;

        async Task CallAsync(string resource, Func<DeviceEndpoint, CallOptions, Task> work)
        {
            var plugin = inventory.Find(resource) ?? throw new DevicePendingException(
                $"the device plug-in for {resource} is not registered on this node; check its pod");
            try
            {
                await work(plugin, new(null, (time.GetUtcNow() + CallTimeout).UtcDateTime, stopping));
            }
            catch (Exception failure) when (failure is RpcException or ObjectDisposedException)
            {
                var reason = failure is RpcException { Status: var status }
                    ? $"{status.StatusCode} {status.Detail}".Trim() : "it has exited";
                throw new DevicePendingException($"the device plug-in for {resource} failed: {reason}");
            }
        }
    }

    // A pod's requests are allocated in order, so no two calls write its file at once.
    private async Task AllocateAsync(string uid, DeviceRequest request, DeviceEndpoint plugin, CallOptions call)
    {
        // A plug-in may have taken the GPUs over since the container's last start.
        var own = Load(uid).FindAll(IsKept);
        if (own.Exists(one => one.Container == request.Container && one.Resource == request.Resource)) return;
        if (request.Resource == NodeTable.GpuName) RequireKnownGpuUsers();
        var ids = await ChooseAsync(request, own.FindAll(one => one.Resource == request.Resource), plugin, call);
        var wanted = new DeviceIds { Ids = { ids } };
        var grants = await plugin.Client.AllocateAsync(new() { Containers = { wanted } }, call);
        var assignment = new DeviceAssignment
        {
            Container = request.Container,
            Resource = request.Resource,
            Ids = { ids },
            Grant = grants.Containers.FirstOrDefault()
                ?? throw new RpcException(new(StatusCode.Internal, "Allocate returned no container")),
            Share = request.Share,
            IsReusable = request.IsReusable,
        };

        // Another container of the pod may have got its GPUs during the plug-in's calls.
        Save(uid, [.. Load(uid).FindAll(IsKept), assignment]);

        bool IsKept(DeviceAssignment saved) => !saved.IsBuiltIn || saved.Resource != request.Resource;
    }

    private void AllocateBuiltIn(Pod pod, DeviceRequest request, GpuReading reading)
    {
        var own = Load(pod.Metadata.Uid).FindAll(one => one.IsBuiltIn || one.Resource != request.Resource);
        if (own.Exists(one => one.Container == request.Container && one.IsBuiltIn)) return;
        var healthy = inventory.AvailableIn(reading);
        var occupied = healthy.Where(gpu => gpu.Processes.Any(IsOfAnotherPod)).Select(gpu => gpu.Uuid).ToList();
        List<DeviceAssignment> held = [.. HeldOf(request.Resource), .. HeldByIndex(reading)];
        var (chosen, available) = FindCandidates(
            request, own.FindAll(one => one.IsBuiltIn), held, healthy.ConvertAll(gpu => gpu.Uuid));
        var free = available.Except(chosen).Except(occupied).ToList();
        if (chosen.Count + free.Count < request.Count)
        {
            throw new DevicePendingException("the processes of an earlier pod have not left its GPU yet; "
                + "`nvidia-smi` on the node lists them");
        }

        // A process of the host only makes a GPU the last choice, since a desktop never leaves its own.
        var bound = IndexesOf(pod);
        var preferred = healthy.Where(gpu => free.Contains(gpu.Uuid))
            .OrderBy(gpu => gpu.Processes.Count > 0).ThenByDescending(gpu => bound.Contains($"{gpu.Index}"));
        own.Add(new()
        {
            Container = request.Container,
            Resource = request.Resource,
            Ids = { chosen.Concat(preferred.Select(gpu => gpu.Uuid)).Take(request.Count) },
            Share = request.Share,
            IsReusable = request.IsReusable,
            IsBuiltIn = true,
        });
        Save(pod.Metadata.Uid, own);

        bool IsOfAnotherPod(GpuProcess process) =>
            process.IsGone || (process.PodUid ?? pod.Metadata.Uid) != pod.Metadata.Uid;
    }

    // An earlier release gave a pod the GPUs at the scheduler's indexes, and saved nothing.
    private IEnumerable<DeviceAssignment> HeldByIndex(GpuReading reading) =>
        from pod in PodDirectory.PodsIn(data)
        let indexes = IndexesOf(pod)
        where indexes.Length > 0 && ContainersWithoutGpus(pod, one => one.IsBuiltIn).Any()
        select new DeviceAssignment
        {
            Ids = { reading.Gpus.Where(gpu => indexes.Contains($"{gpu.Index}")).Select(gpu => gpu.Uuid) },
            Share = DeviceRequest.Of(pod).First(IsGpu).Share,
        };

    private static string[] IndexesOf(Pod pod) =>
        pod.Metadata.Annotations?.GetValueOrDefault(Pod.GpusAnnotation)?.Split(',') ?? [];

    private void Save(string uid, List<DeviceAssignment> own)
    {
        var bytes = new PodDevices { Assignments = { own } }.ToByteArray();
        AtomicFile.Write(new PodDirectory(data, uid).DevicesFile, bytes, AtomicFile.OwnerOnly, Durability.PowerLoss);
    }

    private async Task<List<string>> ChooseAsync(
        DeviceRequest request, List<DeviceAssignment> own, DeviceEndpoint plugin, CallOptions call)
    {
        var (reused, available) = FindCandidates(request, own, HeldOf(request.Resource), [.. plugin.Healthy]);
        if (reused.Count >= request.Count) return reused;
        var choice = new DeviceChoice { Available = { available }, Included = { reused }, Count = request.Count };
        var preferred = !plugin.Options.HasPreferences ? []
            : (await plugin.Client.GetPreferredAllocationAsync(new() { Containers = { choice } }, call))
                .Containers.SelectMany(one => one.Ids).Intersect(available);
        return [.. reused.Union(preferred).Union(available).Take(request.Count)];
    }

    private List<DeviceAssignment> HeldOf(string resource) =>
    [
        .. PodDirectory.UidsIn(data).SelectMany(uid => Load(uid) is [_, ..] all && IsLive(uid) ? all : [])
            .Where(one => one.Resource == resource),
    ];

    /// <returns>The devices that the container must get, and all that it may get, including those.</returns>
    /// <exception cref="DevicePendingException">There are too few.</exception>
    private static (List<string> Chosen, List<string> Available) FindCandidates(
        DeviceRequest request, List<DeviceAssignment> own, List<DeviceAssignment> held, List<string> healthy)
    {
        var shared = held.Find(one => one.Share.Length > 0 && one.Share == request.Share
            && (own.Contains(one) || !one.Ids.Except(healthy).Any()));
        if (shared is not null) return ([.. shared.Ids], []);
        var reused = own.SelectMany(one => one.Ids).Except(own.Where(one => !one.IsReusable).SelectMany(one => one.Ids))
            .Take(request.Count).ToList();
        if (reused.Count == request.Count) return (reused, []);
        var available = reused.Concat(healthy.Except(held.SelectMany(one => one.Ids))).ToList();
        if (available.Count < request.Count)
        {
            throw new DevicePendingException($"container {request.Container} needs {request.Count} of "
                + $"{request.Resource}, and {available.Count} are healthy and free; wait, or delete the pod");
        }

        return (reused, available);
    }

    // The agent cannot translate what it assigned itself into a plug-in's IDs, so any GPU may be busy.
    private void RequireKnownGpuUsers()
    {
        if (!PodDirectory.PodsIn(data).Any(pod => ContainersWithoutGpus(pod, one => !one.IsBuiltIn).Any())) return;
        throw new DevicePendingException("a pod that started before the device plug-in still uses GPUs of this "
            + "node, and the plug-in could assign the same ones; wait until it exits, or drain the node");
    }

    /// <summary>Returns the running containers that request GPUs, but have no assignment that counts.</summary>
    private IEnumerable<string> ContainersWithoutGpus(Pod pod, Func<DeviceAssignment, bool> counts)
    {
        var names = DeviceRequest.Of(pod).Where(IsGpu).Select(request => request.Container).ToList();
        if (names.Count == 0 || new PodDirectory(data, pod.Metadata.Uid).LoadState() is not { } state) return [];
        var assigned = Load(pod.Metadata.Uid).Where(one => one.Resource == NodeTable.GpuName && counts(one));
        return names.Except(assigned.Select(one => one.Container))
            .Where(name => state.Containers[pod.Spec.IndexOf(name)].Phase == ContainerPhase.Running);
    }

    private static bool IsGpu(DeviceRequest request) => request.Resource == NodeTable.GpuName;

    private bool IsLive(string uid) => new PodDirectory(data, uid).LoadState() is { IsOver: false };

    private List<DeviceAssignment> Load(string uid) => Load(data, uid);

    /// <summary>Returns the assignments in a pod's directory.</summary>
    public static List<DeviceAssignment> Load(string data, string uid) =>
        new PodDirectory(data, uid).DevicesFile is var file && File.Exists(file)
            ? [.. PodDevices.Parser.ParseFrom(File.ReadAllBytes(file)).Assignments] : [];
}

/// <summary>A container's devices are not ready.</summary>
/// <param name="isFailure">False if a plug-in has yet to respond.</param>
internal sealed class DevicePendingException(string message, bool isFailure = true) : Exception(message)
{
    public bool IsFailure => isFailure;
}
