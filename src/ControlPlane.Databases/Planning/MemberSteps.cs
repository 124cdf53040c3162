using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>Brings a database to one or three StatefulSets (ADR 220).</summary>
internal static class MemberSteps
{
    private const string First = DatabaseMembers.First;

    private const string NotPrimary = "postgres keeps its three members, because a is not the primary; try again";

    private static readonly TimeSpan SwitchoverTimeout = TimeSpan.FromMinutes(2);

    public static OperationStep? Arrange(DatabaseWorld world)
    {
        var wantsThree = WantsThree(world);
        var writesRole = world.AppliesSettings || world.SetOf(First) is null;
        if (wantsThree && writesRole && world.Database.ReplicaObstacle is { } obstacle) return new Fail(obstacle);
        if (world.SharedHistory is not { } history) return wantsThree ? StartHistory(world) : RunAlone(world);
        return CompleteGroup(world, history) ?? (wantsThree ? null : BeginShrink(world));
    }

    /// <summary>Once the standbys have stopped, no write is acknowledged, and the primary cannot change.</summary>
    public static OperationStep Shrink(DatabaseWorld world)
    {
        if (world.SharedHistory is not { } history || PatroniSteps.SetHistory(world, history, true) is not { } seed)
        {
            return world.Enter(DatabaseStage.Converging);
        }

        return StopStandbys(world) ?? world.IfHasAllRows(First, seed, NotPrimary);
    }

    /// <summary>Keeps their claims.</summary>
    public static OperationStep? StopStandbys(DatabaseWorld world) =>
        DatabaseMembers.Added.FirstStep(member => Delete(StatefulSet.Resource, world.SetOf(member)))
        ?? DatabaseMembers.Added.FirstStep(world.RemovePod)
        ?? (world.HasStandbySets ? new Wait("the deletion of the standbys") : null);

    /// <summary>Makes the first member the primary, because a single instance and a restore use its claim.</summary>
    public static OperationStep? SwitchToFirst(DatabaseWorld world)
    {
        const string Reason = "member a to become the primary";
        var failure = new Fail("member a has not become the primary; see `controlplane app logs postgres`");
        if (world.Primary == First) return null;
        if (world.Operation.WaitingFor == Reason) return world.WaitAtMost(Reason, SwitchoverTimeout, failure);
        if (world.Primary is not { } primary) return null;
        var command = DatabaseEngine.CommandOf(DatabaseMemberScripts.Switchover, world.PodNameOf(First));
        return world.RequireReady(First) ?? new Exec(world.PodOf(primary)!, command, new Wait(Reason), failure)
        {
            Note = $"switching over from member {primary} to {First}",
        };
    }

    public static OperationStep? AwaitCopies(DatabaseWorld world)
    {
        if (world.IsRepair || !world.HasStandbySets) return null;
        if (world.Request.Member is { } rebuilt) return world.AwaitStart(rebuilt);
        if (world.Operation.AwaitsCopies != true) return null;
        return DatabaseMembers.Added.FirstStep(world.AwaitStart)
            ?? (PatroniSteps.IsInFirstCopy(world) ? new Wait("a synchronous standby") : null);
    }

    /// <summary>The seed proves that the first member has all rows, so its Secret is deleted last.</summary>
    public static OperationStep? DeleteLeftovers(DatabaseWorld world)
    {
        if (world.IsFirstAMember || world.SharedHistory is not null || !world.IsReady(First)) return null;
        if (DatabaseMembers.Added.Any(world.KeepsReplacedData)) return null;
        var claims = DatabaseMembers.Added.Select(world.ClaimOf).ToList();
        if (world.Seed is null && claims.Exists(ClaimSteps.HasData)) return null;
        return claims.FirstStep(claim => Delete(PersistentVolumeClaim.Resource, claim))
            ?? Delete(Secret.Resource, world.MemberSecret);
    }

    public static void SetSelector(JsonObject service, bool hasStandbys)
    {
        var selector = service.Object("spec", "selector");
        if (hasStandbys) selector?[DatabaseMembers.RoleLabel] = DatabaseMembers.Primary;
        else selector?.Remove(DatabaseMembers.RoleLabel);
    }

    /// <param name="remedy">How to delete the data on purpose.</param>
    public static OperationStep KeepReplacedData(string holder, string remedy) =>
        new Fail($"nothing was deleted: {holder} keeps data from before a restore, which may have the only copy of "
            + $"some rows. If that is lost or no longer needed, {remedy}");

    private static bool WantsThree(DatabaseWorld world)
    {
        if (world.AppliesSettings) return world.Database.IsReplicated;

        // Without a standby, a failed conversion would accept no writes.
        var hasStandby = DatabaseMembers.Added.Any(world.IsUp);
        if (world.Operation is { Converts: true, Failure: not null } && !hasStandby) return false;
        if (world.SharedHistory is not null) return true;
        return world.SetOf(First) is null ? world.Database.IsReplicated : world.IsFirstAMember;
    }

    private static OperationStep? RunAlone(DatabaseWorld world)
    {
        if (world.SetOf(First) is not { } set) return RolloutSteps.CreateSet(world, world.Database.StatefulSetOf(null));
        if (!world.IsFirstAMember) return Select(world, hasStandbys: false) ?? Resume(world, First);

        // New settings follow in a second rollout, whose failure then returns to a database that accepts writes.
        var single = RolloutSteps.Replace(world, MemberTemplate.ToSingle(set.Copy(), world.Members));
        return RequireNoReplacedData(world) ?? Select(world, hasStandbys: false)
            ?? single with { Note = "restarting as a single instance" };
    }

    private static OperationStep? StartHistory(DatabaseWorld world)
    {
        if ((PatroniSteps.CreateMissing(world) ?? PatroniSteps.SetParameters(world)) is { } setUp) return setUp;
        if (!world.IsFirstAMember) return ConvertFirst(world);
        var set = world.SetOf(First)!;
        var history = world.Seed!;
        if (MemberTemplate.HistoryOf(set) != history)
        {
            return RolloutSteps.Replace(world, MemberTemplate.ToFirst(set.Copy(), world.Members, history));
        }

        var hasStarted = world.IsReady(First);
        return Resume(world, First)
            ?? (hasStarted ? null : RolloutSteps.Roll(world))
            ?? world.AwaitStart(First)
            ?? world.AwaitPrimary()
            ?? Select(world, hasStandbys: true)
            ?? PatroniSteps.SetHistory(world, history, isSeed: false);
    }

    // The claims precede the restart, so that a quota rejects the conversion while nothing has changed.
    private static OperationStep ConvertFirst(DatabaseWorld world)
    {
        var stored = world.SetOf(First);
        if (stored is not null && world.Operation.Converts is null)
        {
            return new Save(world.Operation with { Converts = true });
        }

        var hasPatroni = world.PodOf(First) is { } pod && DatabaseMembers.MemberOf(pod.Metadata) is not null;
        var history = world.Operation.Id;
        var commitsAlone = stored is not null;
        var preparation = (hasPatroni ? world.RemovePod(First) : null)
            ?? PatroniSteps.Reset(world, history, commitsAlone)
            ?? DatabaseMembers.Added.FirstStep(member => ClaimSteps.CreateFor(world, member));
        if (preparation is not null) return preparation;
        var wanted = FirstMemberOf(world, history);
        return stored is null ? RolloutSteps.CreateSet(world, wanted) : RolloutSteps.Try(world, First, wanted);
    }

    // The data of a member that returns may be behind, so it joins the history, and Patroni elects the primary.
    private static OperationStep? CompleteGroup(DatabaseWorld world, string history) =>
        PatroniSteps.CreateMissing(world)
        ?? PatroniSteps.SetHistory(world, history, isSeed: false)
        ?? PatroniSteps.SetParameters(world)
        ?? PatroniSteps.EndFirstCopy(world)
        ?? Select(world, hasStandbys: true)
        ?? DatabaseMembers.Added.FirstStep(member => ClaimSteps.CreateFor(world, member))
        ?? RejoinFirst(world, history)
        ?? DatabaseMembers.All.FirstStep(member => Resume(world, member))
        ?? DatabaseMembers.Added.FirstStep(member => AddStandby(world, member));

    private static OperationStep? RejoinFirst(DatabaseWorld world, string history)
    {
        if (world.IsFirstAMember) return null;
        if (world.SetOf(First) is not null) return RolloutSteps.Replace(world, FirstMemberOf(world, history));
        var sibling = DatabaseMembers.Added.Select(world.SetOf).FirstOrDefault(MemberTemplate.IsMember);
        return RolloutSteps.CreateSet(world,
            sibling is null ? FirstMemberOf(world, history) : MemberTemplate.CopyFor(First, sibling, world.Members));
    }

    private static OperationStep? AddStandby(DatabaseWorld world, string member)
    {
        if (world.SetOf(member) is not null) return null;

        // The volume of a standby that has kept its claim may be lost.
        var awaits = !DatabaseMembers.Added.Any(world.KeepsReplacedData);
        if (world.Operation.AwaitsCopies is null) return new Save(world.Operation with { AwaitsCopies = awaits });
        var set = MemberTemplate.CopyFor(member, world.SetOf(First)!, world.Members);
        return RolloutSteps.CreateSet(world, set) with { Note = $"copying the data to member {member}" };
    }

    private static JsonObject FirstMemberOf(DatabaseWorld world, string history)
    {
        var set = world.Database.StatefulSetOf(world.SetOf(First)?.Copy());
        MemberTemplate.ContainerOf(set)["image"] = world.Database.MemberImage;
        return MemberTemplate.ToFirst(set, world.Members, history);
    }

    private static OperationStep BeginShrink(DatabaseWorld world) =>
        RequireNoReplacedData(world)
        ?? SwitchToFirst(world)
        ?? world.AwaitPrimary()
        ?? world.IfHasAllRows(First, world.Enter(DatabaseStage.Shrinking), NotPrimary);

    private static OperationStep? RequireNoReplacedData(DatabaseWorld world) =>
        !DatabaseMembers.Added.Any(world.KeepsReplacedData) ? null : KeepReplacedData("a standby",
            "delete all that the restore has replaced: "
            + $"controlplane app db undo postgres restore --discard {world.Flags}");

    private static OperationStep? Select(DatabaseWorld world, bool hasStandbys) => Edit(Service.Resource,
        world.Snapshot.Find(Service.Resource, world.Database.Name), service => SetSelector(service, hasStandbys));

    // A member that a user has scaled down stays so until the next operation.
    private static OperationStep? Resume(DatabaseWorld world, string member)
    {
        var stored = world.SetOf(member);
        var isStoppedByUser = stored.Annotation(DatabaseMembers.StoppedAnnotation) is null;
        if (isStoppedByUser && (world.IsRepair || !world.IsFirstAMember)) return null;
        return Edit(StatefulSet.Resource, stored, set =>
        {
            set["spec"]!["replicas"] = 1;
            set.Annotate(DatabaseMembers.StoppedAnnotation, null);
        });
    }
}
