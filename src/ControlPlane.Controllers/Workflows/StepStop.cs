using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Workflows;

/// <summary>
/// Stops a Job and keeps its logs. A failing Job deletes its running pods, so their own deadlines stop them first.
/// </summary>
internal static class StepStop
{
    public static void Stop(Plan plan, Job job, World world)
    {
        var running = world.OwnedBy<Pod>(job).Where(pod => pod.IsAlive && pod.Status.StartTime is not null).ToList();
        // Otherwise the first pod to stop could fail the Job.
        if (running.Count > 1 && job.Spec.BackoffLimit != int.MaxValue)
        {
            plan.Patch(job, new() { ["spec"] = new JsonObject { ["backoffLimit"] = int.MaxValue } });
        }

        foreach (var pod in running.Where(pod => pod.Spec.ActiveDeadlineSeconds != 1))
        {
            plan.Patch(pod, new() { ["spec"] = new JsonObject { ["activeDeadlineSeconds"] = 1 } });
        }

        if (running.Count > 0 || job.Spec is { ActiveDeadlineSeconds: 0, Suspend: not true }) return;
        plan.Patch(job, new() { ["spec"] = new JsonObject { ["activeDeadlineSeconds"] = 0, ["suspend"] = false } });
    }
}
