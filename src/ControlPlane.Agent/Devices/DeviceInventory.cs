using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Placement.Columns;
using Grpc.Core;

namespace ControlPlane.Agent.Devices;

/// <summary>A registered device plug-in and its latest list of devices.</summary>
/// <param name="isWithdrawn">Returns whether an administrator has taken a device out of use, by its ID.</param>
internal sealed class DeviceEndpoint(
    DevicePlugin.DevicePluginClient client, DeviceOptions options, Func<string, bool> isWithdrawn)
{
    public DevicePlugin.DevicePluginClient Client => client;

    public DeviceOptions Options => options;

    /// <summary>Null until the plug-in has sent its list.</summary>
    public IReadOnlyList<DeviceHealth>? Devices { get; set; }

    public TimeSpan? LostAt { get; set; }

    public IEnumerable<string> Healthy => (LostAt is null ? Devices ?? [] : [])
        .Where(device => device.Health == "Healthy" && !isWithdrawn(device.Id)).Select(device => device.Id);
}

/// <summary>The resources that device plug-ins offer on this node. Thread-safe.</summary>
internal sealed partial class DeviceInventory : IPluginHandler
{
    private const string Version = "v1beta1";

    // As in the kubelet: the devices of a lost plug-in count as unhealthy for this long, and then as absent.
    private static readonly TimeSpan LossGracePeriod = TimeSpan.FromMinutes(5);

    // After a restart of the agent, the node keeps its status for this long while plug-ins register again.
    private static readonly TimeSpan StartGracePeriod = TimeSpan.FromSeconds(30);

    // The value is null for a resource that only an earlier run has seen. Its pods must wait for the plug-in.
    private readonly ConcurrentDictionary<string, DeviceEndpoint?> _endpoints = new();
    private readonly string _namesFile;
    private readonly TaskSupervisor _tasks;
    private readonly TimeProvider _time;
    private readonly TimeSpan _startedAt;

    public DeviceInventory(string data, TaskSupervisor tasks, TimeProvider time)
    {
        _tasks = tasks;
        _time = time;
        _startedAt = time.GetUptime();
        _namesFile = Path.Combine(data, "device-resources");
        foreach (var name in File.Exists(_namesFile) ? File.ReadAllLines(_namesFile) : []) _endpoints[name] = null;
    }

    public string Type => "DevicePlugin";

    /// <summary>The IDs of the devices that count as unhealthy, whatever their plug-in reports.</summary>
    public IReadOnlyList<string> Withdrawn { get; set; } = [];

    /// <summary>Null on a host without NVIDIA GPUs, and under containerd.</summary>
    public GpuMonitor? GpuMonitor { private get; init; }

    /// <summary>The monitor of the GPUs that the agent assigns itself. Null once a plug-in offers them.</summary>
    public GpuMonitor? BuiltInGpus => _endpoints.ContainsKey(NodeTable.GpuName) ? null : GpuMonitor;

    public bool Manages(string resource) =>
        _endpoints.ContainsKey(resource) || (resource == NodeTable.GpuName && GpuMonitor is not null);

    /// <summary>Returns the GPUs of a reading that are neither faulty nor withdrawn by an administrator.</summary>
    public List<Gpu> AvailableIn(GpuReading reading) =>
        [.. reading.Available.Where(gpu => !Withdrawn.Contains(gpu.Uuid))];

    /// <returns>Null unless the plug-in is connected and has listed its devices.</returns>
    public DeviceEndpoint? Find(string resource) =>
        _endpoints.GetValueOrDefault(resource) is { LostAt: null, Devices: not null } endpoint ? endpoint : null;

    public async Task RegisterAsync(PluginInfo plugin, CancellationToken cancellationToken)
    {
        if (!plugin.Versions.Contains(Version))
        {
            throw new IOException($"the version \"{string.Join(',', plugin.Versions)}\" is unsupported; use {Version}");
        }

        if (!ExtendedResourceName().IsMatch(plugin.Name))
        {
            throw new IOException($"the resource name \"{plugin.Name}\" is invalid; use one like example.com/gpu");
        }

        var channel = UnixGrpc.Open(plugin.Endpoint);
        try
        {
            var client = new DevicePlugin.DevicePluginClient(channel);
            var options = await client.GetDevicePluginOptionsAsync(new(), cancellationToken: cancellationToken);
            var endpoint = new DeviceEndpoint(client, options, id => Withdrawn.Contains(id));
            lock (_endpoints)
            {
                var names = string.Join('\n', _endpoints.Keys.Union([plugin.Name]));
                AtomicFile.Write(_namesFile, names, AtomicFile.OwnerOnly, Durability.PowerLoss);
                _endpoints[plugin.Name] = endpoint;
            }

            _tasks.Run("device-watch", stopping => WatchAsync(endpoint, channel, stopping));
        }
        catch
        {
            channel.Dispose();
            throw;
        }
    }

    public void Deregister(PluginInfo plugin)
    {
        // The end of its watch marks a plug-in as lost.
    }

    /// <summary>Sets the resources in a Node's status, or in a patch for it.</summary>
    public void AddTo(JsonObject status)
    {
        if (BuiltInGpus?.Latest is { } reading)
        {
            // Until the driver has listed them, the capacity is the count that the agent found at its start.
            if (reading.Gpus.Count > 0) status.ObjectOrNew("capacity")[NodeTable.GpuName] = $"{reading.Gpus.Count}";
            status.ObjectOrNew("allocatable")[NodeTable.GpuName] = $"{AvailableIn(reading).Count}";
        }

        var now = _time.GetUptime();
        foreach (var (name, endpoint) in _endpoints.ToArray().OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            if (endpoint?.Devices is null && now - _startedAt < StartGracePeriod) continue;
            var count = now - endpoint?.LostAt > LossGracePeriod ? 0 : endpoint?.Devices?.Count ?? 0;
            status.ObjectOrNew("capacity")[name] = $"{count}";
            status.ObjectOrNew("allocatable")[name] = $"{endpoint?.Healthy.Count() ?? 0}";
        }
    }

    private async Task WatchAsync(DeviceEndpoint endpoint, IDisposable channel, CancellationToken stopping)
    {
        try
        {
            using var watch = endpoint.Client.ListAndWatch(new(), cancellationToken: stopping);
            await foreach (var list in watch.ResponseStream.ReadAllAsync(stopping))
            {
                endpoint.Devices = [.. list.Devices.DistinctBy(device => device.Id)];
            }
        }
        catch (RpcException)
        {
            // The plug-in has exited. It registers again when it starts.
        }
        finally
        {
            if (!stopping.IsCancellationRequested) endpoint.LostAt = _time.GetUptime();
            channel.Dispose();
        }
    }

    [GeneratedRegex(@"^(?!requests\.|.*kubernetes\.io/|controlplane\.dev/)(?=[^/]{1,244}/)"
        + @"([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.(?!/)|(?=/)))+/[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?\z")]
    private static partial Regex ExtendedResourceName();
}
