using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Platform;

namespace ControlPlane.Agent.Results;

/// <summary>Adds each finished task's output to the <see cref="ResultStore"/>, and deletes expired results.</summary>
internal sealed class ResultRetention(ResultStore store, TaskSupervisor tasks) : IAgentComponent
{
    private const string TaskName = "job-results";

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    public void Start()
    {
        tasks.ForEach(TaskName, [store], _ => "results", one => one.Load());
        tasks.Every(TaskName, Interval, () => tasks.ForEach(
            TaskName, store.Expired(), old => $"{old.Result}", old => store.Delete(old.Namespace, old.Result)));
    }

    /// <summary>See <see cref="PodRunner.OnEnding"/>. A failure does not affect the pod.</summary>
    public void Observe(Pod pod, PodState state)
    {
        // The purpose of such an eviction is to free the space.
        if (state.FailedBy == StopCause.DiskShort) return;
        var hasSucceeded = PodStatusDocument.PhaseOf(pod, state) == PodPhase.Succeeded && !pod.Metadata.IsBeingDeleted;
        tasks.ForEach(TaskName, [pod], one => one.Metadata.Name, one => store.Add(one, hasSucceeded));
    }
}
