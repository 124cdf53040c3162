namespace ControlPlane.Harness.Histories;

/// <summary>Everything that happened to one watcher.</summary>
/// <param name="Name">For the report.</param>
/// <param name="KeyPrefix">The prefix of the watched keys; empty for all keys.</param>
/// <param name="FromRevision">The first revision it asked for.</param>
/// <param name="ThroughRevision">
/// The revision that the watcher must have reached, or null if it stopped at an arbitrary point.
/// </param>
/// <param name="Receipts">In order of arrival.</param>
public sealed record WatchRecord(
    string Name, string KeyPrefix, long FromRevision, long? ThroughRevision, IReadOnlyList<Receipt> Receipts);
