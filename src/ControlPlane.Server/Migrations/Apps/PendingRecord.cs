using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>
/// A change that depends on whether a release commits. It is recorded on the object that it changes, which proves that
/// the client may write that object. Clients before 0.8 write it as the annotation
/// <c>LOCK,RELEASE,ACTION[,ARGUMENT…]</c>.
/// </summary>
/// <param name="LockUid">The UID of the Lease under which it was written.</param>
/// <param name="Release">The name of the ConfigMap whose creation commits the release.</param>
internal sealed record PendingRecord(string LockUid, string Release, PendingAction Action)
{
    public const string Annotation = Revisions.ReleasePending;

    /// <returns>Null if the object has no record, or a malformed one.</returns>
    public static PendingRecord? Read(JsonObject document)
    {
        var fields = document.Text("metadata", "annotations", Annotation).Split(',');
        if (fields is not [var lockUid, var release, var name, .. var arguments]) return null;
        var action = (name, arguments) switch
        {
            (RevertTemplate.ActionName, [var revision]) => new RevertTemplate(revision),
            (CopySchedule.ActionName, [var source]) => new CopySchedule(source),
            _ => SelectRules.Parse(name, arguments) ?? new PendingAction(name),
        };
        return new(lockUid, release, action);
    }
}

/// <summary>What a <see cref="PendingRecord"/> does. One of a later release is removed without effect.</summary>
internal record PendingAction(string Name)
{
    /// <summary>Deletes the object if the release commits.</summary>
    public static PendingAction Obsolete { get; } = new("obsolete");

    /// <summary>Deletes the object unless the release commits.</summary>
    public static PendingAction Created { get; } = new("created");

    /// <summary>Marks the Secret that <see cref="ConfigTarget"/> copies.</summary>
    public static PendingAction ConfigSource { get; } = new("config-source");

    /// <summary>Replaces the Secret's data with that of <see cref="ConfigSource"/> if the release commits.</summary>
    public static PendingAction ConfigTarget { get; } = new("config-target");

    /// <summary>Marks the suspended CronJob that <see cref="CopySchedule"/> copies. It is always deleted.</summary>
    public static PendingAction ScheduleSource { get; } = new("schedule-source");

    /// <summary>Resumes a suspended CronJob if the release commits, and otherwise deletes it.</summary>
    public static PendingAction NewSchedule { get; } = new("schedule-new");
}

/// <summary>Returns a StatefulSet to a ControllerRevision. The client removes it once the new pod is ready.</summary>
internal sealed record RevertTemplate(string Revision) : PendingAction(ActionName)
{
    public const string ActionName = "template";
}

/// <summary>Gives a CronJob the schedule and the template of another if the release commits.</summary>
internal sealed record CopySchedule(string Source) : PendingAction(ActionName)
{
    public const string ActionName = "schedule-target";
}
