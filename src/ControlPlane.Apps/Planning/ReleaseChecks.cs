using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>
/// Finds name clashes, invalid values and full quotas before anything changes. The steps are dry runs, so a deploy also
/// runs them before its build.
/// </summary>
internal static class ReleaseChecks
{
    /// <exception cref="UserException">The release cannot be made.</exception>
    public static OperationStep Of(AppWorld world, ReleaseRequest choice)
    {
        var version = choice.Version;
        var deployments = version.LongRunning.Select(process =>
            DryRun(Deployment.Resource, version.DeploymentOf(process, world.DeploymentOf(process)?.Copy())));
        var service = !version.HasWeb || world.FindOwn(Service.Resource, world.Name) is not null ? null
            : DryRun(Service.Resource, version.ServiceOf(null));
        var record = new AppRelease(world.NextNumber, version, "", "").ToConfigMap();
        var isTaken = world.FindOwn(ConfigMap.Resource, record.Text("metadata", "name")) is not null;
        var changesConfig = !JsonNode.DeepEquals(choice.Config, world.SavedConfig);
        return All(
            All(deployments),
            VolumeSteps.Check(world, version),
            service,
            OfCommit(world, version),
            DatabaseChecks.Of(world, choice),
            changesConfig ? DryRun(Secret.Resource, CommitSteps.EnvSecretWith(world, choice.Config)) : null,
            isTaken ? null : DryRun(ConfigMap.Resource, record));
    }

    /// <summary>Checks what is written only after the commit, and so could not fail the release then.</summary>
    public static OperationStep OfCommit(AppWorld world, AppVersion version)
    {
        var schedules = CommitSteps.CronJobsOf(world, version).Select(job => DryRun(CronJob.Resource, job));
        return All(All(schedules), version.HasWeb ? OfIngress(world, version) : null);
    }

    private static OperationStep OfIngress(AppWorld world, AppVersion version)
    {
        var ingress = version.IngressOf(world.Ingress?.Copy());

        // Admission rejects a host of another namespace then, but not a clash within this one.
        ingress.Annotate(HostAnnotations.Required, "true");
        foreach (var other in world.Snapshot.All(IngressView.Resource))
        {
            var name = other.Text("metadata", "name");
            if (name == world.Name || RoutesOf(other).Intersect(RoutesOf(ingress)).FirstOrDefault() is not { } route)
            {
                continue;
            }

            throw new UserException($"ingress/{name} already serves {route}; choose another --host");
        }

        return DryRun(IngressView.Resource, ingress);

        static IEnumerable<string> RoutesOf(JsonObject ingress) => ingress.Items("spec", "rules")
            .SelectMany(rule => rule.Items("http", "paths"), (rule, path) => rule.Text("host") + path.Text("path"));
    }
}
