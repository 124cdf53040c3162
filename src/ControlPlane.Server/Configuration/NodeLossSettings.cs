using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Server.Messages;

namespace ControlPlane.Server.Configuration;

/// <summary>Parses the three node failure timeouts, which have the same names as in Kubernetes.</summary>
internal static class NodeLossSettings
{
    // Agents renew four times per grace period, and once a second is frequent enough.
    private static readonly TimeSpan GraceMin = TimeSpan.FromSeconds(4);

    /// <exception cref="UsageException">A value is invalid.</exception>
    public static NodeLossTimes Of(Settings settings)
    {
        var defaults = new NodeLossTimes();
        return new()
        {
            GracePeriod = settings[ServerFlags.NodeGrace] is { } grace ? GraceOf(grace) : defaults.GracePeriod,
            NotReadyTolerationSeconds = Seconds(settings, ServerFlags.NotReadyToleration)
                ?? defaults.NotReadyTolerationSeconds,
            UnreachableTolerationSeconds = Seconds(settings, ServerFlags.UnreachableToleration)
                ?? defaults.UnreachableTolerationSeconds,
            AllowsFastRecovery = settings[ServerFlags.UnreachableToleration] is null,
        };
    }

    private static TimeSpan GraceOf(string text)
    {
        var grace = Durations.Parse(text, ServerFlags.NodeGrace.Flag);
        return grace >= GraceMin
            ? grace
            : throw new UsageException(
                $"{ServerFlags.NodeGrace.Flag} {text}: must be at least {GraceMin.TotalSeconds:0}s");
    }

    private static int? Seconds(Settings settings, Setting setting)
    {
        if (settings[setting] is not { } text) return null;
        if (int.TryParse(text, out var value) && value >= 0) return value;
        throw new UsageException($"{setting.Flag}: \"{text}\" is not a whole number of seconds, such as 12");
    }
}
