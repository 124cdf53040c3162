using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;
using static ControlPlane.Databases.Planning.CommonSteps;

namespace ControlPlane.Databases.Planning;

/// <summary>Fills the first member's claim through a VolumeRestore, and starts a history from it.</summary>
internal static class RecoverySteps
{
    private const string First = DatabaseMembers.First;

    private const string NotPrimary =
        "nothing was restored, because the primary has changed or is lost; try again in a minute";

    // In place of the volume before a restore that creates the claim.
    private const string NoVolume = "none";

    private static readonly TimeSpan Retention = PreviousClaim.RetentionDays * TimeSpan.FromDays(1);

    // Covers a failover between the restore and its check.
    private static readonly TimeSpan VerifyTimeout = TimeSpan.FromSeconds(15);

    public static OperationStep Restore(DatabaseWorld world) => world.Operation.Stage switch
    {
        DatabaseStage.Starting => FindObstacle(world) ?? Start(world),
        DatabaseStage.Preparing => Request(world),
        _ => Follow(world),
    };

    /// <summary>Gives a database that has never had data that of its source. It never lets one start empty.</summary>
    public static OperationStep? Fill(DatabaseWorld world)
    {
        var database = world.Database;
        if (database.Spec.Source is not { } source || world.DataVersion is not null) return null;
        if (world.ClaimOf(First) is not null)
        {
            return new Fail($"claim {database.Claim} precedes spec.source; delete the claim, or remove the source");
        }

        var pinned = world.Server?.Metadata.Annotations?.GetValueOrDefault(RecoveryTarget.NamespaceUidAnnotation);
        var name = $"{database.Claim}-source-{world.Server?.Metadata.Uid}";
        if (world.Snapshot.Find(VolumeRestore.Resource, name) is not { } restore)
        {
            if (world.IsRepair || pinned is null) return new Fail("spec.source has not been restored yet");
            var wanted = NewRestore(world, database, name, source.Backup, source.BackupNamespace);
            wanted.Annotate(RecoveryTarget.NamespaceUidAnnotation, pinned);
            return Create(VolumeRestore.Resource, world.Own(wanted)) with { Note = $"restoring {source.Backup}" };
        }

        if (restore.At("status", "completionTime") is null) return WaitFor(restore);
        if (restore.Text("status", "phase") != VolumeCopyPhase.Failed) return ClaimSteps.Missing(world);
        var failure = new Fail($"cannot restore spec.source: {restore.Text("status", "message")}");
        return All(Delete(VolumeRestore.Resource, restore), failure);
    }

    /// <summary>Has the primary archive its newest commits, and continues also if it cannot.</summary>
    /// <param name="then">Gets the note.</param>
    public static OperationStep Flush(DatabaseWorld world, OperationStep then)
    {
        if (world.Database.Engine != DatabaseEngine.Postgres || world.Database.BackupSchedule is null) return then;
        const string Warning = "warning: the archive may lack the newest commits";
        if (world.Primary is not { } primary) return then with { Note = $"{Warning}: it is down" };
        var command = DatabaseEngine.CommandOf(DatabaseEngine.Postgres.Script("flush"));
        return new Exec(world.PodOf(primary)!, command, then with { Note = "archived the newest commits" },
            then with { Note = $"{Warning}; see `controlplane get events`" });
    }

    /// <summary>Ends a restore, and a repair that follows a failure, only once the database <c>app</c> opens.</summary>
    public static OperationStep Verify(DatabaseWorld world, OperationStep then)
    {
        var isRestore = world.Action == DatabaseAction.Restore;
        var isInDoubt = world is { Request.Action: DatabaseAction.Repair, Server.Status.RepairTime: not null };
        var isDue = isRestore || (isInDoubt && world.Primary is not null);
        if (!isDue || world.Database.Engine != DatabaseEngine.Postgres) return then;
        var undo = $"controlplane app db undo postgres restore {world.Flags}";
        var failure = new Fail(isRestore ? $"the restored database app cannot be opened; run: {undo}"
            : $"the database app cannot be opened; see its log, or after a restore, run: {undo}");
        var retry = world.WaitAtMost("the database app to open", VerifyTimeout, failure);
        var command = DatabaseEngine.CommandOf(DatabaseEngine.Postgres.Script("verify"));
        if (world.Primary is not { } primary) return retry;
        var pod = world.PodOf(primary)!;
        var isRestored = DatabaseEngine.CommandOf(DatabaseEngine.Postgres.Script("is-restored"));
        var empty = new Fail($"the backup has no database app, so that is now empty; run: {undo}");
        return new Exec(pod, command, isRestore ? new Exec(pod, isRestored, then, empty) : then, retry)
        {
            IsQuick = true,
        };
    }

    /// <summary>Resumes failovers if a restore has failed, and ends the former history if it has succeeded.</summary>
    public static OperationStep? Settle(DatabaseWorld world)
    {
        if (world.VolumeBeforeRestore is not { } before) return null;
        var running = world.Snapshot.All(VolumeRestore.Resource).FirstOrDefault(one =>
            DatabaseClaimName.AreRelated(world.Database.Claim, one.Text("spec", "claim"))
            && one.At("status", "completionTime") is null);
        if (running is not null) return WaitFor(running);
        if (VolumeOf(world) == before || VolumeOf(world) == NoVolume) return PatroniSteps.SetRestore(world, null);

        // No Patroni may write to the ConfigMaps during the reset.
        return MemberSteps.StopStandbys(world)
            ?? DatabaseMembers.Added.FirstStep(member => Retire(world, member))
            ?? world.Stop(First)
            ?? PatroniSteps.Reset(world, world.NewToken(32));
    }

    /// <summary>A member that is down frees the space only when the data expires.</summary>
    public static OperationStep Discard(DatabaseWorld world)
    {
        if (world.VolumeBeforeRestore is not null) return RebuildSteps.UnfinishedRestore;
        List<OperationStep?> steps = [.. world.ReplacedData.Select(one => Delete(PersistentVolumeClaim.Resource, one))];
        foreach (var member in DatabaseMembers.Added)
        {
            // A member whose volume is full runs, but is not ready.
            if (world.PodOf(member) is { IsAlive: true, Status.Phase: PodPhase.Running } pod)
            {
                var failure = All() with { Note = $"member {member} has not freed the space" };
                steps.Add(new Exec(pod, DatabaseEngine.CommandOf(DatabaseMemberScripts.Discard), All(), failure));
            }

            steps.Add(KeepUntil(world, member, null));
        }

        return All(steps.Append(new Done()));
    }

    /// <summary>Returns the database whose claim a restore fills. A time can name a later major version.</summary>
    private static DatabaseObjects TargetOf(DatabaseWorld world)
    {
        var point = RecoveryTarget.OfBackupName(world.Request.Backup);
        var version = DatabaseClaimName.Parse(point?.Claim ?? "")?.Version;
        return version > world.Database.Version
            ? world.Database with { Spec = world.Database.Spec with { Version = version.Value } } : world.Database;
    }

    private static Fail? FindObstacle(DatabaseWorld world)
    {
        var target = TargetOf(world);
        var claim = world.FindClaim(target.Claim);
        if (claim.IsTerminating()) return new Fail($"claim {target.Claim} is being deleted; delete its pod first");
        if (target.Claim != world.Database.Claim)
        {
            if (target.Version != world.Declared.Version) return new Fail($"first set the version to {target.Version}");
            return claim is null ? null
                : new Fail($"claim {target.Claim} exists, and may have rows of its own; use it, or delete it");
        }

        if (claim is null) return null;
        if (VolumeOf(world) == NoVolume) return new Fail($"claim {target.Claim} has no volume yet; try again");
        return world.SetOf(First) is null ? new Fail($"{world.Engine} has no StatefulSet yet; try again") : null;
    }

    private static OperationStep Start(DatabaseWorld world)
    {
        // Before a switchover, whose timeline has no base backup yet. The subject records that this is done.
        var isOwn = (world.Request.BackupNamespace ?? world.Declared.Namespace) == world.Declared.Namespace;
        if (world.Operation.Subject is null && isOwn && RecoveryTarget.OfBackupName(world.Request.Backup) is not null)
        {
            return Flush(world, world.Enter(DatabaseStage.Starting, VolumeOf(world)));
        }

        var next = world.Enter(DatabaseStage.Preparing, VolumeOf(world));
        if (!world.IsFirstAMember) return next;
        return PatroniSteps.CreateMissing(world) ?? Settle(world) ?? MemberSteps.SwitchToFirst(world)
            ?? UnlessFailingOver(world, next);
    }

    // A primary that is lost while it is asked gets a successor, whose election the restore must not suspend.
    private static OperationStep UnlessFailingOver(DatabaseWorld world, OperationStep then)
    {
        var hadNoPrimary = world.Primary is null && world.Operation.WaitingFor != ConfirmationBy(First);
        return hadNoPrimary ? then : world.IfHasAllRows(First, then, NotPrimary);
    }

    // Without failovers, the volume that a restore keeps has every row up to the primary's stop.
    private static OperationStep Request(DatabaseWorld world)
    {
        var operation = world.Operation;
        if (CopyOf(world) is not null || VolumeOf(world) != operation.Subject)
        {
            return world.Enter(DatabaseStage.Replacing);
        }

        if ((world.IsFirstAMember || world.SharedHistory is not null) && operation.HasAllRows is null)
        {
            var record = new Save(operation with { HasAllRows = world.Primary is not null });
            return PatroniSteps.SetRestore(world, operation.Subject) ?? UnlessFailingOver(world, record);
        }

        var request = world.Request;
        var restore = NewRestore(world, TargetOf(world), NameOf(world), request.Backup, request.BackupNamespace);
        return Create(VolumeRestore.Resource, restore) with { Note = $"creating volumerestore/{NameOf(world)}" };
    }

    // A claim that it creates gets its labels and annotations. The version label makes that claim the current one.
    private static JsonObject NewRestore(
        DatabaseWorld world, DatabaseObjects target, string name, string? backup, string? backupNamespace)
    {
        var restore = target.NewObject(VolumeRestore.Resource, name);
        var spec = restore.ObjectOrNew("spec");
        spec["claim"] = target.Claim;
        spec["backup"] = RecoveryTarget.OfBackupName(backup)?.BackupName ?? backup;
        if (backupNamespace is not null) spec["backupNamespace"] = backupNamespace;
        if (world.FindClaim(target.Claim) is not null)
        {
            spec["replace"] = true;
            return restore;
        }

        var model = world.ClaimOf(First) ?? target.NewClaim();
        spec["size"] = target.Spec.Size ?? model.Text("spec", "resources", "requests", "storage");
        ClaimSteps.SetVersion(restore, target.Version);
        restore.Annotate(DatabaseAnnotations.Scripts, $"{target.Engine.Revision}");
        if (target.Engine != DatabaseEngine.Postgres || world.SetOf(First) is not { } set) return restore;

        // The lost claim had the default of the role app, which its pod still shows.
        var isLimited = MemberTemplate.ContainerOf(set).Items("env").Any(one => one.Text("name") == "APP_ROLE");
        restore.Annotate(DatabaseAnnotations.Superuser, isLimited ? "false" : "true");
        return restore;
    }

    private static OperationStep Follow(DatabaseWorld world)
    {
        if (CopyOf(world) is not { } restore) return new Fail($"volumerestore/{NameOf(world)} was deleted");
        if (restore.At("status", "completionTime") is null) return WaitFor(restore);
        var message = restore.Text("status", "message");
        if (restore.Text("status", "phase") == VolumeCopyPhase.Failed) return new Fail(message);
        var size = ByteSize.Format(restore.Number("status", "copiedBytes") ?? 0);
        var source = restore.TextOrNull("status", "file") is { } file ? $" from {file}" : "";
        var copied = $"copied {size}{source} to node {restore.Text("status", "node")}";
        return All(world.Enter(DatabaseStage.Converging) with { Note = copied },
            All() with { Note = message == "" ? null : $"warning: {message}" });
    }

    // Unless the replaced volume has all rows, a standby sets its data aside.
    private static OperationStep? Retire(DatabaseWorld world, string member)
    {
        var first = world.PodNameOf(First);
        var isRedundant = world.Operation.HasAllRows == true && (world.Leader ?? first) == first
            && world.MapOf(world.Members.SyncName).Annotation("leader") == first
            && world.PreviousData.Text("spec", "volumeName") == world.VolumeBeforeRestore;
        var claim = world.ClaimOf(member);
        if (world is { Action: DatabaseAction.Restore, Request.Discard: true })
        {
            return Delete(PersistentVolumeClaim.Resource, claim);
        }

        if (isRedundant) return world.KeepsReplacedData(member) ? null : Delete(PersistentVolumeClaim.Resource, claim);
        var until = world.Now + Retention;
        var isKept = claim.TryGetTime(out var kept, "metadata", "annotations", DatabaseAnnotations.KeptUntil)
            && until - kept < TimeSpan.FromHours(1);
        return isKept || claim.IsTerminating() ? null : KeepUntil(world, member, Timestamps.Format(until));
    }

    private static OperationStep? KeepUntil(DatabaseWorld world, string member, string? time) => Edit(
        PersistentVolumeClaim.Resource, world.ClaimOf(member),
            one => one.Annotate(DatabaseAnnotations.KeptUntil, time));

    private static Wait WaitFor(JsonObject restore) =>
        new($"volumerestore/{restore.Text("metadata", "name")}: {restore.Text("status", "message")}".TrimEnd(':', ' '));

    private static string VolumeOf(DatabaseWorld world) =>
        world.ClaimOf(First).Text("spec", "volumeName") is [_, ..] name ? name : NoVolume;

    private static string NameOf(DatabaseWorld world) => $"{TargetOf(world).Claim}-{world.Operation.Id}";

    private static JsonObject? CopyOf(DatabaseWorld world) =>
        world.Snapshot.Find(VolumeRestore.Resource, NameOf(world));
}
