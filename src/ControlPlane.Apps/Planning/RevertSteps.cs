using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>Returns the processes to the last good release. It undoes no change of a database.</summary>
internal static class RevertSteps
{
    private const string Pods = "the previous version's pods";

    // They may be unable to start, and must not hold up the release that repairs them.
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(30);

    public static OperationStep Revert(AppWorld world)
    {
        if (MigrationSteps.Abandon(world) is { } abandon) return abandon;
        var operation = world.Operation;

        // Reverting a failed first deploy would delete the pods that show why it failed, and restore no service.
        var wasDown = world.App.Status.Release is null && !operation.Replaced.Any(one => one.WasAvailable)
            && !world.Own(Deployment.Resource).Any(one => !world.HasWritten(one) && IsAvailable(one));
        if (wasDown && !operation.Replaced.IsEmpty && operation.Failure?.Stage is AppStage.Workers or AppStage.Web)
        {
            return End("No previous version was running, so this one stays for inspection. Fix it and deploy again.");
        }

        var step = operation.Replaced.FirstStep(replaced => Restore(world, replaced))
            ?? DeleteIfCreated(IngressView.Resource) ?? DeleteIfCreated(Service.Resource);
        if (step is not null) return step;
        if (operation.Replaced.IsEmpty) return End("Nothing was rolled out.");
        if (operation.Replaced.All(one => IsBack(world, one))) return End("Rolled back to the previous version.");
        var isLate = operation.WaitingFor == Pods && world.Now - operation.WaitingSince > WaitMax;
        return isLate ? End("Rolling back; see `controlplane app status`.") : new Wait(Pods);

        OperationStep? DeleteIfCreated(ResourceDescriptor resource) =>
            world.FindOwn(resource, world.Name) is var item && world.HasWritten(item) ? Delete(resource, item) : null;
    }

    private static OperationStep End(string outcome) =>
        All(Amend(operation => operation with { Outcome = outcome }), Enter(AppStage.Pruning));

    private static bool IsAvailable(JsonObject deployment) => deployment.Number("status", "availableReplicas") > 0;

    private static bool IsBack(AppWorld world, AppReplacedProcess replaced) =>
        world.Snapshot.Find<Deployment>($"{world.Name}-{replaced.Name}") is not { } deployment
        || (DeploymentRollout.Of(deployment).HasReplacedAll
            && (deployment.Status.AvailableReplicas > 0 || deployment.Replicas == 0 || !replaced.WasAvailable));

    private static OperationStep? Restore(AppWorld world, AppReplacedProcess replaced)
    {
        var stored = world.DeploymentOf(replaced.Name);
        if (stored is null || !world.HasWritten(stored)) return null;
        if (replaced.Revision is null) return Delete(Deployment.Resource, stored);

        // The earlier ReplicaSet has the exact template, so its pods keep running. A short history may have dropped it.
        var deployment = stored.Copy();
        var template = world.Own(ReplicaSet.Resource).Where(set => set.IsOwnedBy(stored.Text("metadata", "uid")))
            .FirstOrDefault(set => set.Annotation(Revisions.Revision) == replaced.Revision).Object("spec", "template");
        if (template is not null) deployment["spec"]!["template"] = WithoutHash(template);
        else if (world.Current?.Version is { } good && good.Processes.ContainsKey(replaced.Name))
        {
            world.Baseline.Complete(good).DeploymentOf(replaced.Name, deployment);
        }

        deployment["spec"]!["replicas"] = replaced.Replicas ?? stored.Number("spec", "replicas");
        deployment.Annotate(AppAnnotations.Operation, null);
        if (template is not null && long.TryParse(replaced.Revision, out var before)
            && stored.Annotation(Revisions.Revision) == Revisions.Format(before + 1))
        {
            deployment.Annotate(Revisions.Discarded, Revisions.Format(before + 1));
        }

        return Put(Deployment.Resource, deployment);
    }

    private static JsonObject WithoutHash(JsonObject template)
    {
        var copy = template.Copy();
        copy.Object("metadata", "labels")?.Remove("pod-template-hash");
        return copy;
    }
}
