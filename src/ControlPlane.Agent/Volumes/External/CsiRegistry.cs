using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Plugins;
using ControlPlane.Api.Kinds.Csi;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>The CSI drivers of this node. Publishes them in its CSINode, labels and annotation. Thread-safe.</summary>
internal sealed class CsiRegistry(StorageApi api, TimeProvider time) : IPluginHandler
{
    // The kubelet writes it too. It shows in the Node whether the drivers are published, so CSINode needs no watch.
    private const string IdAnnotation = "csi.volume.kubernetes.io/nodeid";

    // Each write has the whole list of drivers, so concurrent registrations would overwrite each other.
    private readonly SemaphoreSlim _writing = new(1);
    private ImmutableList<(PluginInfo Registration, CsiPlugin Plugin)> _plugins = [];
    private volatile bool _isStale;

    public string Type => "CSIPlugin";

    // While a driver is updated, it can be registered twice. The later one wins.
    private List<CsiPlugin> Current => [.. _plugins.Select(one => one.Plugin).Reverse().DistinctBy(one => one.Name)
        .OrderBy(one => one.Name, StringComparer.Ordinal)];

    public CsiPlugin? Find(string name) => _plugins.FindLast(one => one.Plugin.Name == name).Plugin;

    /// <exception cref="IOException">The driver is not registered.</exception>
    public CsiPlugin Get(string name) => Find(name) ?? throw new IOException(
        $"driver name {name} not found in the list of registered CSI drivers; start its node plug-in on this node");

    public async Task RegisterAsync(PluginInfo plugin, CancellationToken cancellationToken)
    {
        if (!plugin.Versions.Any(version => version.TrimStart('v').StartsWith("1.", StringComparison.Ordinal)))
        {
            throw new IOException($"the driver supports CSI [{string.Join(", ", plugin.Versions)}]; 1.x is required");
        }

        var driver = new CsiPlugin(plugin.Name, plugin.Endpoint, time);
        var info = await driver.CallAsync(
            "NodeGetInfo", (node, call) => node.NodeGetInfoAsync(new(), call), cancellationToken);
        var offered = await driver.CallAsync(
            "NodeGetCapabilities", (node, call) => node.NodeGetCapabilitiesAsync(new(), call), cancellationToken);
        driver = driver with { Info = info, Capabilities = [.. offered.Items.Select(item => item.Call?.Type ?? 0)] };
        await PublishAsync((plugin, driver), cancellationToken);
    }

    // Compare registrations, not names: the successor of an updated driver may be in the list already.
    public void Deregister(PluginInfo plugin)
    {
        ImmutableInterlocked.Update(
            ref _plugins, all => all.RemoveAll(one => ReferenceEquals(one.Registration, plugin)));
        _isStale = true;
    }

    /// <summary>Detects a node that was recreated, or that lists the drivers of an earlier agent.</summary>
    public void OnNodeChanged(ObjectMeta node)
    {
        if (node.Annotations?.GetValueOrDefault(IdAnnotation) != IdsOf(Current)) _isStale = true;
    }

    /// <summary>Updates the API if it is out of date.</summary>
    public Task RepairAsync(CancellationToken cancellationToken) =>
        _isStale ? PublishAsync(null, cancellationToken) : Task.CompletedTask;

    private static string? IdsOf(List<CsiPlugin> drivers) => drivers.Count == 0 ? null : new JsonObject(
        drivers.Select(driver => KeyValuePair.Create(driver.Name, (JsonNode?)driver.Info.NodeId))).ToJsonString();

    private static JsonNode EntryOf(CsiPlugin driver)
    {
        var entry = new JsonObject { ["name"] = driver.Name, ["nodeID"] = driver.Info.NodeId };
        entry.SetTexts("topologyKeys", [.. (driver.Info.Topology?.Segments.Keys ?? []).Order(StringComparer.Ordinal)]);
        if (driver.Info.VolumesMax > 0)
        {
            entry["allocatable"] = new JsonObject { ["count"] = Math.Min(driver.Info.VolumesMax, int.MaxValue) };
        }

        return entry;
    }

    // A new driver is added only once the API has accepted it, so that an invalid one cannot block the others.
    private async Task PublishAsync((PluginInfo, CsiPlugin Plugin)? added, CancellationToken cancellationToken)
    {
        await _writing.WaitAsync(cancellationToken);
        try
        {
            if (added is not { } one)
            {
                // Clear it first, so that a driver that leaves during the write causes another.
                _isStale = false;
                await WriteAsync(Current, null, cancellationToken);
                return;
            }

            await WriteAsync([.. Current.Where(other => other.Name != one.Plugin.Name).Append(one.Plugin)
                .OrderBy(driver => driver.Name, StringComparer.Ordinal)], one.Plugin, cancellationToken);
            ImmutableInterlocked.Update(ref _plugins, all => all.Add(one));
        }
        catch
        {
            _isStale = true;
            throw;
        }
        finally
        {
            _writing.Release();
        }
    }

    private async Task WriteAsync(List<CsiPlugin> drivers, CsiPlugin? added, CancellationToken cancellationToken)
    {
        var node = await api.GetNodeAsync(cancellationToken);
        var labels = new JsonObject();
        foreach (var driver in drivers)
        {
            foreach (var (label, value) in driver.Info.Topology?.Segments ?? [])
            {
                // Never overwrite a topology label, which volumes' node affinity may rely on. A conflict rejects only
                // the new driver, so that it cannot block the others.
                if (node.TextOrNull("metadata", "labels", label) is not { } known) labels[label] = value;
                else if (known != value && driver == added)
                {
                    throw new IOException(
                        $"the driver reports {label}={value}, but the node's label is \"{known}\"; remove the label");
                }
            }
        }

        var annotations = new JsonObject { [IdAnnotation] = IdsOf(drivers) };
        var metadata = new JsonObject { ["labels"] = labels, ["annotations"] = annotations };
        await api.MergePatchAsync(api.NodeKey, new JsonObject { ["metadata"] = metadata }, cancellationToken);

        var key = new ResourceKey(CsiKinds.Nodes, null, api.NodeName);
        var entries = drivers.ConvertAll(EntryOf);
        if ((await api.FindAsync(key, cancellationToken))?.ToDocument() is not { } stored)
        {
            await api.CreateAsync(CsiKinds.Nodes, DocumentOf(node, entries), cancellationToken);
            return;
        }

        // Entries are immutable, so one that has changed is removed first.
        var kept = entries.FindAll(
            entry => stored.Items("spec", "drivers").Any(known => JsonNode.DeepEquals(known, entry)));
        await api.MergePatchAsync(key, DocumentOf(node, kept), cancellationToken);
        if (kept.Count < entries.Count) await api.MergePatchAsync(key, DocumentOf(node, entries), cancellationToken);
    }

    private JsonObject DocumentOf(JsonObject node, List<JsonNode> entries) => new()
    {
        ["metadata"] = new JsonObject
        {
            ["name"] = api.NodeName,

            // The garbage collector then deletes the CSINode with its Node.
            ["ownerReferences"] = new JsonArray(new JsonObject
            {
                ["apiVersion"] = "v1",
                ["kind"] = "Node",
                ["name"] = api.NodeName,
                ["uid"] = node.Text("metadata", "uid"),
            }),
        },
        ["spec"] = new JsonObject { ["drivers"] = new JsonArray([.. entries.Select(entry => entry.DeepClone())]) },
    };
}
