using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Running;

namespace ControlPlane.Apps.Running;

/// <summary>Reads an app's objects, and carries out the planner's steps.</summary>
internal sealed class AppRunner(IResourceClient client, TimeProvider time)
{
    // A workload is read before its pods, so that those are at least as recent as its status.
    private static readonly ResourceDescriptor[] LabeledKinds =
    [
        ConfigMap.Resource, Secret.Resource, Service.Resource, NetworkPolicyView.Resource, Deployment.Resource,
        ReplicaSet.Resource, StatefulSet.Resource, CronJob.Resource, Job.Resource, Pod.Resource,
    ];

    private static readonly ResourceDescriptor[] WorkloadKinds =
    [
        Deployment.Resource, ReplicaSet.Resource, Job.Resource, Pod.Resource, CronJob.Resource, StatefulSet.Resource,
        DaemonSet.Resource, ReplicationController.Resource, Workflow.Resource, WorkflowRun.Resource,
    ];

    public async Task<AppWorld> ReadAsync(App app, AppOperation operation, CancellationToken stop)
    {
        var name = app.Metadata.Name;
        var all = new ListQuery(app.Metadata.Namespace);

        // First, so that the objects of a database show the result that its status reports.
        var items = await ListAsync([DatabaseServer.Resource], all, stop);
        var databases = items.Where(one => Rotations.AppsOf(one.As<DatabaseServer>()).Contains(name))
            .Select(one => one.Name).ToList();
        items.AddRange(await ListAsync(LabeledKinds, new(all.Namespace, $"{AppLabels.App}={name}"), stop));
        items.AddRange(await ListAsync([IngressView.Resource, PersistentVolumeClaim.Resource], all, stop));
        foreach (var secret in databases.Append(AppObjects.EnvSecretOf(name)).Append(SavedAccessRules.SecretOf(name)))
        {
            if (items.Exists(one => one.Resource == Secret.Resource && one.Name == secret)) continue;
            var key = new ResourceKey(Secret.Resource, all.Namespace, secret);
            if (await client.FindAsync(key, stop) is { } unlabeled) items.Add(unlabeled);
        }

        foreach (var (kind, query) in ExtrasFor(operation, all)) items.AddRange(await ListAsync([kind], query, stop));
        return new(app, operation, new ObjectSnapshot(items), time.GetUtcNow())
        {
            NewToken = DatabaseRunner.NewToken,
            Workloads = operation.Stage == AppStage.Pruning ? await ListAsync(WorkloadKinds, all, stop) : [],
        };
    }

    public Task<StepOutcome<AppOperation>> RunAsync(AppWorld world, OperationStep step, CancellationToken stop)
    {
        var clash = $"it {AppObjects.ClashWith(world.Name)}";
        return new StepRunner(client, world.Namespace, world.Now, item => item.BelongsTo(world.Name), clash)
            .RunAsync(world.Operation, step, stop);
    }

    private static IEnumerable<(ResourceDescriptor, ListQuery)> ExtrasFor(AppOperation operation, ListQuery all)
    {
        if (operation is { Spec: { Port: null }, Target: null })
        {
            yield return (Node.Resource, new(null, $"{RuntimeLabels.Rootless}=true"));
        }

        if (operation.Stage == AppStage.Configuring) yield return (StorageClass.Resource, ListQuery.All);
        if (operation.Stage is not (AppStage.Migrating or AppStage.Web)) yield break;
        var reason = operation.Stage == AppStage.Web ? StartupRequest.RejectedReason : "FailedCreate";
        yield return (Event.Resource, all with { FieldSelector = $"reason={reason}" });
    }

    private async Task<List<ResourceObject>> ListAsync(
        ResourceDescriptor[] kinds, ListQuery query, CancellationToken stop)
    {
        var items = new List<ResourceObject>();
        foreach (var kind in kinds)
        {
            try
            {
                items.AddRange((await client.ListAsync(kind, query, stop)).Items);
            }
            catch (ApiException denied) when (denied.Status.Code == 403)
            {
                // A deploy checks its release with the user's role, which may lack the kinds that the app does not use.
            }
        }

        return items;
    }
}
