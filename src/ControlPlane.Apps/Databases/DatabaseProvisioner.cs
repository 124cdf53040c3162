using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Starts the databases that a release declares, under the app's lock. It never deletes data.</summary>
/// <param name="keepLock">Called during waits.</param>
internal sealed class DatabaseProvisioner(ReleaseContext context, Func<CancellationToken, Task> keepLock)
{
    private AppStore Store => context.Store;

    public static DatabaseProvisioner Of(ReleaseContext context, ReleaseLock held, ReleaseRequest request) =>
        new(context, new ProcessFollower(context, request.Version, held).KeepLockAsync);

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
                && (secret is null || value != EncodedUrlOf(database, secret)))
            {
                throw new UserException($"the app's config has another {database.Variable}, which "
                    + $"databases.{database.Engine.Name} would replace. Remove that entry from {Appfile.FileName} "
                    + "to use your own database, or give it another `variable`, and deploy");
            }

            await CreateMissingAsync(store, database, stop, isDryRun: true);
            await store.WriteAsync(
                store.KeyOf(StatefulSet.Resource, database.Name), database.StatefulSetOf, stop, isDryRun: true);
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

        foreach (var database in databases)
        {
            await CreateMissingAsync(Store, database, stop, isDryRun: false);
            await RollOutAsync(database, stop);
            await UpdateClaimAsync(database, stop);
            await new DatabaseBackups(context, database, keepLock).ScheduleAsync(stop);
            var secret = await Store.Client.GetAsync(Store.KeyOf(Secret.Resource, database.Name), stop);
            config[database.Variable] = EncodedUrlOf(database, secret);
        }

        return request with { Config = config };
    }

    private static string EncodedUrlOf(AppDatabase database, ResourceObject secret)
    {
        var password = Convert.FromBase64String(secret.ToDocument().Text("data", AppDatabase.PasswordKey));
        return Convert.ToBase64String(Encoding.UTF8.GetBytes(database.UrlOf(Encoding.UTF8.GetString(password))));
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
        await CreateAsync(Secret.Resource, database.NewSecret(RandomNumberGenerator.GetHexString(40, lowercase: true)));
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

    private async Task RollOutAsync(AppDatabase database, CancellationToken stop)
    {
        var key = Store.KeyOf(StatefulSet.Resource, database.Name);
        var before = await Store.FindOwnAsync(key, stop);
        var oldTemplate = before?.ToDocument().Object("spec", "template");
        var written = await Store.WriteAsync(key, database.StatefulSetOf, stop);
        var hasChanged = !JsonNode.DeepEquals(oldTemplate, written.ToDocument().Object("spec", "template"));
        if (hasChanged)
        {
            var verb = before is null ? "creating" : "restarting";
            context.Out.WriteLine($"{database.Engine.Name}: {verb} statefulset/{database.Name}");
        }

        try
        {
            await new DatabaseFollower(context, database.Engine, keepLock).WaitAsync(stop);
        }
        catch (UserException) when (hasChanged && oldTemplate is not null)
        {
            // The running release needs its database, also if the new image or memory limit does not work.
            await Store.WriteAsync(key, set =>
            {
                if (set is null) throw ApiErrors.NotFound(key.Resource, key.Name);
                set["spec"]!["template"] = oldTemplate.DeepClone();
                return set;
            }, stop);
            context.Error.WriteLine($"{database.Engine.Name}: returned to its previous settings");
            throw;
        }

        if (hasChanged) context.Out.WriteLine($"{database.Engine.Name}: ready");
    }

    private async Task UpdateClaimAsync(AppDatabase database, CancellationToken stop)
    {
        var key = Store.KeyOf(PersistentVolumeClaim.Resource, database.Claim);
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("labels")[AppLabels.DatabaseVersion] = $"{database.Version}";
        var claim = await Store.Client.MergePatchAsync(key, patch, stop);
        if (!database.Settings.HasSize) return;

        var wanted = database.Settings.Size;
        var size = claim.ToDocument().Text("spec", "resources", "requests", "storage");
        if (Quantity.Parse(wanted) < Quantity.Parse(size))
        {
            context.Error.WriteLine($"warning: databases.{database.Engine.Name}.size is {wanted}, but its "
                + $"claim has {size} and cannot shrink");
        }
        else if (Quantity.Parse(wanted) > Quantity.Parse(size))
        {
            var spec = new JsonObject { ["resources"] = database.NewClaim().At("spec", "resources")!.DeepClone() };
            await Store.Client.MergePatchAsync(key, new() { ["spec"] = spec }, stop);
        }
    }
}
