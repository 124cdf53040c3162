using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>
/// Moves a stopped single instance to a new major version, through a dump in one pod. The new claim's version label is
/// the commit point. The former claim stays until a user deletes it.
/// </summary>
internal static class VersionSteps
{
    public const string Replaced = "replaced";

    /// <summary>On a replaced claim: the image that was declared for it.</summary>
    public const string ImageAnnotation = "controlplane.dev/database-image";

    private const string First = DatabaseMembers.First, Incomplete = "incomplete";

    public static OperationStep Upgrade(DatabaseWorld world)
    {
        if (world.Operation.Stage == DatabaseStage.Starting) return Start(world);
        var target = world.Declared;
        if (world.Database.Claim == world.Operation.Subject) return world.Enter(DatabaseStage.Converging);
        if (target.Claim != world.Operation.Subject || world.SetOf(First) is null)
        {
            return new Fail("the upgrade was canceled, because the version or the StatefulSet has changed");
        }

        if (world.FindClaim(target.Claim) is not { } claim)
        {
            var empty = target.Members.NewClaim(First, world.ClaimOf(First)!);
            if (target.Spec.Size is { } size) empty.Object("spec", "resources", "requests")!["storage"] = size;
            empty.Annotate(DatabaseAnnotations.Upgrade, Incomplete);
            return Create(PersistentVolumeClaim.Resource, empty);
        }

        if (PodOf(world) is not { } pod)
        {
            var note = $"copying the data to version {target.Version}";
            return world.Stop(First) ?? Create(Pod.Resource, world.Own(NewPod(world))) with { Note = note };
        }

        // Its writes would be missing from the copy.
        if (world.Stop(First) is not null) return new Fail("the upgrade was canceled, because postgres was started");
        var phase = pod.Text("status", "phase");
        if (phase == PodPhase.Succeeded) return MakeCurrent(claim, target.Version)!;
        var progress = world.AwaitPod(target.UpgradePodName);
        if (progress is Fail || phase != PodPhase.Failed) return progress;
        return new Fail($"pod/{target.UpgradePodName} has failed: {pod.Text("status", "message")}");
    }

    /// <summary>Swaps the current claim with the replaced one of the declared version.</summary>
    public static OperationStep Undo(DatabaseWorld world)
    {
        var target = world.Declared;
        if (target.Version == world.Database.Version) return world.Enter(DatabaseStage.Converging);
        var claim = world.FindClaim(target.Claim);
        var isKept = claim.Annotation(DatabaseAnnotations.Upgrade) == Replaced
            || DatabaseWorld.IsLabeledWithVersion(claim);
        if (!isKept || claim.IsTerminating()) return new Fail($"no data of version {target.Version} is kept");
        return RequireSingle(world) ?? world.Stop(First) ?? MakeCurrent(claim, target.Version)
            ?? Retire(world, world.ClaimOf(First))!;
    }

    /// <summary>Deletes what an unfinished upgrade has created, and finishes one that is committed.</summary>
    public static OperationStep? Settle(DatabaseWorld world)
    {
        var database = world.Database;
        var others = world.Claims.Where(claim => claim != world.ClaimOf(First)).ToList();
        var cleanup = DeleteAttempt(world)
            ?? others.Where(DatabaseWorld.IsLabeledWithVersion).FirstStep(claim => Retire(world, claim));
        if (cleanup is not null || world.SetOf(First) is not { } set) return cleanup;
        var name = DatabaseTemplate.ClaimOf(set);
        var mounted = world.FindClaim(name);
        var isLost = mounted is null && database.VersionOf(name) < database.Version;
        if (mounted.Annotation(DatabaseAnnotations.Upgrade) != Replaced && !isLost) return null;

        // Members that restore a later version may have no image of it with Patroni, so it starts as one instance.
        var wanted = database.StatefulSetOf(MemberTemplate.ToSingle(set.Copy(), world.Members));
        return DatabaseTemplate.ClaimOf(wanted) == database.Claim ? RolloutSteps.Replace(world, wanted) : null;
    }

    private static OperationStep Start(DatabaseWorld world)
    {
        var target = world.Declared;
        if (target.Engine != DatabaseEngine.Postgres || world.Database.PredatesRoles)
        {
            return new Fail("Redis, and a PostgreSQL that release 0.4 created, have no upgrade in place; run "
                + "`controlplane app db export` and `destroy`, create the new version, and run `import`");
        }

        if (target.Version == world.Database.Version) return world.Enter(DatabaseStage.Converging);
        if (target.Version < world.Database.Version) return ClaimSteps.Mismatch(world);
        if ((RequireSingle(world) ?? DeleteAttempt(world)) is { } first) return first;
        var claim = world.FindClaim(target.Claim);
        if (claim.IsTerminating()) return new Wait("the deletion of an earlier attempt");
        if (claim is not null)
        {
            return new Fail($"claim {target.Claim} exists, and may have rows of its own, so no upgrade replaces it. "
                + $"To return to it, run: {target.UndoUpgradeCommand}");
        }

        return world.SetOf(First) is null ? new Fail("postgres must run with its current version before an upgrade")
            : RecoverySteps.Flush(world, world.Enter(DatabaseStage.Replacing, target.Claim));
    }

    private static Fail? RequireSingle(DatabaseWorld world) => world.IsFirstAMember || world.SharedHistory is not null
        ? new Fail("only a single instance changes its major version; first set replicas to 1") : null;

    // The server's pod gets the capacity back only if it is created after this one is gone.
    private static OperationStep? DeleteAttempt(DatabaseWorld world) =>
        world.RemovePodNamed(world.Declared.UpgradePodName)
        ?? world.Claims.Where(claim => claim.Annotation(DatabaseAnnotations.Upgrade) == Incomplete)
            .Where(claim => !DatabaseWorld.IsLabeledWithVersion(claim))
            .FirstStep(claim => Delete(PersistentVolumeClaim.Resource, claim));

    private static OperationStep? MakeCurrent(JsonObject? stored, int version) =>
        Edit(PersistentVolumeClaim.Resource, stored, claim =>
        {
            ClaimSteps.SetVersion(claim, version);
            claim.Annotate(DatabaseAnnotations.Upgrade, null);
        });

    private static OperationStep? Retire(DatabaseWorld world, JsonObject? stored) =>
        Edit(PersistentVolumeClaim.Resource, stored, claim =>
        {
            claim.Object("metadata", "labels")!.Remove(AppLabels.DatabaseVersion);
            claim.Annotate(LocalVolumeAnnotations.BackupSchedule, null);
            claim.Annotate(DatabaseAnnotations.Upgrade, Replaced);
            if (world.SetOf(First) is { } set && DatabaseTemplate.ClaimOf(set) == claim.Text("metadata", "name"))
            {
                claim.Annotate(ImageAnnotation, DatabaseObjects.DeclaredImageOf(set));
            }
        });

    private static JsonObject? PodOf(DatabaseWorld world) =>
        world.Snapshot.Find(Pod.Resource, world.Declared.UpgradePodName);

    // It has the database's labels, but listens only on a socket in the pod.
    private static JsonObject NewPod(DatabaseWorld world)
    {
        var current = world.SetOf(First)!.Copy();
        DatabaseTemplate.Update(current, DatabaseEngine.Postgres);
        var next = world.Declared.On(world.ClaimOf(First)!).StatefulSetOf(current.Copy());
        var export = ContainerOf(current, "export", DatabaseMemberScripts.UpgradeExport);
        ContainerEdits.SetItem(export, "volumeMounts", "data", "mountPath", "/next");
        ContainerEdits.SetItem(export, "volumeMounts", "former", "mountPath", DatabaseEngine.MountPath);

        var spec = next.Object("spec", "template", "spec")!.Copy();
        var former = new JsonObject { ["claimName"] = DatabaseTemplate.ClaimOf(current) };
        ContainerEdits.SetItem(spec, "volumes", "former", "persistentVolumeClaim", former);
        spec["initContainers"] = new JsonArray(export);
        spec["containers"] = new JsonArray(ContainerOf(next, "import", DatabaseMemberScripts.UpgradeImport));
        spec["restartPolicy"] = "Never";

        // Otherwise it gets its queue's default, which is meant for batch work.
        spec["activeDeadlineSeconds"] = (long)TimeSpan.FromDays(7).TotalSeconds;
        var pod = world.Declared.NewObject(Pod.Resource, world.Declared.UpgradePodName);
        pod.Metadata().Restore("annotations", next.Object("spec", "template", "metadata")!);
        pod.Annotate(DatabaseAnnotations.StandsInFor, world.PodNameOf(First));
        pod["spec"] = spec;
        return pod;
    }

    private static JsonObject ContainerOf(JsonObject set, string name, string script)
    {
        var container = MemberTemplate.ContainerOf(set).Copy();
        foreach (var field in (string[])["startupProbe", "readinessProbe", "livenessProbe", "lifecycle", "ports"])
        {
            container.Remove(field);
        }

        container["name"] = name;
        container["terminationMessagePolicy"] = "FallbackToLogsOnError";
        container.SetTexts("command", DatabaseEngine.CommandOf(script));
        return container;
    }
}
