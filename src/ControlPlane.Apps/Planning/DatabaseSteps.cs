using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Objects;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>Has the controller of databases start those that a deploy declares. It never deletes one.</summary>
internal static class DatabaseSteps
{
    // The deploy may be what a stuck restart or restore needs.
    private static readonly TimeSpan StuckAfter = TimeSpan.FromMinutes(1);

    public static OperationStep? Provide(AppWorld world)
    {
        var version = ReleaseChoice.Of(world).Version;
        return AppDatabase.AllOf(version).Where(database => !world.Operation.Ready.Contains(database.Engine.Name))
            .FirstStep(one => one.IsExternal ? AwaitServer(world, one) : Apply(world, version, one));
    }

    public static bool HasOldPassword(AppWorld world) => AppDatabase.AllOf(world.Current?.Version).Exists(database =>
        DatabaseUrls.HasOldPassword(world.Baseline.Config, database, SecretOf(world, database)));

    /// <summary>A deploy sets all URLs. Any other release only replaces a password that was rotated.</summary>
    /// <param name="config">Modified.</param>
    /// <returns>The step that reports what was left alone.</returns>
    public static OperationStep SetUrls(AppWorld world, AppVersion version, JsonObject config)
    {
        var databases = AppDatabase.AllOf(version);
        var warnings = AppDatabase.AllOf(world.Current?.Version).Where(removed => !removed.IsExternal)
            .ExceptBy(databases.Select(one => one.Name), one => one.Name)
            .Select(removed => $"{removed.Engine.Name} is no longer in {Appfile.FileName}. Its data and "
                + $"{removed.Variable} stay; `controlplane app db destroy {removed.Engine.Name}` deletes it").ToList();
        foreach (var declared in databases)
        {
            var secret = SecretOf(world, declared);
            if (!world.IsDeploy && !DatabaseUrls.HasOldPassword(config, declared, secret)) continue;
            if (secret is null) throw new UserException($"secret/{declared.Name} is missing; deploy again");
            var database = RunningOf(world, declared);
            var password = DatabaseCredentials.PasswordOf(secret);
            config[declared.Variable] = DatabaseCredentials.Encode(database.UrlOf(password));
            foreach (var extra in database.Extra)
            {
                var variable = AppDatabase.VariableOf(extra);
                var url = DatabaseCredentials.Encode(database.UrlOf(password, extra));
                var present = config.TextOrNull(variable) ?? url;
                if (DatabaseUrls.IsOwn(present, database, secret, extra)) config[variable] = url;
                else warnings.Add($"{variable} keeps its value; unset it to use app_{extra}");
            }
        }

        return All(warnings.Select(Warn));
    }

    public static JsonObject? SecretOf(AppWorld world, AppDatabase database) =>
        world.Snapshot.Find(Secret.Resource, database.Name) is { } secret && database.Objects.Owns(secret)
            ? secret : null;

    private static DatabaseObjects RunningOf(AppWorld world, AppDatabase declared)
    {
        var spec = world.Snapshot.Find<DatabaseServer>(declared.Name)?.Spec;
        var objects = declared.On(world.FindOwn(PersistentVolumeClaim.Resource, declared.Claim));
        if (!declared.IsExternal) return objects with { Spec = spec ?? objects.Spec };
        return objects with { Spec = objects.Spec with { Scheme = objects.Spec.Scheme ?? spec?.Scheme } };
    }

    // Only for its first start: an outage must not keep a fix from being released.
    private static OperationStep AwaitServer(AppWorld world, AppDatabase database)
    {
        var status = world.Snapshot.Find<DatabaseServer>(database.Name)?.Status;
        var engine = database.Engine.Name;
        var label = $"databaseserver/{database.Name}";
        return status?.Version is not null ? MarkReady(engine)
            : world.Await(engine, label, $"{label} has not started: {status?.Message}");
    }

    private static OperationStep Apply(AppWorld world, AppVersion version, AppDatabase declared)
    {
        var plan = DatabasePlan.Of(world, declared);
        var engine = declared.Engine.Name;
        var status = plan.Server?.Status ?? new();
        var token = world.Operation.Id;
        if (status.LastOperation is { } last && last.Request.Token == token) return Conclude(world, plan, last);
        if (status.Operation is { } own && own.Request.Token == token)
        {
            return CopyNotes(world, engine, own) ?? AwaitDatabase(own.WaitingFor ?? "its controller");
        }

        if (status.AppliedToken == token)
        {
            return GiveUp(AppCause.Replaced, $"another change has replaced this one of {engine}; check it, and retry");
        }

        if (plan.Server?.Spec.Request?.Token == token) return AwaitDatabase("its controller");
        if (plan.KeepsSpec && AwaitsRotation(world, plan.Server!)) return MarkReady(engine);
        if (SkipReasonOf(world, version, plan) is { } reason) return All(Warn(reason), MarkReady(engine));
        return IsBusy(world, plan.Server) ? AwaitDatabase("an earlier operation")
            : Put(DatabaseServer.Resource, plan.ToDocument(world));

        OperationStep AwaitDatabase(string subject) => world.Await(engine, subject, $"it waits for {subject}");
    }

    // A request would replace the result from which the app's next operation follows, if this one fails.
    private static bool AwaitsRotation(AppWorld world, DatabaseServer server) =>
        Rotations.RequestFor(world.Name, server, world.Now) is { } rotation
        && !world.App.Status.History.Any(past => past.Request.Id == rotation.Id && past.Failure is null);

    private static bool IsBusy(AppWorld world, DatabaseServer? server)
    {
        if (server is null) return false;
        var running = server.Status.Operation;
        var isFollowed = running?.Request is { Token: not null, Action: not DatabaseAction.Apply }
            && !(world.Now - running.WaitingSince > StuckAfter);
        return server.Metadata.IsBeingDeleted || isFollowed;
    }

    private static string? SkipReasonOf(AppWorld world, AppVersion version, DatabasePlan plan)
    {
        var database = plan.Database;
        var engine = database.Engine.Name;

        // Another attempt would fail too, and someone else's edit must not keep the app from being released.
        if (plan.FailureOfOthersEdit is { } failure)
        {
            return $"{engine} has settings that {Appfile.FileName} lacks, and that have failed: "
                + $"{failure.Split('\n')[0]}; correct them: kubectl edit databaseserver {database.Name} "
                + $"-n {database.Namespace}";
        }

        // New code may be the response to the outage.
        var conditions = plan.Server?.Status.Conditions ?? [];
        var isDown = conditions.IsTrue(DatabaseCondition.Applied) && !conditions.IsTrue(DatabaseCondition.Serving);
        var isWhole = world.FindOwn(StatefulSet.Resource, database.Name) is { } set
            && DatabaseTemplate.ReplicaProblemOf(set) is null;
        return isDown && isWhole && plan.KeepsSpec && version.Image != world.Current?.Version.Image
            ? $"{engine} is down, and the release does not wait for it; see `controlplane app status`" : null;
    }

    private static OperationStep? CopyNotes(AppWorld world, string engine, DatabaseOperation operation)
    {
        var notes = operation.Notes.Select(note => $"{engine}: {note}").Except(world.Operation.Notes).ToList();
        return notes.Count == 0 ? null : All(notes.Select(Note));
    }

    private static OperationStep Conclude(AppWorld world, DatabasePlan plan, DatabaseOperation result)
    {
        var engine = plan.Database.Engine.Name;
        var notes = CopyNotes(world, engine, result);
        if (result.Failure is { } failure) return All(notes, GiveUp(AppCause.DatabaseFailed, failure));
        var ready = result.Notes.IsEmpty ? null : Note($"{engine}: ready");
        return All(notes, ready, All(WarningsOf(world, plan, result).Select(Warn)), MarkReady(engine));
    }

    private static IEnumerable<string> WarningsOf(AppWorld world, DatabasePlan plan, DatabaseOperation result)
    {
        var database = plan.Database;
        var engine = database.Engine.Name;
        if (database is { PredatesRoles: true, Spec.Superuser: false })
        {
            yield return "databases.postgres.superuser has no effect on a database of release 0.4; run "
                + "`controlplane app db export` and `destroy`, deploy, and run `import`";
        }

        var sizeProblem = plan.Claim is null ? null : database.SizeProblemOf(plan.Claim);
        if (sizeProblem is not null) yield return $"databases.{engine}.{sizeProblem}";
        if (result.AwaitsCopies == false) yield return database.Members.CopyWarning;
        if (world.FindOwn(StatefulSet.Resource, database.Name) is { } set && DatabaseTemplate.IsOutdated(set))
        {
            yield return $"{engine} has the scripts of an earlier release; at a quiet time, "
                + $"run `controlplane app db restart {engine}`";
        }

        foreach (var member in DatabaseMembers.All.Where(_ => database.IsReplicated))
        {
            if (world.Snapshot.Find<Pod>(database.Members.PodOf(member)) is { IsReady: true }) continue;
            yield return $"member {member} of postgres is not ready; see `controlplane app status`";
        }
    }
}
