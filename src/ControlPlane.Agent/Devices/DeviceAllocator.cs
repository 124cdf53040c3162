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

    /// <summary>Returns the IDs of the GPUs that a plug-in has given a pod, with commas, or null.</summary>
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
        if (requests.Count == 0) return [];
        var key = (pod.Metadata.Uid, container);
        if (!_starts.TryGetValue(key, out var start))
        {
            foreach (var old in _starts.Keys.Where(old => !IsLive(old.Uid))) _starts.TryRemove(old, out _);
            start = _starts[key] = AssignAsync(key.Uid, container, requests, stopping);
            await Task.WhenAny(start, Task.Delay(BlockingMax, time, stopping));
        }

        if (!start.IsCompleted) throw new DevicePendingException("waiting for a device plug-in", isFailure: false);
        _starts.TryRemove(key, out _);
        return await start;
    }

    private async Task<List<DeviceAssignment>> AssignAsync(
        string uid, string container, List<DeviceRequest> requests, CancellationToken stopping)
    {
        foreach (var request in requests)
        {
            var exclusive = _resourceLocks.GetOrAdd(request.Resource, _ => new(1, 1));
            await exclusive.WaitAsync(stopping);
            try
            {
                await CallAsync(request.Resource, (plugin, call) => AllocateAsync(uid, request, plugin, call));
            }
            finally
            {
                exclusive.Release();
            }
        }

        var own = Load(uid).Where(assignment => assignment.Container == container).ToList();
        foreach (var assignment in own)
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
        var own = Load(uid);
        if (own.Exists(one => one.Container == request.Container && one.Resource == request.Resource)) return;
        if (request.Resource == NodeTable.GpuName) RequireKnownGpuUsers();
        var ids = await ChooseAsync(request, own.FindAll(one => one.Resource == request.Resource), plugin, call);
        var wanted = new DeviceIds { Ids = { ids } };
        var grants = await plugin.Client.AllocateAsync(new() { Containers = { wanted } }, call);
        own.Add(new()
        {
            Container = request.Container,
            Resource = request.Resource,
            Ids = { ids },
            Grant = grants.Containers.FirstOrDefault()
                ?? throw new RpcException(new(StatusCode.Internal, "Allocate returned no container")),
            Share = request.Share,
            IsReusable = request.IsReusable,
        });
        var bytes = new PodDevices { Assignments = { own } }.ToByteArray();
        AtomicFile.Write(new PodDirectory(data, uid).DevicesFile, bytes, AtomicFile.OwnerOnly, Durability.PowerLoss);
    }

    private async Task<List<string>> ChooseAsync(
        DeviceRequest request, List<DeviceAssignment> own, DeviceEndpoint plugin, CallOptions call)
    {
        var held = PodDirectory.UidsIn(data).SelectMany(uid => Load(uid) is [_, ..] all && IsLive(uid) ? all : [])
            .Where(one => one.Resource == request.Resource).ToList();
        var shared = held.Find(one => one.Share.Length > 0 && one.Share == request.Share
            && (own.Contains(one) || !one.Ids.Except(plugin.Healthy).Any()));
        if (shared is not null) return [.. shared.Ids];
        var reused = own.SelectMany(one => one.Ids).Except(own.Where(one => !one.IsReusable).SelectMany(one => one.Ids))
            .Take(request.Count).ToList();
        if (reused.Count == request.Count) return reused;
        var available = reused.Concat(plugin.Healthy.Except(held.SelectMany(one => one.Ids))).ToList();
        if (available.Count < request.Count)
        {
            throw new DevicePendingException($"container {request.Container} needs {request.Count} of "
                + $"{request.Resource}, and {available.Count} are healthy and free; wait, or delete the pod");
        }

        var choice = new DeviceChoice { Available = { available }, Included = { reused }, Count = request.Count };
        var preferred = !plugin.Options.HasPreferences ? []
            : (await plugin.Client.GetPreferredAllocationAsync(new() { Containers = { choice } }, call))
                .Containers.SelectMany(one => one.Ids).Intersect(available);
        return [.. reused.Union(preferred).Union(available).Take(request.Count)];
    }

    // The agent cannot translate the indexes that it assigned itself into a plug-in's IDs, so any GPU may be busy.
    private void RequireKnownGpuUsers()
    {
        foreach (var pod in PodDirectory.PodsIn(data))
        {
            var unknown = DeviceRequest.Of(pod).Where(request => request.Resource == NodeTable.GpuName)
                .Select(request => request.Container).ToList();
            if (unknown.Count == 0 || new PodDirectory(data, pod.Metadata.Uid).LoadState() is not { } state) continue;
            var assigned = Load(pod.Metadata.Uid).Where(one => one.Resource == NodeTable.GpuName);
            var runs = unknown.Except(assigned.Select(one => one.Container))
                .Any(name => state.Containers[pod.Spec.IndexOf(name)].Phase == ContainerPhase.Running);
            if (!runs) continue;
            throw new DevicePendingException("a pod that started before the device plug-in still uses GPUs of this "
                + "node, and the plug-in could assign the same ones; wait until it exits, or drain the node");
        }
    }

    private bool IsLive(string uid) => new PodDirectory(data, uid).LoadState() is { IsOver: false };

    private List<DeviceAssignment> Load(string uid) => Load(data, uid);

    private static List<DeviceAssignment> Load(string data, string uid) =>
        new PodDirectory(data, uid).DevicesFile is var file && File.Exists(file)
            ? [.. PodDevices.Parser.ParseFrom(File.ReadAllBytes(file)).Assignments] : [];
}

/// <summary>A container's devices are not ready.</summary>
/// <param name="isFailure">False if a plug-in has yet to respond.</param>
internal sealed class DevicePendingException(string message, bool isFailure = true) : Exception(message)
{
    public bool IsFailure => isFailure;
}
