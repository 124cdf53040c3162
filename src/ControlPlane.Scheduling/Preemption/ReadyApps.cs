using ControlPlane.Placement.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>Counts the ready pods of each controller other than a Job, for one pass of victim searches.</summary>
internal sealed class ReadyApps
{
    private readonly Dictionary<PodQueue, Dictionary<string, ReadyPods>> _appsOf = [];

    /// <summary>Returns null unless the pod is a ready pod of an app.</summary>
    public ReadyPods? Of(ScheduledPod pod)
    {
        if (pod.ReadyAppUid is not { } uid || pod.IsTerminating) return null;
        if (!_appsOf.TryGetValue(pod.Queue, out var apps)) _appsOf.Add(pod.Queue, apps = Count(pod.Queue));
        return apps.GetValueOrDefault(uid);
    }

    private static Dictionary<string, ReadyPods> Count(PodQueue queue)
    {
        var apps = new Dictionary<string, ReadyPods>();
        foreach (var pod in queue.Assigned)
        {
            if (pod.ReadyAppUid is not { } uid || pod.IsTerminating) continue;
            if (!apps.TryGetValue(uid, out var app)) apps.Add(uid, app = new());
            app.Count++;
        }

        return apps;
    }
}
