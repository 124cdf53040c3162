namespace ControlPlane.Replica.Core;

/// <summary>A member's log indexes.</summary>
internal sealed record MemberProgress(long LastIndex, long CommitIndex, long AppliedIndex, bool IsLearner);
