using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Databases.Engines;
using static ControlPlane.Databases.Planning.CommonSteps;
using static ControlPlane.Databases.Planning.DatabaseStep;

namespace ControlPlane.Databases.Planning;

/// <summary>Replaces the first member's volume through a VolumeRestore, and starts a history from it.</summary>
internal static class RecoverySteps
{
    private const string First = DatabaseMembers.First;

    private const string NotPrimary =
        "nothing was restored, because the primary has changed or is lost; try again in a minute";

    private static readonly TimeSpan Retention = PreviousClaim.RetentionDays * TimeSpan.FromDays(1);

    public static DatabaseStep Restore(DatabaseWorld world)
    {
        if (VolumeOf(world) == "") return new Fail($"claim {world.Database.Claim} has no volume yet; try again");
        if (world.SetOf(First) is null) return new Fail($"{world.Engine} has no StatefulSet yet; try again");
        return world.Operation.Stage switch
        {
            DatabaseStage.Starting => Start(world),
            DatabaseStage.Preparing => Request(world),
            _ => Follow(world),
        };
    }

    /// <summary>Resumes failovers if a restore has failed, and ends the former history if it has succeeded.</summary>
    public static DatabaseStep? Settle(DatabaseWorld world)
    {
        if (world.VolumeBeforeRestore is not { } before) return null;
        var running = world.Snapshot.All(VolumeRestore.Resource).FirstOrDefault(one =>
            one.Text("spec", "claim") == world.Database.Claim && one.At("status", "completionTime") is null);
        if (running is not null) return WaitFor(running);
        if (VolumeOf(world) == before || VolumeOf(world) == "") return PatroniSteps.SetRestore(world, null);

        // No Patroni may write to the ConfigMaps during the reset.
        return MemberSteps.StopStandbys(world)
            ?? DatabaseMembers.Added.FirstStep(member => Retire(world, member))
            ?? world.Stop(First)
            ?? PatroniSteps.Reset(world, world.NewToken(32));
    }

    /// <summary>A member that is down frees the space only when the data expires.</summary>
    public static DatabaseStep Discard(DatabaseWorld world)
    {
        if (world.VolumeBeforeRestore is not null) return RebuildSteps.UnfinishedRestore;
        List<DatabaseStep?> steps = [.. world.ReplacedData.Select(one => Delete(PersistentVolumeClaim.Resource, one))];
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

    private static DatabaseStep Start(DatabaseWorld world)
    {
        var next = world.Enter(DatabaseStage.Preparing, VolumeOf(world));
        if (!world.IsFirstAMember) return next;
        return PatroniSteps.CreateMissing(world) ?? Settle(world) ?? MemberSteps.SwitchToFirst(world)
            ?? UnlessFailingOver(world, next);
    }

    // A primary that is lost while it is asked gets a successor, whose election the restore must not suspend.
    private static DatabaseStep UnlessFailingOver(DatabaseWorld world, DatabaseStep then)
    {
        var hadNoPrimary = world.Primary is null && world.Operation.WaitingFor != ConfirmationBy(First);
        return hadNoPrimary ? then : world.IfHasAllRows(First, then, NotPrimary);
    }

    // Without failovers, the volume that a restore keeps has every row up to the primary's stop.
    private static DatabaseStep Request(DatabaseWorld world)
    {
        var operation = world.Operation;
        if (CopyOf(world) is not null || VolumeOf(world) != operation.Subject)
        {
            return world.Enter(DatabaseStage.Replacing);
        }

        if (world.IsFirstAMember && operation.HasAllRows is null)
        {
            var record = new Save(operation with { HasAllRows = world.Primary is not null });
            return PatroniSteps.SetRestore(world, operation.Subject) ?? UnlessFailingOver(world, record);
        }

        var restore = world.Database.NewObject(VolumeRestore.Resource, NameOf(world));
        var spec = restore.ObjectOrNew("spec");
        spec["claim"] = world.Database.Claim;
        spec["backup"] = world.Request.Backup;
        spec["replace"] = true;
        if (world.Request.BackupNamespace is { } source) spec["backupNamespace"] = source;
        return Create(VolumeRestore.Resource, restore) with { Note = $"creating volumerestore/{NameOf(world)}" };
    }

    private static DatabaseStep Follow(DatabaseWorld world)
    {
        if (CopyOf(world) is not { } restore) return new Fail($"volumerestore/{NameOf(world)} was deleted");
        if (restore.At("status", "completionTime") is null) return WaitFor(restore);
        var message = restore.Text("status", "message");
        if (restore.Text("status", "phase") == VolumeCopyPhase.Failed) return new Fail(message);
        return world.Enter(DatabaseStage.Converging) with { Note = message == "" ? null : $"warning: {message}" };
    }

    // Unless the replaced volume has all rows, a standby sets its data aside.
    private static DatabaseStep? Retire(DatabaseWorld world, string member)
    {
        var first = world.PodNameOf(First);
        var isRedundant = world.Operation.HasAllRows == true && (world.Leader ?? first) == first
            && world.MapOf(world.Members.SyncName).Annotation("leader") == first
            && world.PreviousData.Text("spec", "volumeName") == world.VolumeBeforeRestore;
        var claim = world.ClaimOf(member);
        if (isRedundant) return world.KeepsReplacedData(member) ? null : Delete(PersistentVolumeClaim.Resource, claim);
        var until = world.Now + Retention;
        var isKept = claim.TryGetTime(out var kept, "metadata", "annotations", DatabaseAnnotations.KeptUntil)
            && until - kept < TimeSpan.FromHours(1);
        return isKept || claim.IsTerminating() ? null : KeepUntil(world, member, Timestamps.Format(until));
    }

    private static DatabaseStep? KeepUntil(DatabaseWorld world, string member, string? time) => Edit(
        PersistentVolumeClaim.Resource, world.ClaimOf(member),
            one => one.Annotate(DatabaseAnnotations.KeptUntil, time));

    private static Wait WaitFor(JsonObject restore) =>
        new($"volumerestore/{restore.Text("metadata", "name")}: {restore.Text("status", "message")}".TrimEnd(':', ' '));

    private static string VolumeOf(DatabaseWorld world) => world.ClaimOf(First).Text("spec", "volumeName");

    private static string NameOf(DatabaseWorld world) => $"{world.Database.Claim}-{world.Operation.Id}";

    private static JsonObject? CopyOf(DatabaseWorld world) =>
        world.Snapshot.Find(VolumeRestore.Resource, NameOf(world));
}
