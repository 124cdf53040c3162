using ControlPlane.Store.States;

namespace ControlPlane.Store.Watches;

/// <summary>A change to one key in one revision.</summary>
/// <param name="Revision">The revision that made the change.</param>
/// <param name="Key">The key.</param>
/// <param name="Current">The record after the change, or null if the key was deleted.</param>
/// <param name="Previous">The record before the change, or null if the key was created.</param>
public sealed record Change(Revision Revision, ReadOnlyMemory<byte> Key, Record? Current, Record? Previous);

/// <summary>The result of <see cref="StoreView.ReadChanges"/>.</summary>
public closed record ChangesOutcome
{
    /// <summary>
    /// All changes with <c>after &lt; revision ≤ Through</c>, in order and in complete revisions. May be empty.
    /// </summary>
    public sealed record Read(IReadOnlyList<Change> Changes, Revision Through) : ChangesOutcome;

    /// <summary>
    /// History up to and including <paramref name="Floor"/> is compacted. Read the current state and resume from its
    /// revision.
    /// </summary>
    public sealed record Compacted(Revision Floor) : ChangesOutcome;
}
