namespace ControlPlane.Replica.Messages;

/// <summary>
/// Identifies a proposal across leader changes, so that it can be retried after an unknown outcome and is still applied
/// only once.
/// </summary>
/// <param name="Origin">The member that received it from a caller.</param>
/// <param name="Incarnation">Incremented on every start of the origin.</param>
/// <param name="Sequence">The origin's proposal number within this incarnation, starting at 1.</param>
/// <param name="OldestOpen">
/// The origin's oldest pending sequence number. Lower ones are never resent, so members can discard them.
/// </param>
internal readonly record struct RequestId(MemberId Origin, ulong Incarnation, ulong Sequence, ulong OldestOpen);
