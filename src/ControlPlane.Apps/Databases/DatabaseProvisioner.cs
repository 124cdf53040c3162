using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Starts the databases that a release declares, under the app's lock. It never deletes data.</summary>
internal sealed class DatabaseProvisioner(ReleaseContext context, ReleaseLock held)
{
    private readonly DatabaseRollout _rollout = new(context, held);

    private AppStore Store => context.Store;

    /// <summary>Finds what must stop a release, before anything changes.</summary>
    /// <param name="config">The release's config, or null for the stored one.</param>
    public static async Task ValidateAsync(AppStore store, AppVersion app, JsonObject? config, CancellationToken stop)
    {
        foreach (var database in AppDatabase.AllOf(app))
        {
            if (app.IsHeadless)
            {
                throw new UserException($"{database.Engine.Name} needs a Service, which a rootless node cannot "
                    + $"serve; run the agent as root, or remove it from {Appfile.FileName}");
            }

            await RequireSameVersionAsync(store, database, stop);
            config ??= await store.ConfigAsync(null, stop);
            var secret = await store.FindOwnAsync(store.KeyOf(Secret.Resource, database.Name), stop);
            if (config.TextOrNull(database.Variable) is { } value
                && (secret is null || !DatabaseCredentials.AreSame(value, DatabaseCredentials.UrlOf(database, secret))))
            {
                throw new UserException($"the app's config has another {database.Variable}, which "
                    + $"databases.{database.Engine.Name} would replace. Remove that entry from {Appfile.FileName} "
                    + "to use your own database, or give it another `variable`, and deploy");
            }

            await CreateMissingAsync(store, database, stop, isDryRun: true);
            await store.WriteAsync(
                store.KeyOf(StatefulSet.Resource, database.Name), database.StatefulSetOf, stop, isDryRun: true);
            if (database.Settings.IsReplicated) await MemberPreflight.ValidateAsync(store, database, stop);
        }
    }

    /// <summary>Returns the request with the URLs in its config, once the databases are ready.</summary>
    /// <param name="current">The version that the release replaces, or null.</param>
    public async Task<ReleaseRequest> ProvideAsync(ReleaseRequest request, AppVersion? current, CancellationToken stop)
    {
        var databases = AppDatabase.AllOf(request.Version);
        foreach (var removed in AppDatabase.AllOf(current).ExceptBy(databases.Select(one => one.Name), one => one.Name))
        {
            context.Error.WriteLine($"warning: {removed.Engine.Name} is no longer in {Appfile.FileName}. Its data "
                + $"and {removed.Variable} stay; `controlplane app db destroy {removed.Engine.Name}` deletes it");
        }

        // A rollback changes no database, and must also work while one is down.
        if (databases.Count == 0 || !request.Migrates) return request;
        await ValidateAsync(Store, request.Version, request.Config, stop);
        var stored = await Store.ConfigAsync(null, stop);
        var config = request.Config.DeepClone().AsObject();
        foreach (var database in databases)
        {
            if (stored.ContainsKey(database.Variable) && !config.ContainsKey(database.Variable))
            {
                throw new UserException($"{database.Variable} belongs to databases.{database.Engine.Name}; "
                    + $"first remove that entry from {Appfile.FileName}, and deploy");
            }
        }

        // A change of config may be the response to an outage, such as a maintenance mode.
        var changesOnlyConfig = request.Version.Image == current?.Image && !JsonNode.DeepEquals(stored, config);
        foreach (var database in databases)
        {
            var running = AppDatabase.Find(current, database.Engine);
            var isUnchanged = JsonNode.DeepEquals(running?.Settings.Document, database.Settings.Document);
            if (changesOnlyConfig && isUnchanged && !await AcceptsWritesAsync(database, stop))
            {
                context.Error.WriteLine($"warning: {database.Engine.Name} is down, so no release process runs; see "
                    + "`controlplane app status`");
                request = request with { Migrates = false };
            }
            else await SetUrlsAsync(await StartAsync(database, stop), config, stop);
        }

        return request with { Config = config };
    }

    /// <returns>The database with the defaults of its claim.</returns>
    private async Task<AppDatabase> StartAsync(AppDatabase declared, CancellationToken stop)
    {
        var group = new MemberGroup(context, held, declared.Members, stop);
        var image = declared.Settings.IsReplicated ? await new MemberPreflight(group, declared).RunAsync() : null;
        await CreateMissingAsync(Store, declared, stop, isDryRun: false);
        var claim = await Store.Client.GetAsync(Store.KeyOf(PersistentVolumeClaim.Resource, declared.Claim), stop);
        var database = declared.On(claim.ToDocument());
        if (database is { PredatesRoles: true, Settings.IsSuperuser: false })
        {
            context.Error.WriteLine("warning: databases.postgres.superuser has no effect on a database of release "
                + "0.4; run `controlplane app db export` and `destroy`, deploy, and run `import`");
        }

        // The size comes first, because a full database cannot start. A claim can grow only once it is bound.
        var isBound = claim.As<PersistentVolumeClaim>().Status.Phase == ClaimPhase.Bound;
        await GrowAsync(database, claim, $"{database.Name}-0", stop);
        foreach (var member in DatabaseMembers.Added.Where(_ => database.Settings.IsReplicated))
        {
            if (await Store.FindOwnAsync(group.ClaimKeyOf(member), stop) is not { } added) continue;
            await GrowAsync(database, added, group.Objects.PodOf(member), stop);
        }

        var members = new MemberProvisioner(group, database);
        if (image is not null) await members.RunThreeAsync(image);
        else if (database.Engine == DatabaseEngine.Postgres) await members.RunOneAsync();
        else await _rollout.RunAsync(database.Engine, database.StatefulSetOf, stop);
        if (!isBound) await ResizeAsync(database, claim, stop);
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("labels")[AppLabels.DatabaseVersion] = $"{database.Version}";
        await Store.Client.MergePatchAsync(claim.Key, patch, stop);
        await new DatabaseBackups(context, database, held.KeepAsync).ScheduleAsync(stop);
        return database;
    }

    private async Task SetUrlsAsync(AppDatabase database, JsonObject config, CancellationToken stop)
    {
        var secret = await Store.Client.GetAsync(Store.KeyOf(Secret.Resource, database.Name), stop);
        config[database.Variable] = DatabaseCredentials.UrlOf(database, secret);
        foreach (var extra in database.Extra)
        {
            var variable = AppDatabase.VariableOf(extra);
            var url = DatabaseCredentials.UrlOf(database, secret, extra);
            if (DatabaseCredentials.AreSame(config.TextOrNull(variable) ?? url, url)) config[variable] = url;
            else context.Error.WriteLine($"warning: {variable} keeps its value; unset it to use app_{extra}");
        }
    }

    private async Task GrowAsync(AppDatabase database, ResourceObject claim, string pod, CancellationToken stop)
    {
        var isBound = claim.As<PersistentVolumeClaim>().Status.Phase == ClaimPhase.Bound;
        var hasGrown = isBound && await ResizeAsync(database, claim, stop);
        if (hasGrown && await Store.Client.FindAsync<Pod>(Store.Namespace, pod, stop) is { IsReady: false } failing)
        {
            // Its next attempt could be minutes away.
            await Store.Client.DeleteIfExistsAsync(failing, stop);
        }
    }

    private async Task<bool> AcceptsWritesAsync(AppDatabase database, CancellationToken stop)
    {
        var pods = await DatabaseFollower.PodsOfAsync(Store, database.Engine, stop);
        if (!database.Settings.IsReplicated) return pods.Exists(pod => pod.IsReady);
        return DatabaseMembers.PrimaryOf(pods) is not null && pods.Count(pod => pod.IsReady) > 1;
    }

    // A claim gets its version label once the database has started, so a first attempt that failed pins nothing.
    private static async Task RequireSameVersionAsync(AppStore store, AppDatabase database, CancellationToken stop)
    {
        var engine = database.Engine.Name;
        foreach (var claim in await store.ListAsync(PersistentVolumeClaim.Resource, stop))
        {
            var labels = claim.ToDocument().Object("metadata", "labels");
            var version = labels.Text(AppLabels.DatabaseVersion);
            if (labels.Text(AppLabels.Database) != engine || version == "" || claim.Name == database.Claim) continue;
            throw new UserException($"databases.{engine}.version is {database.Version}, but the data is of version "
                + $"{version}. Set it to {version}, or upgrade: run `controlplane app db export` and `destroy`, "
                + "deploy, and run `import`");
        }
    }

    private static async Task CreateMissingAsync(
        AppStore store, AppDatabase database, CancellationToken stop, bool isDryRun)
    {
        // The policy exists before the pod does.
        await CreateAsync(Secret.Resource, DatabaseCredentials.NewSecret(database));
        await CreateAsync(PersistentVolumeClaim.Resource, database.NewClaim());
        await CreateAsync(NetworkPolicyView.Resource, database.NewPolicy());
        await CreateAsync(Service.Resource, database.NewService());

        async Task CreateAsync(ResourceDescriptor resource, JsonObject document)
        {
            var key = store.KeyOf(resource, document.Text("metadata", "name"));
            var found = await store.FindOwnAsync(key, stop);
            if (found is null) await store.CreateAsync(resource, document, stop, isDryRun);
            else if (found.ToDocument().At("metadata", "deletionTimestamp") is not null)
            {
                throw new UserException($"{resource.Plural}/{key.Name} is being deleted; try again once it is gone");
            }
        }
    }

    /// <returns>Whether the claim has grown.</returns>
    private async Task<bool> ResizeAsync(AppDatabase database, ResourceObject claim, CancellationToken stop)
    {
        if (!database.Settings.HasSize) return false;
        var wanted = database.Settings.Size;
        var size = claim.ToDocument().Text("spec", "resources", "requests", "storage");
        if (Quantity.Parse(wanted) < Quantity.Parse(size))
        {
            context.Error.WriteLine($"warning: databases.{database.Engine.Name}.size is {wanted}, but its "
                + $"claim has {size} and cannot shrink");
        }

        if (Quantity.Parse(wanted) <= Quantity.Parse(size)) return false;
        var spec = new JsonObject { ["resources"] = database.NewClaim().At("spec", "resources")!.DeepClone() };
        await Store.Client.MergePatchAsync(claim.Key, new() { ["spec"] = spec }, stop);
        context.Out.WriteLine($"{database.Engine.Name}: growing from {size} to {wanted}");
        return true;
    }
}
