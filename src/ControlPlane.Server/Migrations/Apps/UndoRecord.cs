using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>
/// How to revert a Deployment if its release is not committed. Clients before 0.8 write it as the annotation
/// <c>LOCK,RELEASE,REVISION,REPLICAS</c>.
/// </summary>
/// <param name="LockUid">The UID of the Lease under which it was written.</param>
/// <param name="Release">The name of the ConfigMap whose creation commits the release.</param>
/// <param name="Revision">The Deployment's revision before the release: a number, empty, or <c>new</c>.</param>
/// <param name="Replicas">The number before the release, or null if the release has not changed it.</param>
internal sealed record UndoRecord(string LockUid, string Release, string Revision, long? Replicas)
{
    public const string Annotation = Revisions.ReleaseUndo;

    private const string NewRevision = "new";

    /// <summary>Whether the release has created the Deployment.</summary>
    public bool IsNew => Revision == NewRevision;

    /// <returns>Null if the Deployment has no record, or a malformed one.</returns>
    public static UndoRecord? Read(JsonObject deployment)
    {
        var fields = deployment.Text("metadata", "annotations", Annotation).Split(',');
        if (fields is not [var lockUid, var release, var revision, var replicas]) return null;
        return new(lockUid, release, revision, int.TryParse(replicas, out var count) ? count : null);
    }
}
