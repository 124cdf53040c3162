using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>Deletes a member's claim. Converging then gives it an empty one, on any free node.</summary>
internal static class RebuildSteps
{
    public static OperationStep UnfinishedRestore { get; } = new Fail("nothing was deleted: postgres has an unfinished "
        + "restore; wait for it, or run `controlplane app db restart postgres`");

    public static OperationStep Rebuild(DatabaseWorld world)
    {
        var member = world.Request.Member!;
        var claim = world.ClaimOf(member);
        var uid = claim.Text("metadata", "uid");
        if (world.VolumeBeforeRestore is not null) return UnfinishedRestore;

        // After a restore or a conversion, the first member must start before there is anything to copy.
        if (world is { Seed: not null, IsFirstAMember: true } && MemberSteps.Arrange(world) is { } start) return start;
        if (world.SharedHistory is null)
        {
            return new Fail($"{world.Engine} has no replicas to copy from; use `controlplane app db restore`");
        }

        if (world.Operation.Stage == DatabaseStage.Starting)
        {
            var isKept = member == DatabaseMembers.First ? world.ReplacedData.Any()
                : world.KeepsReplacedData(member);
            return IfOtherHasAllRows(world, member, isKept && world.Request.Discard != true
                ? MemberSteps.KeepReplacedData($"member {member}", "add --discard")
                : world.Enter(DatabaseStage.Replacing, uid));
        }

        var copy = world.Enter(DatabaseStage.Converging) with { Note = $"copying the data to member {member}" };
        if (claim is null || uid != world.Operation.Subject) return copy;

        // The member is stopped first, so that it cannot be promoted between the last check and the deletion.
        var deletion = Delete(PersistentVolumeClaim.Resource, claim);
        return world.Stop(member) ?? (deletion is null ? copy : IfOtherHasAllRows(world, member, deletion));
    }

    private static OperationStep IfOtherHasAllRows(DatabaseWorld world, string member, OperationStep then)
    {
        if (world.Primary == member)
        {
            return new Fail($"member {member} is the primary, so nothing was deleted; to switch over, run: "
                + $"kubectl delete pod -n {world.Declared.Namespace} {world.PodNameOf(member)}");
        }

        var failure = $"nothing was deleted: postgres has no primary, so member {member} may have the only copy of "
            + "some rows. Bring a node back, or run `controlplane app db restore postgres --time latest`";
        return world.Primary is { } primary ? world.IfHasAllRows(primary, then, failure) : new Fail(failure);
    }
}
