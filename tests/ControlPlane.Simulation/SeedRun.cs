using System.Reflection;
using ControlPlane.Simulation.Clusters;

namespace ControlPlane.Simulation;

/// <summary>The result of one seed.</summary>
/// <param name="TraceHash">Equal whenever the same binary runs the same seed.</param>
/// <param name="SimulatedMicroseconds">The duration in virtual time.</param>
/// <param name="Failure">The violation, or null.</param>
internal sealed record SeedRun(
    ulong Seed, ulong TraceHash, long SimulatedMicroseconds, SimulationFailedException? Failure, string Description,
    IReadOnlyList<string> EventLog)
{
    /// <summary>The commit that this binary was built from.</summary>
    public static string Commit => typeof(SeedRun).Assembly
        .GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+').Last()
        ?? "unknown";

    public static SeedRun Of(ulong seed, bool keepsLog)
    {
        var cluster = new SimulatedCluster(seed, keepsLog);
        SimulationFailedException? failure = null;
        try
        {
            cluster.Run();
        }
        catch (SimulationFailedException broken)
        {
            failure = broken;
        }

        return new SeedRun(
            seed, cluster.Trace.Hash, cluster.Schedule.Now, failure, cluster.Describe(), [.. cluster.Trace.Lines]);
    }

    /// <summary>Describes the failure, the command to replay it, and the preceding events.</summary>
    public string Report() =>
        $"seed {Seed} at commit {Commit}: {Failure!.Message}\n"
        + $"replay: SIMULATION_SEED={Seed} dotnet run -c Release --project tests/ControlPlane.Simulation "
        + "-- -method \"*Promises*\"\n"
        + $"{Failure.InnerException!.GetType().Name}\n{Failure.InnerException!.StackTrace}\n"
        + $"its last events:\n{string.Join('\n', EventLog)}";
}
