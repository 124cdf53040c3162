using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Server.Migrations;

/// <summary>Gives conditions to the runs and copies from before 0.7. The API server derives them at a write.</summary>
internal static class ConditionMigration
{
    public static async Task RunAsync(MigrationContext context, CancellationToken stop)
    {
        ResourceDescriptor[] kinds =
            [WorkflowRun.Resource, VolumeBackup.Resource, VolumeRestore.Resource, VolumeMove.Resource];
        foreach (var kind in kinds)
        {
            var list = await context.Client.ListAsync(kind, ListQuery.All, stop);
            foreach (var item in list.Items.Where(one => one.ToDocument().Count("status", "conditions") == 0))
            {
                var patch = new JsonObject { ["status"] = new JsonObject() };
                await context.Client.MergePatchAsync(item.Key, patch, stop, "status").OrNullIfNotFound();
            }
        }
    }
}
