using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Backups.Volumes;

/// <summary>Runs the database controller's scripts in pods, in the way of a backup's hook.</summary>
internal sealed class DatabaseHooks(ApiServerHost api)
{
    /// <returns>Why the command failed, or null.</returns>
    public async Task<string?> ExecAsync(Pod pod, string[] command, CancellationToken stop)
    {
        var metadata = pod.Metadata;
        var item = new ResourceObject(Pod.Resource, metadata.Namespace, metadata.Name, metadata.Uid, 0, default);
        var agents = new VolumeAgents(api, new VolumeOperation(item, api.Client, TimeProvider.System, stop));
        try
        {
            await agents.ExecAsync(pod, DatabaseEngine.Postgres.Name, command);
            return null;
        }
        catch (VolumeCopyException failure)
        {
            return failure.Message;
        }
    }
}
