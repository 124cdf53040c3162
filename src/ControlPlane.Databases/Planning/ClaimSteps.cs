using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>Creates, grows and labels the claims, and keeps a server from starting on the wrong data.</summary>
internal static class ClaimSteps
{
    private const string First = DatabaseMembers.First;

    public static OperationStep? RequireData(DatabaseWorld world)
    {
        var hasCopies = DatabaseMembers.Added.Any(member => HasData(world.ClaimOf(member)));
        if (hasCopies && world.SetOf(First) is null && (world.Seed ?? world.SharedHistory) is null)
        {
            return new Fail($"configmap/{world.Members.ConfigName} is missing, so it is unknown which member has the "
                + "newest data; to continue with that of member a, delete the claims of b and c");
        }

        var isShared = world.SharedHistory is not null;
        if (world.ClaimOf(First) is not null || (hasCopies && isShared)) return null;
        if (world.DataVersion is null && !isShared) return null;
        return world is { Action: DatabaseAction.Restore, Operation.IsExclusive: true } ? null : Missing(world);
    }

    public static OperationStep Missing(DatabaseWorld world)
    {
        var latest = world.Database.Engine == DatabaseEngine.Postgres ? " --time latest" : "";
        return new Fail($"claim {world.Database.Claim} is missing. To restore it, run: controlplane app db restore "
            + $"{world.Engine}{latest} {world.Flags}. To start empty, first run: "
            + $"controlplane app db destroy {world.Engine} {world.Flags} --confirm {world.Declared.App}");
    }

    public static OperationStep? RequireVersion(DatabaseWorld world)
    {
        var database = world.Database;
        if (world.ClaimOf(First).Annotation(DatabaseAnnotations.Upgrade) is { } state)
        {
            return new Fail($"claim {database.Claim} is not current: an upgrade has left it {state}. To use it anyway, "
                + $"remove its annotation {DatabaseAnnotations.Upgrade}");
        }

        if (world.Declared.Version == database.Version) return null;
        var runsOnData = world.SetOf(First) is { } set && DatabaseTemplate.ClaimOf(set) == database.Claim;
        var knowsImage = runsOnData || world.AppliedSpec is not null;
        return knowsImage && !world.AppliesSettings ? null : Mismatch(world);
    }

    public static OperationStep Mismatch(DatabaseWorld world)
    {
        var declared = world.Declared;
        var isKept = world.FindClaim(declared.Claim).Annotation(DatabaseAnnotations.Upgrade) == VersionSteps.Replaced;
        var image = (world.AppliedSpec ?? declared.Spec).Image;
        return new Fail(declared.MismatchWith(world.Database.Version, image, isKept));
    }

    public static OperationStep? CreateFirst(DatabaseWorld world)
    {
        if (world.SharedHistory is not null) return CreateFor(world, First);
        if (world.ClaimOf(First) is not { } claim)
        {
            return Create(PersistentVolumeClaim.Resource, world.Database.NewClaim());
        }

        return !claim.IsTerminating() ? null
            : new Fail($"claim {world.Database.Claim} is being deleted; back it up while its pod still runs");
    }

    /// <summary>Gives a member an empty claim, to which it copies the primary's data.</summary>
    public static OperationStep? CreateFor(DatabaseWorld world, string member)
    {
        if (world.ClaimOf(member) is { } stored)
        {
            var isLeaving = stored.IsTerminating() && world.PodOf(member) is not { IsBound: true };
            return isLeaving ? new Wait($"the deletion of claim {world.Members.ClaimOf(member)}") : null;
        }

        var model = DatabaseMembers.All.Select(world.ClaimOf).OfType<JsonObject>().First();
        var claim = world.Members.NewClaim(member, model);
        if (member == First)
        {
            SetVersion(claim, world.Database.Version);
            claim.Annotate(LocalVolumeAnnotations.BackupSchedule, world.Database.BackupSchedule);
        }

        return Create(PersistentVolumeClaim.Resource, claim);
    }

    public static OperationStep? Grow(DatabaseWorld world)
    {
        if (!world.AppliesSettings || world.Database.Spec.Size is not { } wanted) return null;
        foreach (var member in DatabaseMembers.All)
        {
            var claim = world.ClaimOf(member);
            if (claim.Text("status", "phase") != ClaimPhase.Bound) continue;
            var size = claim.Text("spec", "resources", "requests", "storage");
            if (Quantity.Parse(wanted) <= Quantity.Parse(size)) continue;
            var resize = Edit(PersistentVolumeClaim.Resource, claim,
                grown => grown.Object("spec", "resources", "requests")!["storage"] = wanted);

            // The next attempt of a pod that fails could be minutes away.
            var retry = world.IsUp(member) ? null : world.DeletePod(member);
            return All(resize, retry) with { Note = $"growing from {size} to {wanted}" };
        }

        return null;
    }

    public static OperationStep? Label(DatabaseWorld world) => world.DataVersion is not { } version ? null
        : Edit(PersistentVolumeClaim.Resource, world.ClaimOf(First), claim => SetVersion(claim, version));

    public static OperationStep? ScheduleBackups(DatabaseWorld world)
    {
        // An upgrade can fail after it has made another claim current.
        var swapsClaims = world.Request.Action is DatabaseAction.Upgrade or DatabaseAction.UndoUpgrade;

        // A claim that a restore has created has no schedule, and without one its WAL is not archived either.
        var lacksSchedule = world.Request.Action == DatabaseAction.Restore
            && world.ClaimOf(First).Annotation(LocalVolumeAnnotations.BackupSchedule) is null;
        if (!(world.AppliesSettings || swapsClaims || lacksSchedule)) return null;
        return Edit(PersistentVolumeClaim.Resource, world.ClaimOf(First),
            claim => claim.Annotate(LocalVolumeAnnotations.BackupSchedule, world.Database.BackupSchedule));
    }

    public static void SetVersion(JsonObject claim, int version) =>
        claim.Metadata().ObjectOrNew("labels")[AppLabels.DatabaseVersion] = $"{version}";

    public static bool HasData(JsonObject? claim) => claim.Text("spec", "volumeName") != "" && !claim.IsTerminating();
}
