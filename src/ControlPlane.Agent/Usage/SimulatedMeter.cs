using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Usage;

/// <summary>Reports the usage of simulated pods as equal to their requests.</summary>
internal sealed class SimulatedMeter(PodRunner runner, IReadOnlyCollection<string> nodes) : IUsageMeter
{
    private const double WindowSeconds = 15;

    public UsageReport Read(string? node)
    {
        var totals = nodes.Where(name => node is null || name == node)
            .ToDictionary(name => name, _ => (Cpu: Quantity.Zero, Memory: Quantity.Zero), StringComparer.Ordinal);
        var pods = new List<PodUsage>();
        foreach (var actor in runner.Actors)
        {
            if (actor.Pod.Spec.NodeName is not { } nodeName || !totals.ContainsKey(nodeName)) continue;
            var containers = new List<ContainerUsage>();
            foreach (var (index, _) in actor.Running())
            {
                var container = actor.Pod.Spec.ContainerAt(index);
                var cpu = RequestOf(container, "cpu");
                var memory = RequestOf(container, "memory");
                containers.Add(new(container.Name, Write(cpu, memory)));
                totals[nodeName] = (totals[nodeName].Cpu + cpu, totals[nodeName].Memory + memory);
            }

            if (containers.Count > 0) pods.Add(new(actor.Uid, containers));
        }

        return new(
            [.. totals.Select(total => new NodeUsage(total.Key, Write(total.Value.Cpu, total.Value.Memory)))], pods);
    }

    private static Quantity RequestOf(Container container, string resource) =>
        container.Resources?.Requests?.GetValueOrDefault(resource) is { } text
            && Quantity.TryParse(text, out var amount)
            ? amount
            : Quantity.Zero;

    private static ResourceUsage Write(Quantity cpu, Quantity memory) =>
        new(cpu.ToString(), memory.ToString(), WindowSeconds);
}
