using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduling;
using ControlPlane.Mesos.Sessions;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>The controllers and scheduler of one server while it is the leader.</summary>
internal sealed class Leader
{
    private readonly CancellationTokenSource _stopping = new();

    public Leader(
        IResourceClient api, SimulatedTime time, SeededRandom random, NodeLossTimes nodeLoss,
        ILogger logger, int latencyMillisecondsMax = 2, bool servesMesos = false, SimulatedPings? pings = null)
    {
        Line = new FaultyApiClient(api, time, random) { LatencyMillisecondsMax = latencyMillisecondsMax };
        var options = new ControllerOptions
        {
            Nodes = NodeOptions.Of(nodeLoss) with { Pings = pings },
            Random = new Random((int)(random.Next() >> 33)),
        };
        List<Func<ControllerContext, IController>> others = [static context => new SchedulingLoop(context)];
        if (servesMesos) others.Add(context => Mesos = new(context));
        var runtime = new ControllerRuntime(Line, options, time, logger, [.. others]);
        _ = runtime.RunAsync(_stopping.Token);
    }

    public FaultyApiClient Line { get; }

    public MesosMaster? Mesos { get; private set; }

    /// <summary>Crashes the leader, possibly between any two writes.</summary>
    public void Crash()
    {
        Line.IsDead = true;
        _stopping.Cancel();
    }
}
