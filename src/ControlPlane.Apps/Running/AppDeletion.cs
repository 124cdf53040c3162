using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Running;

/// <summary>
/// Deletes what the garbage collector must not take with an App: the Ingress, whose rules are saved first, a migration
/// that is running, and the databases. Their claims and passwords, the config and the releases' images stay.
/// </summary>
internal sealed class AppDeletion(AppStore store, ResourceObject stored)
{
    public const string Finalizer = "controlplane.dev/app-data";

    private readonly List<string> _finalizers = stored.ToDocument().Texts("metadata", "finalizers");

    /// <returns>False if the App has it already.</returns>
    public async Task<bool> TryAddFinalizerAsync(CancellationToken stop)
    {
        if (_finalizers.Contains(Finalizer)) return false;
        await SetFinalizersAsync([.. _finalizers, Finalizer], stop);
        return true;
    }

    /// <returns>False if it must wait.</returns>
    public async Task<bool> TryFinishAsync(CancellationToken stop)
    {
        if (!_finalizers.Contains(Finalizer)) return true;
        if (_finalizers.Contains("orphan")) return false;

        // A deletion that orphans the Deployments leaves everything else too.
        var deployments = (await store.ListAsync(Deployment.Resource, stop)).Select(one => one.ToDocument()).ToList();
        var isOrphaned = deployments.Count > 0 && !deployments.Exists(one => one.IsOwnedBy(stored.Uid));
        if (!isOrphaned)
        {
            await DeleteRouteAsync(stop);
            if (await IsMigratingAsync(stop)) return false;
            await DeleteOwnAsync(Job.Resource, MigrationSteps.JobNameOf(store.Name), stop);
            await DeleteDatabasesAsync(stop);
        }

        await SetFinalizersAsync([.. _finalizers.Except([Finalizer])], stop);
        return true;
    }

    private async Task DeleteRouteAsync(CancellationToken stop)
    {
        try
        {
            await SavedAccessRules.SaveCurrentAsync(store, stop);
        }
        catch (ApiException rejection) when (rejection.Status.Code is 403 or 422 || rejection.IsAlreadyExists)
        {
            // As under a quota, or in a namespace that is being deleted. The Ingress then keeps the rules.
            return;
        }

        var ingress = await store.Client.FindAsync<IngressView>(store.Namespace, store.Name, stop);
        if (ingress is not null && !HasUnsaved(ingress)) await DeleteOwnAsync(IngressView.Resource, store.Name, stop);
        await DeleteOwnAsync(Service.Resource, store.Name, stop);
    }

    // Neither the spec nor the saved rules would bring these back.
    private bool HasUnsaved(IngressView ingress)
    {
        var spec = stored.As<App>().Spec;
        var version = AppSpecs.ToVersion(spec, store.Name, store.Namespace, isRootless: false);
        var declared = (version with { Hosts = AppSpecs.HostsOf(spec) }).IngressOf(null);
        return IngressPolicy.Of(ingress) is { MaintenancePage: not null } or { Routing.HostRedirects: not null }
            || ingress.SecretNames.Any() || ingress.Hosts.Except(AppVersion.HostsOf(declared)).Any();
    }

    private async Task<bool> IsMigratingAsync(CancellationToken stop) =>
        stored.As<App>().Status.Operation is { Job: { } job } && (await store.ListAsync(Pod.Resource, stop))
            .Select(one => one.As<Pod>())
            .Any(pod => pod.Metadata.ControllerRef?.Uid == job && pod.Status.Phase == PodPhase.Running);

    // One with other clients, or with settings that applying the App would not bring back, stays.
    private async Task DeleteDatabasesAsync(CancellationToken stop)
    {
        var app = stored.As<App>();
        var declared = AppSpecs.ToVersion(app.Spec, store.Name, store.Namespace, isRootless: false);
        foreach (var database in AppDatabase.AllOf(declared).Where(one => !one.IsExternal))
        {
            var server = await store.Client.FindAsync<DatabaseServer>(store.Namespace, database.Name, stop);
            if (server is not { Spec: { Clients.IsEmpty: true, DeletionPolicy: not "Delete" } spec }) continue;
            var claim = await store.Client.FindAsync(store.KeyOf(PersistentVolumeClaim.Resource, database.Claim), stop);
            if (spec.PatroniImage is { } members && members != app.Spec.PatroniImage) continue;
            if (!DatabaseEdit.AreEqual(spec, database.On(claim?.ToDocument()).Spec)) continue;
            await DeleteOwnAsync(DatabaseServer.Resource, database.Name, stop);
        }
    }

    private async Task DeleteOwnAsync(ResourceDescriptor resource, string name, CancellationToken stop)
    {
        var found = await store.Client.FindAsync(store.KeyOf(resource, name), stop);
        if (found is not null && found.ToDocument().BelongsTo(store.Name)) await store.DeleteAsync(found.Key, stop);
    }

    private async Task SetFinalizersAsync(List<string> finalizers, CancellationToken stop)
    {
        var metadata = new JsonObject { ["resourceVersion"] = $"{stored.ResourceVersion}" };
        metadata["finalizers"] = new JsonArray([.. finalizers.Select(one => (JsonNode)one)]);
        try
        {
            await store.Client.MergePatchAsync(stored.Key, new JsonObject { ["metadata"] = metadata }, stop);
        }
        catch (ApiException race) when (race.Status.Code is 404 or 409)
        {
            // That change brings the next attempt.
        }
    }
}
