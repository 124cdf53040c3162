using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>
/// Changes pod templates, and reverts one that does not start. The change and its undo record are one write. That has
/// the format of a release's (ADR 137), so that older servers also revert it for a client that is killed.
/// </summary>
internal static class RolloutSteps
{
    private const string UndoAction = "template", RestartAnnotation = "controlplane.dev/database-restart";

    /// <summary>Returns the ControllerRevision to which a StatefulSet on trial returns, or null.</summary>
    public static string? FallbackOf(JsonObject? set) =>
        set.Annotation(Revisions.ReleasePending)?.Split(',') is [_, _, UndoAction, var revision] ? revision : null;

    public static OperationStep CreateSet(DatabaseWorld world, JsonObject set) =>
        Create(StatefulSet.Resource, world.Own(Prepare(world, set))) with { Note = $"creating {LabelOf(set)}" };

    /// <summary>Changes a StatefulSet for good, because its former template would not work or is no better.</summary>
    public static OperationStep Replace(DatabaseWorld world, JsonObject set)
    {
        set.Annotate(Revisions.ReleasePending, null);
        Prepare(world, set);
        return new Write(Verb.Update, StatefulSet.Resource, set) { Note = $"restarting {LabelOf(set)}" };
    }

    /// <summary>Changes a StatefulSet on trial.</summary>
    public static OperationStep Try(DatabaseWorld world, string member, JsonObject wanted)
    {
        if ((RequireOneReplica(world, member) ?? world.AwaitObserved(member)) is { } obstacle) return obstacle;
        if (CheckSteps.Before(world, member, wanted) is { } check) return check;

        // A member that has no node loses nothing by a trial, which may therefore be repeated.
        var isAbsent = world.HasStandbySets && world.PodOf(member) is not { IsBound: true };
        if (world.Operation.HasRestarted != true && !isAbsent)
        {
            var restart = new Save(world.Operation with { HasRestarted = true });
            return ReloadSteps.Begin(world, member, wanted, restart) ?? restart;
        }

        var stored = world.SetOf(member)!;

        // The former template of a rotation has the former passwords.
        var undo = $"{world.Operation.Id},,{UndoAction},{stored.Text("status", "updateRevision")}";
        if (DatabaseCredentials.IsUsedBy(stored, world.Credentials!)) wanted.Annotate(Revisions.ReleasePending, undo);
        var getsScripts = DatabaseTemplate.IsOutdated(stored) && !DatabaseTemplate.IsOutdated(wanted);
        var update = new Write(Verb.Update, StatefulSet.Resource, Prepare(world, wanted))
        {
            Note = $"restarting {LabelOf(stored)}"
                + (getsScripts ? ", with this release's command, probe and hooks" : ""),
        };
        if (world.Database.Engine != DatabaseEngine.Postgres || world.Primary is not { } primary) return update;

        // Without a record of how the image sorts, a single instance rebuilds its indexes, which a standby cannot.
        var image = new RunningImage(world.PodOf(primary)!);
        var needsRecord = MemberTemplate.IsMember(stored) && !image.IsNamedBy(wanted);
        image.Pin(wanted);
        OperationStep otherwise = !needsRecord ? update : new Fail("postgres keeps its image, because its primary has "
            + "not recorded how it sorts text; see `controlplane app status`, and try again");
        var command = DatabaseEngine.CommandOf(DatabaseMemberScripts.RecordCollations);
        return new Exec(world.PodOf(primary)!, command, update, otherwise);
    }

    /// <summary>Ends the trial of a template, also one that a forgotten operation has begun.</summary>
    public static OperationStep? Follow(DatabaseWorld world)
    {
        var member = DatabaseMembers.All.FirstOrDefault(one => FallbackOf(world.SetOf(one)) is not null);
        if (member is null) return null;
        var stored = world.SetOf(member)!;
        if (world.IsReady(member))
        {
            var commit = Edit(StatefulSet.Resource, stored, set => set.Annotate(Revisions.ReleasePending, null));

            // A conversion is on trial until it has a standby.
            var hasPassed = world.Operation is { HasRestarted: true, Converts: null, Failure: null };
            return hasPassed ? All(commit, new Save(world.Operation with { HasRestarted = false })) : commit;
        }

        if (world.Operation.Failure is not null) return Revert(world, stored);

        // Converging scales it up again, with the template that is known to work.
        if (stored.Number("spec", "replicas") == 0) return Revert(world, stored);
        var isOwn = stored.Annotation(Revisions.ReleasePending)!.Split(',')[0] == world.Operation.Id;
        var start = world.AwaitStart(member);
        if (isOwn) return start;
        var isObsolete = world.AppliesSettings && ChangeOf(world, member) is not null;
        return start is Fail or Attempt || isObsolete ? Revert(world, stored) : start;
    }

    /// <summary>Changes one member at a time: first those that are down anyway, and last the primary.</summary>
    public static OperationStep? Roll(DatabaseWorld world)
    {
        var primary = world.Primary;
        foreach (var member in DatabaseMembers.All.OrderBy(world.IsUp).ThenBy(member => member == primary))
        {
            if (ChangeOf(world, member) is not { } wanted) continue;

            // An election needs several members, so none could become ready alone.
            var isElecting = world.IsFirstAMember && primary is null && !world.IsUp(member);
            if (isElecting || world.DataVersion is null) return All(Replace(world, wanted), world.DeletePod(member));
            var needed = world.HasStandbySets && world.IsUp(member) ? DatabaseMembers.All : [];
            return needed.FirstStep(world.RequireReady) ?? Try(world, member, wanted);
        }

        return null;
    }

    public static OperationStep? RequireOneReplica(DatabaseWorld world, string member) =>
        DatabaseTemplate.ReplicaProblemOf(world.SetOf(member)!) is { } problem
            ? new Fail($"{world.Engine} failed: {problem}") : null;

    /// <returns>Null if the member's template is as the operation wants it.</returns>
    private static JsonObject? ChangeOf(DatabaseWorld world, string member)
    {
        if (world.SetOf(member) is not { } stored) return null;
        var database = world.Database;
        var set = stored.Copy();
        var container = DatabaseTemplate.ContainerOf(set, database.Engine);
        if (world.AppliesSettings)
        {
            database.StatefulSetOf(set);
            if (MemberTemplate.IsMember(set) && !database.HasImage(stored)) container["image"] = database.MemberImage;
        }

        var template = set.Object("spec", "template")!;
        if (world.Action == DatabaseAction.Restart && template.Annotation(RestartAnnotation) != world.Operation.Id)
        {
            DatabaseTemplate.Update(set, database.Engine);
            template.Annotate(RestartAnnotation, world.Operation.Id);
            if (world.Request.Image is { } image) container["image"] = image;
        }

        // Members switch to new passwords only once the primary has stored them.
        if (!world.HasStandbySets || world.Primary is not null) UseCredentials(world, set);
        return JsonNode.DeepEquals(stored.At("spec", "template"), template) ? null : set;
    }

    private static OperationStep Revert(DatabaseWorld world, JsonObject stored)
    {
        var set = stored.Copy();
        set.Annotate(Revisions.ReleasePending, null);
        var update = new Write(Verb.Update, StatefulSet.Resource, set);
        var revision = world.Snapshot.Find(ControllerRevision.Resource, FallbackOf(stored)!);
        var owners = revision.Items("metadata", "ownerReferences").Select(owner => owner.Text("uid"));
        if (!owners.Contains(stored.Text("metadata", "uid"))) return update;
        if (revision.Object("data", "spec", "template")?.Copy() is not { } template) return update;
        template.Remove("$patch");
        set["spec"]!["template"] = template;
        if (!MemberTemplate.IsMember(set)) set.Object("metadata", "labels")?.Remove(DatabaseMembers.MemberLabel);
        return update with { Note = "returned to its previous settings" };
    }

    // A revert deletes the pod with its log, so the cause of an exit must be in its status.
    private static JsonObject Prepare(DatabaseWorld world, JsonObject set)
    {
        DatabaseTemplate.ContainerOf(set, world.Database.Engine)["terminationMessagePolicy"] = "FallbackToLogsOnError";
        var setsPasswords = world.SharedHistory is null || world.SetOf(DatabaseMembers.First) is null;
        return setsPasswords ? UseCredentials(world, set) : set;
    }

    // New passwords restart the pod anyway, and PostgreSQL's scripts before revision 5 can log them.
    private static JsonObject UseCredentials(DatabaseWorld world, JsonObject set)
    {
        var isNew = !DatabaseCredentials.IsUsedBy(set, world.Credentials!);
        if (isNew) DatabaseTemplate.Update(set, world.Database.Engine);
        return DatabaseCredentials.Use(set, world.Credentials!);
    }

    private static string LabelOf(JsonObject set) => $"statefulset/{set.Text("metadata", "name")}";
}
