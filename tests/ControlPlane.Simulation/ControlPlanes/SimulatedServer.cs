using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Clients;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Mesos.Sessions;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Server.Migrations.Apps;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>One server's caches, and once it is elected its controllers and scheduler.</summary>
internal sealed class SimulatedServer
{
    private readonly CancellationTokenSource _stopping = new();

    // Holds only this server's view of the leadership.
    private readonly LocalStore _member = new()
    {
        Leadership = new(new MemberId(1), new MemberId(2), Term: 0, IsReady: false),
    };
    private readonly LocalStore _store;

    public SimulatedServer(
        InProcessClient api, LocalStore store, SimulatedTime time, SeededRandom random, NodeLossTimes nodeLoss,
        ILogger logger, int latencyMillisecondsMax = 2, bool servesMesos = false, SimulatedPings? pings = null,
        bool recoversReleases = false)
    {
        _store = store;
        Line = new FaultyApiClient(api, time, random)
        {
            LatencyMillisecondsMax = latencyMillisecondsMax,
            Writer = () =>
            {
                HasWrittenAsFollower |= !_member.Leadership.IsLeader;
                return IsFenced ? api.InTerm(_member.Leadership.Term) : api;
            },
        };
        var options = new ControllerOptions
        {
            Nodes = NodeOptions.Of(nodeLoss) with { Pings = pings },
            Random = new Random((int)(random.Next() >> 33)),
        };
        List<Func<ControllerContext, IController>> others = [static context => new SchedulingLoop(context)];
        if (recoversReleases) others.Add(static context => new ReleaseController(context));
        if (servesMesos) others.Add(context => Mesos = new(context));
        var caches = new SharedCaches(Line, time, logger, options.Random);
        var runtime = new ControllerRuntime(Line, options, time, logger, [.. others])
        {
            Caches = caches,
            LatestRevision = () => store.Latest.Revision.Value,
        };
        _ = WarmStandby.RunAsync(caches, time, logger, _stopping.Token);
        _ = new LeaderRunner(_member, (_, ended) => runtime.RunAsync(ended), logger).RunAsync(_stopping.Token);
    }

    public FaultyApiClient Line { get; }

    public MesosMaster? Mesos { get; private set; }

    /// <summary>False if its writes succeed after it is deposed, like those of a 0.2.0 server.</summary>
    public bool IsFenced { get; set; }

    public bool HasWrittenAsFollower { get; private set; }

    /// <summary>Starts the next term. The former leader does not notice.</summary>
    public SimulatedServer Elect()
    {
        _member.Leadership = _store.Leadership = _store.Leadership with { Term = _store.Leadership.Term + 1 };
        return this;
    }

    /// <summary>Crashes the leader, possibly between any two writes.</summary>
    public void Crash()
    {
        Line.IsDead = true;
        _stopping.Cancel();
    }
}
