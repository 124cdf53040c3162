using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Transfers;

/// <summary>Pauses the containers that mount a claim for writing. Thread-safe.</summary>
internal sealed class VolumeWriters(PodRunner runner, IHostRuntime runtime, TimeProvider time)
{
    public static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RetryInterval = TimeSpan.FromHours(1);

    // One pause at a time, since a container can have several claims, and a process only one tracer.
    private readonly Lock _pausing = new();
    private readonly Dictionary<string, (TimeSpan At, string Reason)> _missByVolume = [];

    public IVolumeWriters Of(PersistentVolume volume) => new OfVolume(this, volume);

    private static bool Writes(Pod pod, int container, string? claim)
    {
        var names = pod.Spec.Volumes.Where(volume => volume.ClaimNameIn(pod.Metadata.Name) == claim)
            .Select(volume => volume.Name).ToList();
        return claim is not null && pod.Spec.ContainerAt(container).VolumeMounts
            .Any(mount => mount.ReadOnly != true && names.Contains(mount.Name));
    }

    private string? Pause(PersistentVolume volume, Action<ProcessPause> action)
    {
        var tooSlow = $"a pause of {PauseMax.TotalSeconds} s was too short to copy the last changes";
        lock (_pausing)
        {
            var claim = volume.Spec.ClaimRef;
            var runs = (
                from actor in runner.Actors
                where actor.Pod.Metadata.Namespace == claim?.Namespace
                from run in actor.Running()
                where Writes(actor.Pod, run.Container, claim?.Name)
                select (Actor: actor, Leader: runtime.SessionOf(actor.Pod, run.Container, run.Attempt))).ToList();
            var actors = runs.Select(run => run.Actor).Distinct().ToList();
            var leaders = runs.Select(run => run.Leader).OfType<int>().ToList();
            var hasMissed = _missByVolume.TryGetValue(volume.Metadata.Uid, out var miss);
            if (hasMissed && runs.Count > 0 && time.GetUptime() - miss.At < RetryInterval)
            {
                return $"less than an hour ago, {miss.Reason}";
            }

            _missByVolume.Remove(volume.Metadata.Uid);
            actors.ForEach(actor => actor.TogglePause());
            try
            {
                var uids = actors.ConvertAll(actor => actor.Uid);
                var limit = runs.Count == 0 ? TimeSpan.FromDays(1) : PauseMax;
                using var pause = new ProcessPause(() => ProcessTable.FindMembers(leaders, uids), limit);
                if (pause.IsHeld) action(pause);
                if (pause.IsHeld) return null;
                var reason = pause.Obstacle is null ? tooSlow : $"its writers could not be paused: {pause.Obstacle}";
                _missByVolume[volume.Metadata.Uid] = (time.GetUptime(), reason);
                return reason;
            }
            finally
            {
                actors.ForEach(actor => actor.TogglePause());
            }
        }
    }

    private sealed class OfVolume(VolumeWriters writers, PersistentVolume volume) : IVolumeWriters
    {
        public string? Pause(Action<ProcessPause> action) => writers.Pause(volume, action);
    }
}
