using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;

namespace ControlPlane.Apps.Locking;

/// <summary>
/// How to revert a Deployment if its release is not committed (ADR 137). Servers and clients of different releases
/// exchange it as the annotation <c>LOCK,RELEASE,REVISION,REPLICAS</c>, and ignore one with more fields.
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

    /// <param name="before">Null if the Deployment is new.</param>
    public static UndoRecord ForChange(string lockUid, string release, JsonNode? before, JsonObject after)
    {
        var revision = before is null ? NewRevision : before.Text("metadata", "annotations", Revisions.Revision);
        var replicas = before.Number("spec", "replicas");
        var isScaled = replicas != after.Number("spec", "replicas");
        return new(lockUid, release, revision, isScaled ? replicas : null);
    }

    /// <returns>Null if the Deployment has no record, or a malformed one.</returns>
    public static UndoRecord? Read(JsonObject deployment)
    {
        var fields = deployment.Text("metadata", "annotations", Annotation).Split(',');
        if (fields is not [var lockUid, var release, var revision, var replicas]) return null;
        return new(lockUid, release, revision, int.TryParse(replicas, out var count) ? count : null);
    }

    public void WriteTo(JsonObject deployment) =>
        deployment.Metadata().ObjectOrNew("annotations")[Annotation] = $"{LockUid},{Release},{Revision},{Replicas}";
}
