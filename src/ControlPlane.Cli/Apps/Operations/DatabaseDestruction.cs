using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Deletes a database, by itself or with its app.</summary>
internal static class DatabaseDestruction
{
    private static readonly TimeSpan DisconnectTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Keeps the password, so that the app's URL also leads to a new database.</summary>
    public static async Task DestroyAsync(AppSession app, DatabaseEngine engine, CancellationToken stop)
    {
        var store = app.Store;
        var keys = new List<ResourceKey>();
        foreach (var resource in (ResourceDescriptor[])[Service.Resource, StatefulSet.Resource,
            PersistentVolumeClaim.Resource, NetworkPolicyView.Resource, ConfigMap.Resource])
        {
            keys.AddRange((await store.ListAsync(resource, stop)).Where(IsPart).Select(one => one.Key));
        }

        var name = DatabaseObjects.NameOf(store.Name, engine);
        var secrets = (await store.ListAsync(Secret.Resource, stop)).Where(one => IsPart(one) && one.Name != name);
        keys.AddRange(secrets.Select(one => one.Key));
        if (await DatabaseRequests.FindAsync(store, name, stop) is { } server) keys.Insert(0, server.ToKey());
        if (keys.Count == 0) throw DatabaseSession.Missing(store, engine);
        await app.NewRequests().WaitUntilIdleAsync(stop);
        await DetachAsync(app, keys, stop);
        await FlushBeforeDestroyAsync(app, keys, stop);
        foreach (var key in keys)
        {
            if (await DatabaseRequests.FindAsync(store, name, stop) is not null)
            {
                throw new UserException($"{name} was deployed again, so its destruction has stopped; repeat it");
            }

            await store.DeleteAsync(key, stop);
        }

        // The next deploy needs the names.
        var isGone = await Poll.UntilAsync(
            async () => !(await store.ListAsync(PersistentVolumeClaim.Resource, stop)).Any(IsPart),
            AppStore.PollInterval * 2, app.Timeout, TimeProvider.System, stop);
        app.Terminal.Out.WriteLine(isGone ? $"Destroyed {engine.Name} of {store.Name}"
            : $"The claim is deleted once pod/{name}-0 has stopped");
        PrintKeptNotice(app, keys);

        bool IsPart(ResourceObject one) =>
            one.ToDocument().Text("metadata", "labels", AppLabels.Database) == engine.Name;
    }

    /// <summary>Prints where the data of the deleted claims is, if there were any.</summary>
    public static void PrintKeptNotice(AppSession app, List<ResourceKey> deleted)
    {
        if (!deleted.Exists(key => key.Resource == PersistentVolumeClaim.Resource)) return;
        app.Terminal.Error.WriteLine($"Nodes keep the data of local claims for {KeptVolume.RetentionDays} days, unless "
            + $"it is disposable; see: controlplane backup histories -n {app.Store.Namespace}");
    }

    /// <summary>Adds the app's DatabaseServers, and removes the objects of one that is not only its own.</summary>
    /// <param name="doomed">What the destruction of the app deletes.</param>
    public static async Task SelectDatabasesAsync(AppSession app, List<ResourceKey> doomed, CancellationToken stop)
    {
        var store = app.Store;
        foreach (var engine in DatabaseEngine.All)
        {
            var name = DatabaseObjects.NameOf(store.Name, engine);
            var server = await DatabaseRequests.FindAsync(store, name, stop);
            var hasRecord = doomed.Contains(store.KeyOf(ConfigMap.Resource, $"{name}.state"));
            var isOfManifest = server is null ? hasRecord : DatabaseRequests.IsStandalone(server);
            var current = server is null ? null : await store.FindRecordedAsync(stop);
            var isNamed = AppDatabase.Find(current, engine) is { IsExternal: true } named && named.Name == name;
            var hasClients = server is { Spec.Clients.IsEmpty: false };
            if (!isOfManifest && !isNamed && !hasClients)
            {
                if (server is not null) doomed.Insert(0, server.ToKey());
                continue;
            }

            var query = new ListQuery(store.Namespace, $"{AppLabels.Database}={engine.Name}");
            foreach (var resource in doomed.Select(key => key.Resource).Distinct().ToList())
            {
                var parts = await store.Client.ListAsync(resource, query, stop);
                doomed.RemoveAll(key => parts.Items.Any(part => part.Key == key));
            }

            var reason = isOfManifest || isNamed ? "a manifest has its settings" : "it lists other clients";
            app.Terminal.Error.WriteLine($"{name} stays, because {reason}. To delete it, run: controlplane app db "
                + $"destroy {engine.Name} -a {store.Name} -n {store.Namespace} --confirm {store.Name}");
        }
    }

    /// <summary>Deletes only the DatabaseServers, whose controller would repair what the caller deletes next.</summary>
    public static async Task DetachAsync(AppSession app, List<ResourceKey> doomed, CancellationToken stop)
    {
        var client = app.Store.Client;
        foreach (var key in doomed.Where(one => one.Resource == DatabaseServer.Resource))
        {
            await client.DeleteIfExistsAsync(key, new DeleteQuery(DeletePropagation.Orphan), stop);
            var isGone = await Poll.UntilAsync(async () => await client.FindAsync(key, stop) is null,
                AppStore.PollInterval, app.Timeout, TimeProvider.System, stop);
            if (!isGone) throw new UserException($"databaseserver/{key.Name} is still being deleted; try again later");
        }
    }

    /// <summary>
    /// Disconnects the clients of the app's PostgreSQL, and archives their last commits. A failure of that only warns.
    /// </summary>
    /// <param name="doomed">What the caller deletes next.</param>
    public static async Task FlushBeforeDestroyAsync(AppSession app, List<ResourceKey> doomed, CancellationToken stop)
    {
        var store = app.Store;
        var engine = DatabaseEngine.Postgres;
        var key = store.KeyOf(StatefulSet.Resource, DatabaseObjects.NameOf(store.Name, engine));
        if (!doomed.Contains(key) || await store.FindOwnAsync(key, stop) is not { } set) return;
        var variables = DatabaseTemplate.ContainerOf(set.ToDocument(), engine).Items("env");
        if (!variables.Any(variable => variable.Text("name") == DatabaseEngine.ArchiveVariable)) return;
        var database = new DatabaseSession(app, engine, Claim: "");
        if (!await database.TrySelectPodAsync(stop))
        {
            database.WarnOfUnarchived("it is down");
            return;
        }

        // Without the Service, no client reconnects. If the destroy is interrupted, a deploy creates it again.
        var service = store.KeyOf(Service.Resource, key.Name);
        if (doomed.Contains(service)) await store.DeleteAsync(service, stop);
        await database.RunOrWarnAsync("disconnect", "clients may still be connected", DisconnectTimeout, stop);
        await database.FlushAsync(stop);
    }
}
