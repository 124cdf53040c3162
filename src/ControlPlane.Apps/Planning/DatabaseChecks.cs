using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>The part of <see cref="ReleaseChecks"/> for databases. Only a deploy needs them to exist.</summary>
internal static class DatabaseChecks
{
    public static OperationStep Of(AppWorld world, ReleaseRequest choice) =>
        All(AppDatabase.AllOf(choice.Version).Select(database => Check(world, choice, database)));

    private static OperationStep? Check(AppWorld world, ReleaseRequest choice, AppDatabase database)
    {
        var isChanged = world.Request.Variables.Contains(database.Variable);
        if (isChanged && !choice.Config.ContainsKey(database.Variable))
        {
            throw new UserException($"{database.Variable} belongs to databases.{database.Engine.Name}; "
                + $"first remove that entry from {Appfile.FileName}, and deploy");
        }

        if (isChanged) RequireOwnUrl(world, database, choice.Config);
        if (!world.IsDeploy) return null;
        if (choice.Version.IsHeadless)
        {
            throw new UserException($"{database.Engine.Name} needs a Service, which a rootless node cannot "
                + $"serve; run the agent as root, or remove it from {Appfile.FileName}");
        }

        RequireServer(database, world.Snapshot.Find<DatabaseServer>(database.Name));
        if (!database.IsExternal) RequireSameVersion(world, database.Objects);
        RequireOwnUrl(world, database, choice.Config);
        if (database.IsExternal) return null;
        var plan = DatabasePlan.Of(world, database);
        return plan.FailureOfOthersEdit is null ? CheckObjects(world, plan) : null;
    }

    private static void RequireOwnUrl(AppWorld world, AppDatabase database, JsonObject config)
    {
        if (config.TextOrNull(database.Variable) is not { } value) return;
        if (DatabaseUrls.IsOwn(value, database.Objects, DatabaseSteps.SecretOf(world, database))) return;
        throw new UserException($"the app's config has another {database.Variable}, which "
            + $"databases.{database.Engine.Name} would replace. Remove that entry from {Appfile.FileName} "
            + "to use your own database, or give it another `variable`, and deploy");
    }

    private static void RequireServer(AppDatabase database, DatabaseServer? server)
    {
        var field = $"databases.{database.Engine.Name}";
        var label = $"databaseserver/{database.Name}";
        if (!database.IsExternal)
        {
            if (server is null || server.Metadata.Labels?.ContainsKey(AppLabels.App) == true) return;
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

    // A claim gets its version label once the database has started, so a first attempt that failed pins nothing.
    private static void RequireSameVersion(AppWorld world, DatabaseObjects database)
    {
        var current = world.Own(PersistentVolumeClaim.Resource).Where(DatabaseWorld.IsLabeledWithVersion)
            .Max(claim => database.VersionOf(claim.Text("metadata", "name"))) ?? database.Version;
        if (current == database.Version) return;
        var declared = world.FindOwn(PersistentVolumeClaim.Resource, database.Claim);
        var isKept = declared.Annotation(DatabaseAnnotations.Upgrade) == VersionSteps.Replaced;
        throw new UserException(database.MismatchWith(current, database.Spec.Image, isKept));
    }

    private static OperationStep CheckObjects(AppWorld world, DatabasePlan plan)
    {
        var database = plan.Database;

        // Admission gives a new claim the default of a role that is no superuser.
        var knowsRole = plan.Claim is not null || database.Spec.Superuser == true;
        if (knowsRole && database is { IsReplicated: true, ReplicaObstacle: { } obstacle })
        {
            throw new UserException($"databases.postgres.{obstacle}");
        }

        // The members must run to find the newest data.
        var set = world.FindOwn(StatefulSet.Resource, database.Name);
        var standby = world.FindOwn(PersistentVolumeClaim.Resource, database.Members.ClaimOf(DatabaseMembers.Added[0]));
        if (!database.IsReplicated && set is null && standby is not null)
        {
            throw new UserException($"statefulset/{database.Name} was deleted, and other members may have newer data; "
                + "first deploy with databases.postgres.replicas: 3");
        }

        return All(
            IfMissing(Secret.Resource, database.NewSecret("unused", tlsPem: null)),
            IfMissing(PersistentVolumeClaim.Resource, database.NewClaim()),
            IfMissing(NetworkPolicyView.Resource, database.NewPolicy()),
            IfMissing(Service.Resource, database.NewService()),
            DryRun(StatefulSet.Resource, database.StatefulSetOf(set?.Copy())),
            DryRun(DatabaseServer.Resource, plan.ToDocument(world)));

        OperationStep? IfMissing(ResourceDescriptor resource, JsonObject document)
        {
            var name = document.Text("metadata", "name");
            if (world.FindOwn(resource, name) is not { } found) return DryRun(resource, document);
            if (!found.IsTerminating()) return null;
            throw new UserException($"{resource.Plural}/{name} is being deleted; try again once it is gone");
        }
    }
}
