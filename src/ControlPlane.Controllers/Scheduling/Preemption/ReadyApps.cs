using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Scheduler.Preemption;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>Counts the ready pods of each controller other than a Job, for one pass of victim searches.</summary>
internal sealed class ReadyApps
{
    private readonly Dictionary<ScheduledPod, ReadyPods> _appOf = [];
    private readonly HashSet<PodQueue> _counted = [];

    /// <summary>Returns null unless the pod is a ready pod of an app.</summary>
    public ReadyPods? Of(ScheduledPod pod)
    {
        if (_counted.Add(pod.Queue)) Count(pod.Queue);
        return _appOf.GetValueOrDefault(pod);
    }

    private void Count(PodQueue queue)
    {
        var apps = new Dictionary<string, ReadyPods>();
        foreach (var pod in queue.Assigned)
        {
            var view = pod.Pod.As<Pod>();
            if (view.Metadata.ControllerRef is not { Kind: not "Job" } owner || pod.IsTerminating || !view.IsReady)
            {
                continue;
            }

            if (!apps.TryGetValue(owner.Uid, out var app)) apps.Add(owner.Uid, app = new());
            app.Count++;
            _appOf.Add(pod, app);
        }
    }
}
