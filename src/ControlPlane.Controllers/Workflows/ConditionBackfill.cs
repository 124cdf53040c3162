using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Resources;

namespace ControlPlane.Controllers.Workflows;

/// <summary>
/// Gives conditions to the runs and copies that were last written below version level 8. The API server derives them
/// at any write, and until the floor has risen, such a write changes nothing.
/// </summary>
internal static class ConditionBackfill
{
    public static Plan Sweep(World world)
    {
        var plan = new Plan();
        if (!world.Settings.IsEnabled(ClusterFeature.VersionLevel8)) return plan;
        Touch<WorkflowRun>(run => run.Status.Conditions.IsEmpty);
        Touch<VolumeBackup>(backup => backup.Status.Conditions.IsEmpty);
        Touch<VolumeRestore>(restore => restore.Status.Conditions.IsEmpty);
        Touch<VolumeMove>(move => move.Status.Conditions.IsEmpty);
        return plan;

        void Touch<T>(Func<T, bool> lacksConditions) where T : class, IResource<T>
        {
            foreach (var item in world.All<T>().Where(lacksConditions))
            {
                plan.Patch(item, new JsonObject { ["status"] = new JsonObject() }, "status");
            }
        }
    }
}
