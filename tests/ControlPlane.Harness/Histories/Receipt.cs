namespace ControlPlane.Harness.Histories;

/// <summary>An entry in a watcher's log: an event that it received, or an action that it took.</summary>
public abstract record Receipt
{
    private Receipt()
    {
    }

    public sealed record Changed(KeyChange Change) : Receipt;

    /// <summary>A progress notification: all events up to this revision were delivered.</summary>
    public sealed record Progress(long Revision) : Receipt;

    /// <summary>The watcher lost its stream and resumed from this revision.</summary>
    public sealed record Resumed(long FromRevision) : Receipt;

    /// <summary>
    /// The requested revision was compacted, and this is the oldest available one. The watcher continues with
    /// <see cref="Resumed"/>.
    /// </summary>
    public sealed record Compacted(long FloorRevision) : Receipt;
}
