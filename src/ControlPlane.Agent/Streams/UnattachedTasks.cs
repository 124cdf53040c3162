using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;

namespace ControlPlane.Agent.Streams;

/// <summary>Stops the tasks that have had no session for <see cref="JobMarkers.UnattachedSeconds"/>.</summary>
/// <remarks>The time starts again with the agent, because its restart closes all sessions.</remarks>
internal sealed class UnattachedTasks(PodRunner runner, TimeProvider time, TaskSupervisor tasks) : IAgentComponent
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    // The timestamp at which each pod was first seen without a session, by UID.
    private Dictionary<string, long> _idleSince = [];

    public void Start() => tasks.Every("unattached-tasks", Interval, Check);

    private void Check()
    {
        var idleSince = new Dictionary<string, long>();
        foreach (var actor in runner.Actors)
        {
            if (JobMarkers.NumberIn(actor.Pod.Metadata, JobMarkers.UnattachedSeconds) is not { } seconds) continue;
            var isRunning = actor.State is { IsOver: false, Stop: null } && actor.Running().Any();
            if (!isRunning || actor.HasSession) continue;
            var since = idleSince[actor.Uid] = _idleSince.GetValueOrDefault(actor.Uid, time.GetTimestamp());
            var limit = Saturating.Seconds(seconds);
            if (time.GetElapsedTime(since) < limit) continue;
            var message = $"nobody was attached for {Durations.Exact(limit)}; with --time, it runs until that limit";
            runner.Evict(actor, StopCause.DeadlineExceeded, message, PodStateMachine.GracePeriodOf(actor.Pod));
        }

        _idleSince = idleSince;
    }
}
