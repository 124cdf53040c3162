namespace ControlPlane.Controllers.ControllerRevisions;

/// <summary>Identifies a ControllerRevision. The pods of a StatefulSet carry its name, those of a DaemonSet its hash.
/// </summary>
internal readonly record struct RevisionId(string Name, string Hash);
