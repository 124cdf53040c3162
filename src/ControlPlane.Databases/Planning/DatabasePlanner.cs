using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>
/// Decides the next step of an operation (ADR 244). Pure. Every operation ends by converging, which is safe from the
/// state after any write, also if the operation that made that write is forgotten.
/// </summary>
internal static class DatabasePlanner
{
    private const string First = DatabaseMembers.First;

    public static DatabaseOperation Begin(DatabaseRequest request, string id)
    {
        var onlyConverges = request.Action is DatabaseAction.Apply or DatabaseAction.Restart or DatabaseAction.Repair;
        var stage = onlyConverges ? DatabaseStage.Converging : DatabaseStage.Starting;
        return new() { Id = id, Request = request, Stage = stage };
    }

    public static OperationStep Next(DatabaseWorld world)
    {
        if (ClaimSteps.RequireData(world) is { } missing) return missing;
        if (ReloadSteps.Finish(world) is { } reload) return reload;
        if (world.Operation.Stage == DatabaseStage.Shrinking) return MemberSteps.Shrink(world);
        if (!world.Operation.IsExclusive) return Converge(world);
        return world.Action switch
        {
            DatabaseAction.Restore => RecoverySteps.Restore(world),
            DatabaseAction.Discard => RecoverySteps.Discard(world),
            DatabaseAction.Rebuild => RebuildSteps.Rebuild(world),
            DatabaseAction.Rotate => Rotate(world),
            DatabaseAction.Upgrade => VersionSteps.Upgrade(world),
            DatabaseAction.UndoUpgrade => VersionSteps.Undo(world),
            _ => new Fail($"the action {world.Action} is of a later release; upgrade all servers"),
        };
    }

    // The size precedes any wait, because a full database cannot start. The policy exists before the pod does.
    private static OperationStep Converge(DatabaseWorld world) =>
        CheckSteps.DeleteAbandoned(world)
        ?? ClaimSteps.RequireVersion(world)
        ?? CreateSecret(world)
        ?? RecoverySteps.Fill(world)
        ?? RecoverySteps.Settle(world)
        ?? ClaimSteps.CreateFirst(world)
        ?? CreateNetwork(world)
        ?? VersionSteps.Settle(world)
        ?? ClaimSteps.Grow(world)
        ?? ClaimSteps.Label(world)
        ?? RolloutSteps.Follow(world)
        ?? MemberSteps.Arrange(world)
        ?? WithPasswords(world,
            RestartReadersEarly(world) ?? MemberSteps.AwaitCopies(world) ?? RolloutSteps.Roll(world))
        ?? AwaitService(world)
        ?? ReaderSteps.Restart(world)
        ?? MemberSteps.DeleteLeftovers(world)
        ?? ClaimSteps.ScheduleBackups(world)
        ?? RecoverySteps.Verify(world, Configure(world));

    // Converging creates another, and restarts the pods with it.
    private static OperationStep Rotate(DatabaseWorld world)
    {
        var uid = world.Credentials.TextOrNull("metadata", "uid");
        if (uid is null) return world.Enter(DatabaseStage.Converging);
        if (world.Operation.Stage == DatabaseStage.Starting)
        {
            if (world.Primary is null) return new Fail($"nothing was changed: {world.Engine} is down; repair it first");
            var members = world.IsFirstAMember ? DatabaseMembers.All : [];
            return members.FirstStep(world.RequireReady)
                ?? IfSecretFits(world, world.Enter(DatabaseStage.Replacing, uid));
        }

        if (uid != world.Operation.Subject) return world.Enter(DatabaseStage.Converging);
        return Delete(Secret.Resource, world.Credentials) ?? new Wait("the deletion of the Secret");
    }

    // The Secret is immutable, so it is deleted first, which frees one unit of a quota.
    private static Attempt IfSecretFits(DatabaseWorld world, OperationStep then)
    {
        var another = world.Declared.NewObject(Secret.Resource, $"{world.Declared.Name}.{world.Operation.Id}");
        return new Attempt(All(new Write(Verb.DryRun, Secret.Resource, another), then), status =>
            ExceededQuota.Parse(status) is { } quota && quota.Excess.Values.Any(excess => excess.Value > 1)
                ? new Fail($"nothing was changed; first make room for a Secret: {quota.Message}") : then);
    }

    private static OperationStep? CreateSecret(DatabaseWorld world)
    {
        if (world.Credentials is not null) return null;
        var database = world.Database;
        var certificate = database.Engine == DatabaseEngine.Postgres ? world.NewCertificate(database.Host) : null;
        var secret = database.NewSecret(world.NewToken(40), certificate);
        if (!world.Claims.Any()) return Create(Secret.Resource, secret);
        secret["data"]![MemberObjects.ApiKey] = DatabaseCredentials.Encode(world.NewToken(32));
        secret["data"]![MemberObjects.ReplicationKey] = DatabaseCredentials.Encode(world.NewToken(32));
        return Create(Secret.Resource, secret) with { Note = "replacing its passwords" };
    }

    private static OperationStep? CreateNetwork(DatabaseWorld world)
    {
        var database = world.Database;
        if (world.Snapshot.Find(NetworkPolicyView.Resource, database.Name) is null)
        {
            return Create(NetworkPolicyView.Resource, world.Own(database.NewPolicy()));
        }

        if (world.Snapshot.Find(Service.Resource, database.Name) is not null) return null;
        var service = world.Own(database.NewService());
        MemberSteps.SetSelector(service, hasStandbys: world.SharedHistory is not null);
        return Create(Service.Resource, service);
    }

    // A single instance sets its passwords when it starts. A member that restarts needs them on the primary.
    private static OperationStep? WithPasswords(DatabaseWorld world, OperationStep? step)
    {
        if (step is null || !world.IsFirstAMember || !DatabaseCredentials.IsRotated(world.Credentials)) return step;
        if (world.Primary is not { } primary) return step;
        var command = DatabaseEngine.CommandOf(DatabaseMemberScripts.Passwords,
            DatabaseCredentials.VerifierOf(world.Credentials!, DatabaseObjects.PasswordKey),
            DatabaseCredentials.VerifierOf(world.Credentials!, MemberObjects.ReplicationKey));
        return new Exec(world.PodOf(primary)!, command, step, new Wait("the primary to store the passwords"));
    }

    // The primary has the new password long before all members have restarted.
    private static OperationStep? RestartReadersEarly(DatabaseWorld world) =>
        world is { IsFirstAMember: true, Primary: not null } ? ReaderSteps.Restart(world) : null;

    private static OperationStep? AwaitService(DatabaseWorld world)
    {
        if (world.IsRepair) return null;
        if (!world.IsFirstAMember) return RolloutSteps.RequireOneReplica(world, First) ?? world.AwaitStart(First);
        var restarted = world.Action == DatabaseAction.Rotate ? DatabaseMembers.All : [];
        return restarted.FirstStep(world.AwaitStart) ?? world.AwaitPrimary();
    }

    // What a single instance does when it starts.
    private static OperationStep Configure(DatabaseWorld world)
    {
        OperationStep step = new Done();
        if (!world.AppliesSettings || !world.IsFirstAMember) return step;
        var primary = world.Primary!;

        // Patroni reports a pending restart only after a moment.
        var mayBePending = world.Operation.HasRestarted is not null || PatroniSteps.IsRestartPending(world);
        if (mayBePending && PostgresParameters.WereCopiedTo(PatroniSteps.SettingsOf(world)))
        {
            // A standby keeps at least the primary's limits, so lower ones need a restart in the other order.
            var restart = DatabaseEngine.CommandOf(DatabaseMemberScripts.RestartPending);
            foreach (var member in DatabaseMembers.All.Where(world.IsUp).OrderBy(member => member == primary))
            {
                var failure = new Fail($"member {member} has not applied the parameters; see its log");
                step = new Exec(world.PodOf(member)!, restart, step, failure);
            }
        }

        var extra = string.Join(' ', world.Database.Extra.Select(name => $"app_{name}"));
        var extensions = string.Join(' ', world.Database.Spec.Extensions);
        if (extra + extensions == "") return step;
        const string Failure = "postgres failed: cannot create its `extensions` or `extra`; correct them";
        var command = DatabaseEngine.CommandOf(DatabaseMemberScripts.Configure, extra, extensions);
        var configure = new Exec(world.PodOf(primary)!, command, step, new Fail(Failure));
        return world.IfHasAllRows(primary, configure, "postgres failed: its primary does not respond; try again");
    }
}
