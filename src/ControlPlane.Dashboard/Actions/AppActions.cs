using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Actions;

/// <summary>Builds the actions that only an app's page offers. Each is an <c>app</c> command.</summary>
internal static class AppActions
{
    /// <param name="name">With <paramref name="value"/>, the variable that the user entered.</param>
    public static IEnumerable<ObjectAction> Of(ResourceObject item, string name = "", string value = "")
    {
        var labels = item.ToDocument().Object("metadata", "labels");
        if (labels.TextOrNull(AppLabels.App) is not { } appName || item.Namespace is null) yield break;
        var app = new AppKey(item.Namespace, appName);
        var flags = $"-n {app.Namespace} -a {app.Name}";
        if (item.Resource == ConfigMap.Resource && labels.TextOrNull(AppLabels.Release) is not null)
        {
            yield return new("app-set", "Set a variable", $"controlplane app config set {flags} NAME=VALUE",
                Needing("update", Secret.Resource, (apps, stop) => apps.SetVariableAsync(app, name, value, stop)))
            {
                Effect = "Makes a release, which replaces the app's pods.",
            };
        }
        else if (item.Resource == Deployment.Resource && labels.TextOrNull(AppLabels.Process) is { } process)
        {
            yield return new("app-restart", "Restart", $"controlplane app restart {flags} {process}",
                Needing("update", Deployment.Resource, (apps, stop) => apps.RestartAsync(app, process, stop)))
            {
                Effect = $"Replaces the pods of {process}.",
            };
        }
        else if (item.Resource == CronJob.Resource && labels.TextOrNull(AppLabels.Schedule) is { } schedule)
        {
            yield return new("app-run", "Run now", $"controlplane app run --detach {flags} {schedule}",
                Needing("create", Job.Resource, (apps, stop) => apps.RunScheduleAsync(app, schedule, stop)))
            {
                Effect = $"Starts one run of {schedule}, besides its schedule.",
            };
        }
        else if (item.Resource == StatefulSet.Resource && labels.TextOrNull(AppLabels.Database) is { } engine)
        {
            yield return new("app-backup", "Back up", $"controlplane app db backup {flags} {engine}",
                Needing("create", VolumeBackup.Resource, (apps, stop) => apps.BackUpAsync(app, engine, stop)))
            {
                Effect = $"Stores a backup of {engine}.",
            };
        }

        AppChange Needing(string verb, ResourceDescriptor kind, Func<IAppAccess, CancellationToken, Task> run) =>
            new(new ViewerPermission(verb, kind, app.Namespace), run);
    }
}
