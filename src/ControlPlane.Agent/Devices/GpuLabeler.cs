using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Devices;

/// <summary>Labels the node with the model and memory of its GPUs, unless someone else has set those labels.</summary>
internal sealed class GpuLabeler(
    GpuMonitor monitor, string data, IResourceClient client, TaskSupervisor tasks) : IAgentComponent
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // Every label that this agent has written, as NAME=VALUE.
    private readonly string _file = Path.Combine(data, "gpu-labels");
    private Node? _unchecked;

    public void OnNodeChanged(Node node) => Volatile.Write(ref _unchecked, node);

    public Task ServeAsync(CancellationToken stopping)
    {
        tasks.Every("gpu-labels", Interval, LabelAsync);
        return Task.CompletedTask;
    }

    /// <summary>With different models, a pod could get any, so the labels describe the smallest.</summary>
    internal static Dictionary<string, string> LabelsOf(GpuReading reading)
    {
        var gpus = reading.Gpus.Where(gpu => gpu is { Model.Length: > 0, TotalBytes: > 0 });
        if (gpus.MinBy(gpu => gpu.TotalBytes) is not { } smallest) return [];
        return new()
        {
            [GpuUse.ProductLabel] = GpuUse.ProductOf(smallest.Model),
            [GpuUse.MemoryLabel] = (smallest.TotalBytes >> 20).ToString(CultureInfo.InvariantCulture),
        };
    }

    private async Task LabelAsync(CancellationToken stopping)
    {
        if (monitor.IsReplaced() || monitor.Latest is not { Problem: null } reading) return;
        if (Volatile.Read(ref _unchecked) is not { } node) return;
        await WriteAsync(node, reading, stopping);

        // Only now, so that a failed write is repeated.
        Interlocked.CompareExchange(ref _unchecked, null, node);
    }

    private async Task WriteAsync(Node node, GpuReading reading, CancellationToken stopping)
    {
        var written = File.Exists(_file) ? File.ReadAllLines(_file) : [];
        var changes = new JsonObject();
        foreach (var (name, value) in LabelsOf(reading))
        {
            var current = node.Metadata.Labels?.GetValueOrDefault(name);
            if (current != value && (current is null || written.Contains($"{name}={current}"))) changes[name] = value;
        }

        if (changes.Count == 0) return;
        var all = written.Union(changes.Select(label => $"{label.Key}={label.Value}"));
        AtomicFile.Write(_file, string.Join('\n', all), AtomicFile.OwnerOnly, Durability.PowerLoss);
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["labels"] = changes } };
        await client.MergePatchAsync(new(Node.Resource, null, node.Metadata.Name), patch, stopping);
    }
}
