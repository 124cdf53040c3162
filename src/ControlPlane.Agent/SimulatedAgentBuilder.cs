using System.Collections.Immutable;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Runtimes.Simulation;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Usage;

namespace ControlPlane.Agent;

/// <summary>Builds the parts of an agent whose many nodes run nothing.</summary>
internal static class SimulatedAgentBuilder
{
    public static AgentParts Build(
        AgentOptions options, AgentComponents components, DeadlineQueue deadlines, string namePrefix, string address)
    {
        var info = HostInspector.SystemInfo("simulated", Product.Version);
        var nodes = Enumerable.Range(0, options.SimulatedNodes).Select(index => new NodeIdentity(
            $"{namePrefix}-{index:d5}", address, options.SimulatedCapacity, info,
            SimulatedTopology.LabelsOf(index).SetItems(options.Labels))
        {
            Taints = options.Taints,
        }).ToImmutableArray();
        var journal = new NullPodEventRecorder();
        var runtime =
            new SimulatedRuntime(deadlines, options.Time, options.SimulatedRunTime, options.SimulatedPodAddress);
        var status = components.Add(AgentParts.CreateStatusWriter(options, deadlines, runtime, nodes));
        var runner = components.Add(
            new PodRunner(runtime, status, journal, deadlines, options.Time, options.Logger, probes: null));
        var meter = new SimulatedMeter(runner, nodes.Select(node => node.Name).ToImmutableHashSet());
        var servers = new KnownServers(options.Servers, null, options.OnServersKnown);
        var trimmer = new PodTrimmer();
        return new(nodes, runtime, runner, journal, meter, servers)
        {
            Trim = pod =>
                runner.Find(pod.Metadata.Uid) is { State: not null } actor ? trimmer.Trim(pod, actor.Pod) : pod,
        };
    }
}
