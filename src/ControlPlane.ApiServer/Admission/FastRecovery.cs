using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Shortens the time for which stateless pods stay on an unreachable node (ADR 102).</summary>
internal static class FastRecovery
{
    private const int MarginSeconds = 5;

    /// <summary>Returns a new pod's default toleration of an unreachable node.</summary>
    /// <param name="pod">The pod after <see cref="SingletonAdmission.Mark"/>.</param>
    public static int TolerationSeconds(JsonObject pod, NodeLossTimes times)
    {
        if (!times.AllowsFastRecovery || !Singletons.IsStateless(pod)) return times.UnreachableTolerationSeconds;

        // In a partition, the nodes time out up to one heartbeat interval apart. The pods of the first must stay until
        // the last has timed out, or they would be evicted before the partition is detected.
        var heartbeatSeconds = times.GracePeriod.TotalSeconds / 4;
        return (int)Math.Min(heartbeatSeconds + MarginSeconds, times.UnreachableTolerationSeconds);
    }
}
