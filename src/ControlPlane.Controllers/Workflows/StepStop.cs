using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Controllers.Workflows;

/// <summary>
/// Stops a Job and keeps its logs. A failing Job deletes its running pods, so their own deadlines stop them first.
/// </summary>
internal static class StepStop
{
    public static void Stop(Plan plan, Job job, World world)
    {
        if (!JobSync.IsStopping(job))
        {
            var annotations = new JsonObject { [JobSync.StoppingAnnotation] = "true" };
            plan.Patch(job, new()
            {
                ["metadata"] = new JsonObject { ["annotations"] = annotations },
                ["spec"] = new JsonObject { ["activeDeadlineSeconds"] = 0, ["suspend"] = false },
            });
            return;
        }

        foreach (var pod in world.OwnedBy<Pod>(job))
        {
            if (pod is not { IsAlive: true, Status.StartTime: not null, Spec.ActiveDeadlineSeconds: not 1 }) continue;
            plan.Patch(pod, new() { ["spec"] = new JsonObject { ["activeDeadlineSeconds"] = 1 } });
        }
    }
}
