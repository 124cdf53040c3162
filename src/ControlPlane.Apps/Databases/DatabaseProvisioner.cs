using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;

namespace ControlPlane.Apps.Databases;

/// <summary>Starts the databases that a release declares, under the app's lock. It never deletes data.</summary>
internal sealed class DatabaseProvisioner(ReleaseContext context, ReleaseLock held)
{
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

            var server = await DatabaseDriver.FindAsync(store, database.Name, stop);
            RequireServer(database, server);
            if (!database.IsExternal) await RequireSameVersionAsync(store, database.Objects, stop);
            config ??= await store.ConfigAsync(null, stop);
            var secret = await FindSecretAsync(store, database.Objects, stop);
            if (config.TextOrNull(database.Variable) is { } value && !IsOwnUrl(value, database.Objects, secret))
            {
                throw new UserException($"the app's config has another {database.Variable}, which "
                    + $"databases.{database.Engine.Name} would replace. Remove that entry from {Appfile.FileName} "
                    + "to use your own database, or give it another `variable`, and deploy");
            }

            if (database.IsExternal) continue;
            var current = (await store.ReleasesAsync(stop)).LastOrDefault()?.Version;
            var plan = await PlanAsync(store, database, current, changesCode: app.Image != current?.Image, stop);
            if (plan.FailureOfOthersEdit is null) await DryRunAsync(store, plan, stop);
        }
    }

    /// <summary>Returns the request with the URLs in its config, once the databases are ready.</summary>
    /// <param name="current">The version that the release replaces, or null.</param>
    public async Task<ReleaseRequest> ProvideAsync(ReleaseRequest request, AppVersion? current, CancellationToken stop)
    {
        request = request with { Version = await WithDataVersionAsync(request.Version, current, stop) };
        var databases = AppDatabase.AllOf(request.Version);
        foreach (var removed in AppDatabase.AllOf(current).ExceptBy(databases.Select(one => one.Name), one => one.Name))
        {
            if (removed.IsExternal) continue;
            context.Error.WriteLine($"warning: {removed.Engine.Name} is no longer in {Appfile.FileName}. Its data "
                + $"and {removed.Variable} stay; `controlplane app db destroy {removed.Engine.Name}` deletes it");
        }

        // A rollback changes no database, and must also work while one is down.
        if (databases.Count == 0) return request;
        if (!request.Migrates) return request with { Config = await WithNewPasswordsAsync(request, stop) };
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
        var changesCode = request.Version.Image != current?.Image;
        var changesOnlyConfig = !changesCode && !JsonNode.DeepEquals(stored, config);
        foreach (var database in databases)
        {
            if (database.IsExternal)
            {
                await SetUrlsAsync(database.Variable, await AwaitServerAsync(database, stop), config, stop);
                continue;
            }

            var plan = await PlanAsync(Store, database, current, changesCode, stop);
            var running = AppDatabase.Find(current, database.Engine);
            var isUnchanged = JsonNode.DeepEquals(running?.Settings.Document, database.Settings.Document);
            var mayStayDown = isUnchanged
                && (changesOnlyConfig || (changesCode && await IsAppliedAsync(plan, stop)));
            if (!mayStayDown || await AcceptsWritesAsync(plan.Database, stop))
            {
                await StartAsync(plan, stop);
                await SetUrlsAsync(database.Variable, plan.Database, config, stop);
                continue;
            }

            // New code must not run without its migrations.
            if (changesOnlyConfig) request = request with { Migrates = false };
            var result = changesOnlyConfig ? "so no release process runs" : "and the release does not wait for it";
            context.Error.WriteLine(
                $"warning: {database.Engine.Name} is down, {result}; see `controlplane app status`");
        }

        return request with { Config = config };
    }

    /// <summary>Whether the config has the password from before a rotation.</summary>
    public static async Task<bool> HasOldPasswordAsync(
        AppStore store, AppDatabase database, JsonObject config, CancellationToken stop)
    {
        var secret = await FindSecretAsync(store, database.Objects, stop);
        if (!DatabaseCredentials.IsRotated(secret)) return false;
        var url = DatabaseCredentials.Decode(config.Text(database.Variable));
        return !url.Contains(DatabaseCredentials.PasswordOf(secret!));
    }

    // An upgrade that was requested, or whose command was killed, has not told the current release.
    private async Task<AppVersion> WithDataVersionAsync(AppVersion version, AppVersion? current, CancellationToken stop)
    {
        var running = AppDatabase.Find(current, DatabaseEngine.Postgres);
        var wanted = AppDatabase.Find(version, DatabaseEngine.Postgres);
        if (wanted is not { IsExternal: false } || wanted.Version != running?.Version) return version;
        var status = (await DatabaseDriver.FindAsync(Store, wanted.Name, stop))?.Status;
        if (status?.AppliedSpec is not { } applied) return version;
        if (applied.Version != status.Version || applied.Version == wanted.Version) return version;
        var databases = version.Settings.Databases.Select(
            one => one.Engine == wanted.Engine ? one.WithVersion(applied.Version, applied.Image) : one);
        return version with { Settings = version.Settings.WithDatabases(databases) };
    }

    private async Task<JsonObject> WithNewPasswordsAsync(ReleaseRequest request, CancellationToken stop)
    {
        var config = request.Config.Copy();
        foreach (var database in AppDatabase.AllOf(request.Version))
        {
            if (!await HasOldPasswordAsync(Store, database, config, stop)) continue;
            var objects = database.IsExternal
                ? WithSchemeOf(await DatabaseDriver.FindAsync(Store, database.Name, stop), database.Objects)
                : (await PlanAsync(Store, database, request.Version, changesCode: false, stop)).Database;
            await SetUrlsAsync(database.Variable, objects, config, stop);
        }

        return config;
    }

    private static async Task<DatabasePlan> PlanAsync(
        AppStore store, AppDatabase declared, AppVersion? current, bool changesCode, CancellationToken stop)
    {
        var claimKey = store.KeyOf(PersistentVolumeClaim.Resource, declared.Claim);
        var claim = (await store.FindOwnAsync(claimKey, stop))?.ToDocument();
        var server = await DatabaseDriver.FindAsync(store, declared.Name, stop);
        var released = AppDatabase.Find(current, declared.Engine) is { IsExternal: false } own ? own.On(claim) : null;
        var wanted = declared.On(claim);
        var edit = new DatabaseEdit(released?.Spec, wanted.Spec) { ChangesCode = changesCode };
        return new(wanted with { Spec = edit.ApplyTo(server).Spec }, edit, server, claim);
    }

    private static DatabaseObjects WithSchemeOf(DatabaseServer? server, DatabaseObjects objects) =>
        objects with { Spec = objects.Spec with { Scheme = objects.Spec.Scheme ?? server?.Spec.Scheme } };

    private async Task StartAsync(DatabasePlan plan, CancellationToken stop)
    {
        var (database, edit, server, claim) = plan;
        var engine = database.Engine.Name;

        // Another attempt would fail too, and someone else's edit must not keep the app from being released.
        if (plan.FailureOfOthersEdit is { } failure)
        {
            context.Error.WriteLine($"warning: {engine} has settings that {Appfile.FileName} lacks, and that have "
                + $"failed: {failure.Split('\n')[0]}; correct them: kubectl edit databaseserver {database.Name} "
                + $"-n {database.Namespace}");
            return;
        }

        if (database is { PredatesRoles: true, Spec.Superuser: false })
        {
            context.Error.WriteLine("warning: databases.postgres.superuser has no effect on a database of release "
                + "0.4; run `controlplane app db export` and `destroy`, deploy, and run `import`");
        }

        if (claim is not null && database.SizeProblemOf(claim) is { } problem)
        {
            context.Error.WriteLine($"warning: databases.{engine}.{problem}");
        }

        // Whoever has added the replicas to the object has also chosen their image.
        var hasMemberImage = edit.Wanted.Replicas != database.Spec.Replicas
            && server?.Spec.Image == database.Spec.Image && server?.Spec.Replicas == database.Spec.Replicas;
        if (database.IsReplicated && !hasMemberImage)
        {
            var preflight = new MemberPreflight(context, database, stop).RunAsync();
            await held.KeepDuringAsync(preflight, stop);
            database = database with { Spec = database.Spec with { PatroniImage = await preflight } };
        }

        await new DatabaseDriver(context, held, stop).ApplyAsync(database, edit);
        await WarnAsync(database, stop);
        await new DatabaseBackups(context, database, held.KeepAsync).ScheduleAsync(stop);
    }

    private async Task WarnAsync(DatabaseObjects database, CancellationToken stop)
    {
        var engine = database.Engine.Name;
        var set = await Store.Client.GetAsync(Store.KeyOf(StatefulSet.Resource, database.Name), stop);
        if (DatabaseTemplate.IsOutdated(set.ToDocument()))
        {
            context.Error.WriteLine($"warning: {engine} has the scripts of an earlier release; at a quiet time, "
                + $"run `controlplane app db restart {engine}`");
        }

        if (!database.IsReplicated) return;
        var ready = (await DatabaseFollower.PodsOfAsync(Store, database.Engine, stop)).Where(pod => pod.IsReady);
        foreach (var member in DatabaseMembers.All.Except(ready.Select(pod => DatabaseMembers.MemberOf(pod.Metadata))))
        {
            context.Error.WriteLine(
                $"warning: member {member} of postgres is not ready; see `controlplane app status`");
        }
    }

    /// <summary>Waits only for its first start: an outage must not keep a fix from being released.</summary>
    private async Task<DatabaseObjects> AwaitServerAsync(AppDatabase database, CancellationToken stop)
    {
        var waiting = Poll.UntilAsync(
            () => Store.Client.GetAsync<DatabaseServer>(Store.Namespace, database.Name, stop),
            one => one.Status.Version is not null,
            ProcessFollower.PollInterval * 2, context.Timeout, TimeProvider.System, stop);
        await held.KeepDuringAsync(waiting, stop);
        var server = await waiting;
        if (server.Status.Version is null)
        {
            throw new UserException($"databaseserver/{database.Name} has not started: {server.Status.Message}");
        }

        return WithSchemeOf(server, database.Objects);
    }

    private async Task SetUrlsAsync(string main, DatabaseObjects database, JsonObject config, CancellationToken stop)
    {
        var secret = await FindSecretAsync(Store, database, stop)
            ?? throw ApiErrors.NotFound(Secret.Resource, database.Name);
        var password = DatabaseCredentials.PasswordOf(secret);
        config[main] = DatabaseCredentials.Encode(database.UrlOf(password));
        foreach (var extra in database.Extra)
        {
            var variable = AppDatabase.VariableOf(extra);
            var url = DatabaseCredentials.Encode(database.UrlOf(password, extra));
            if (IsOwnUrl(config.TextOrNull(variable) ?? url, database, secret, extra)) config[variable] = url;
            else context.Error.WriteLine($"warning: {variable} keeps its value; unset it to use app_{extra}");
        }
    }

    private static async Task<JsonObject?> FindSecretAsync(
        AppStore store, DatabaseObjects database, CancellationToken stop)
    {
        var owner = store with { Name = database.App };
        return (await owner.FindOwnAsync(store.KeyOf(Secret.Resource, database.Name), stop))?.ToDocument();
    }

    /// <summary>It may have the other scheme of PostgreSQL, and the password from before a rotation.</summary>
    private static bool IsOwnUrl(string base64, DatabaseObjects database, JsonObject? secret, string? extra = null)
    {
        var url = DatabaseCredentials.Decode(base64);
        var password = secret is null || DatabaseCredentials.IsRotated(secret)
            ? url.Split('@')[0].Split(':')[^1] : DatabaseCredentials.PasswordOf(secret);
        return Normalize(url) == Normalize(database.UrlOf(password, extra));

        static string Normalize(string one) => one.Replace("postgres://", "postgresql://");
    }

    private static void RequireServer(AppDatabase database, DatabaseServer? server)
    {
        var field = $"databases.{database.Engine.Name}";
        var label = $"databaseserver/{database.Name}";
        if (!database.IsExternal)
        {
            if (!DatabaseDriver.IsStandalone(server)) return;
            throw new UserException($"a manifest has the settings of {label}; to use that database, set {field} to "
                + $"{{server: {database.Name}}}");
        }

        if (server is null)
        {
            throw new UserException($"{field}.server: {database.Namespace} has no {label} that you may read; apply it");
        }

        if (database.Objects.App != database.App && !server.Spec.Clients.Any(client => client.App == database.App))
        {
            throw new UserException(
                $"{label} does not admit this app; add {{app: {database.App}}} to its spec.clients");
        }

        if (database.Objects.Extra.Except(server.Spec.Extra).FirstOrDefault() is not { } missing) return;
        throw new UserException($"{label} lacks the database {missing}; add it to its spec.extra");
    }

    // False after a destroy, and after an interrupted change, which the deploy must finish.
    private async Task<bool> IsAppliedAsync(DatabasePlan plan, CancellationToken stop)
    {
        if (!DatabaseWorld.IsLabeledWithVersion(plan.Claim)) return false;
        var database = plan.Database;
        var isReplicated = database.IsReplicated;
        foreach (var name in isReplicated ? DatabaseMembers.All.Select(database.Members.SetOf) : [database.Name])
        {
            var set = (await Store.FindOwnAsync(Store.KeyOf(StatefulSet.Resource, name), stop))?.ToDocument();
            if (set is null || MemberTemplate.IsMember(set) != isReplicated) return false;
            if (DatabaseTemplate.ReplicaProblemOf(set) is not null) return false;
            var wanted = database.StatefulSetOf(set.DeepClone().AsObject());
            if (!JsonNode.DeepEquals(set["spec"], wanted["spec"])) return false;
        }

        return !isReplicated || !await DatabaseFollower.IsRestoringAsync(Store, database.Members, stop);
    }

    private async Task<bool> AcceptsWritesAsync(DatabaseObjects database, CancellationToken stop)
    {
        var pods = await DatabaseFollower.PodsOfAsync(Store, database.Engine, stop);

        // The spec may ask for replicas that the database does not have yet.
        var hasMembers = pods.Exists(pod => pod.Metadata.Labels?.ContainsKey(DatabaseMembers.MemberLabel) == true);
        return hasMembers ? DatabaseMembers.AcceptWrites(pods) : pods.Exists(pod => pod.IsReady);
    }

    // A claim gets its version label once the database has started, so a first attempt that failed pins nothing.
    private static async Task RequireSameVersionAsync(AppStore store, DatabaseObjects database, CancellationToken stop)
    {
        var claims = await store.ListAsync(PersistentVolumeClaim.Resource, stop);
        var current = claims.Where(claim => DatabaseWorld.IsLabeledWithVersion(claim.ToDocument()))
            .Max(claim => database.VersionOf(claim.Name)) ?? database.Version;
        if (current == database.Version) return;
        var isKept = claims.Any(claim => claim.Name == database.Claim
            && claim.ToDocument().Annotation(DatabaseAnnotations.Upgrade) == VersionSteps.Replaced);
        throw new UserException(database.MismatchWith(current, database.Spec.Image, isKept));
    }

    private static async Task DryRunAsync(AppStore store, DatabasePlan plan, CancellationToken stop)
    {
        var database = plan.Database;
        await CreateAsync(Secret.Resource, database.NewSecret("unused", tlsPem: null));
        await CreateAsync(PersistentVolumeClaim.Resource, database.NewClaim());
        await CreateAsync(NetworkPolicyView.Resource, database.NewPolicy());
        await CreateAsync(Service.Resource, database.NewService());
        var setKey = store.KeyOf(StatefulSet.Resource, database.Name);
        await store.WriteAsync(setKey, database.StatefulSetOf, stop, isDryRun: true);
        if (database.IsReplicated) await MemberPreflight.ValidateAsync(store, database, plan.Edit, stop);

        // The members must run to find the newest data, and only a deploy with replicas builds their image.
        var standby = store.KeyOf(PersistentVolumeClaim.Resource, database.Members.ClaimOf(DatabaseMembers.Added[0]));
        if (!database.IsReplicated && await store.FindOwnAsync(setKey, stop) is null
            && await store.FindOwnAsync(standby, stop) is not null)
        {
            throw new UserException($"statefulset/{database.Name} was deleted, and other members may have newer data; "
                + "first deploy with databases.postgres.replicas: 3");
        }

        async Task CreateAsync(ResourceDescriptor resource, JsonObject document)
        {
            var key = store.KeyOf(resource, document.Text("metadata", "name"));
            var found = await store.FindOwnAsync(key, stop);
            if (found is null) await store.CreateAsync(resource, document, stop, isDryRun: true);
            else if (found.ToDocument().IsTerminating())
            {
                throw new UserException($"{resource.Plural}/{key.Name} is being deleted; try again once it is gone");
            }
        }
    }

    /// <param name="Database">With the settings that it has after the release.</param>
    /// <param name="Server">Null if there is none, or the caller may not read it.</param>
    private sealed record DatabasePlan(
        DatabaseObjects Database, DatabaseEdit Edit, DatabaseServer? Server, JsonObject? Claim)
    {
        /// <summary>Null unless the release changes nothing, and settings that it lacks have failed.</summary>
        public string? FailureOfOthersEdit
        {
            get
            {
                var keepsSpec = Server is not null && Edit.IsEmpty && DatabaseEdit.AreEqual(Server.Spec, Database.Spec);
                var isEdited = !DatabaseEdit.AreEqual(Database.Spec, Edit.Wanted);
                return keepsSpec && isEdited ? Server!.Status.SettingsFailure : null;
            }
        }
    }
}
