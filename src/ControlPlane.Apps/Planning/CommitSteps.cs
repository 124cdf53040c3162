using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>Commits a release whose processes are ready, and then changes what a revert could not bring back.</summary>
internal static class CommitSteps
{
    /// <summary>The commit point is the write of the status that has the record's digest.</summary>
    public static OperationStep Commit(AppWorld world)
    {
        var release = world.TargetRelease;
        var record = release.ToConfigMap();
        var stored = world.FindOwn(ConfigMap.Resource, release.ObjectName);
        if (stored.IsTerminating()) throw new UserException($"configmap/{release.ObjectName} is in the way; remove it");
        var changes = world.Baseline.ChangesTo(world.Target, ConfigOf(world));
        return All(
            ReleaseChecks.OfCommit(world, world.Target),
            Delete(ConfigMap.Resource, stored),
            Create(ConfigMap.Resource, record),
            Amend(operation => operation with { Release = AppRelease.RecordOf(record) }),
            Note($"Released v{release.Number}"),
            All(changes.Select(Note)),
            Enter(AppStage.Finishing));
    }

    /// <summary>A write that is rejected fails the operation, and does not keep the others from being made.</summary>
    public static OperationStep Finish(AppWorld world)
    {
        OperationStep?[] steps = [SaveConfig(world), .. Route(world), .. Obsolete(world), .. Schedules(world)];
        var prefix = $"v{world.TargetRelease.Number} is released, but is not complete: ";
        return All(steps.OfType<OperationStep>()
            .Select(step => new Attempt(step, status => GiveUp(AppCause.Rejected, prefix + status.Message))));
    }

    public static JsonObject EnvSecretWith(AppWorld world, JsonObject config) =>
        AppObjects.EnvSecretWith(world.Name, world.EnvSecret?.Copy(), config);

    public static IEnumerable<JsonObject> CronJobsOf(AppWorld world, AppVersion version) =>
        version.Settings.Schedules.Select(schedule => AppSchedules.CronJobOf(
            version, schedule, world.FindOwn(CronJob.Resource, version.NameOf(schedule.Name))?.Copy()));

    public static string Describe(JsonObject cronJob)
    {
        var name = cronJob.Text("metadata", "labels", AppLabels.Schedule);
        var state = cronJob.Flag("spec", "suspend") == true
            ? $"is suspended; `controlplane app scale {name}=1` resumes it"
            : $"runs at \"{cronJob.Text("spec", "schedule")}\"";
        return $"{name}: cronjob/{cronJob.Text("metadata", "name")} {state}";
    }

    private static JsonObject ConfigOf(AppWorld world) => world.ConfigOf(world.Target)
        ?? throw new UserException($"secret/{world.Target.ConfigSecret} was deleted during the release; try again");

    // Only the variables that the release changes, because a user may have saved others since.
    private static OperationStep? SaveConfig(AppWorld world)
    {
        var released = ConfigOf(world);
        if (world.EnvSecret is null)
        {
            var wasLost = released.Any(variable => !world.Operation.Variables.Contains(variable.Key));
            var note = $"Restored the missing Secret {AppObjects.EnvSecretOf(world.Name)} from the current release";
            return released.Count == 0 ? null
                : All(Put(Secret.Resource, EnvSecretWith(world, released)), wasLost ? Note(note) : null);
        }

        var config = world.SavedConfig;
        foreach (var name in world.Operation.Variables) config.Restore(name, released);
        return world.Operation.Variables.IsEmpty ? null : Put(Secret.Resource, EnvSecretWith(world, config));
    }

    private static IEnumerable<OperationStep?> Route(AppWorld world)
    {
        var service = world.FindOwn(Service.Resource, world.Name);
        if (world.Target.HasWeb)
        {
            yield return Edit(Service.Resource, service, one => one.Annotate(AppAnnotations.Operation, null));
            yield return Edit(IngressView.Resource, world.Ingress,
                ingress => world.Target.IngressOf(ingress).Annotate(AppAnnotations.Operation, null));
            yield break;
        }

        // They would lead nowhere. But a rollback would create the Ingress again, without its rules.
        if (world.DeploymentOf(Procfile.Web) is null) yield break;
        var policy = world.Ingress is null ? null : IngressPolicy.Of(world.Snapshot.Find<IngressView>(world.Name)!);
        var hasRules = policy is { RestrictsAccess: true } or { Routing.HostRedirects: not null };
        yield return hasRules ? null : Remove(IngressView.Resource, world.Ingress);
        yield return Remove(Service.Resource, service);
    }

    private static IEnumerable<OperationStep?> Obsolete(AppWorld world) => world.Own(Deployment.Resource)
        .ExceptBy(world.Target.LongRunning.Select(world.Target.NameOf), one => one.Text("metadata", "name"))
        .Select(deployment => Remove(Deployment.Resource, deployment));

    private static IEnumerable<OperationStep?> Schedules(AppWorld world)
    {
        var version = world.Target;
        foreach (var job in CronJobsOf(world, version))
        {
            yield return All(Put(CronJob.Resource, job.OwnedBy(world.App)), Note(Describe(job)));
        }

        // A user's own CronJob may have the app's label, or be a copy under another name.
        foreach (var job in world.Own(CronJob.Resource))
        {
            var schedule = job.Text("metadata", "labels", AppLabels.Schedule);
            if (job.Text("metadata", "name") != version.NameOf(schedule)) continue;
            if (version.Settings.FindSchedule(schedule) is not null) continue;
            yield return Remove(CronJob.Resource, job, $"schedule is not in {Appfile.FileName}");
        }
    }

    private static OperationStep? Remove(
        ResourceDescriptor resource, JsonObject? stored, string reason = "process is not in the Procfile")
    {
        var label = $"{resource.Singular}/{stored.Text("metadata", "name")}";
        return Delete(resource, stored) is { } step ? step with { Note = $"Deleted {label}, whose {reason}" } : null;
    }
}
