namespace ControlPlane.Agent.Logs;

/// <summary>The output of one container run, with timestamps.</summary>
internal abstract class LogSource : IDisposable
{
    /// <summary>The first retained offset. Earlier bytes were dropped to limit the log's size.</summary>
    public abstract long Floor { get; }

    /// <summary>The current end offset.</summary>
    public abstract long Length { get; }

    /// <summary>Returns the chunk that contains an offset. See <see cref="ChunkIndex"/>.</summary>
    public virtual LogChunk ChunkAt(long offset) => LogChunk.Unindexed;

    /// <summary>Returns the stream at an offset, and an end up to a limit before which it does not change.</summary>
    public virtual (bool IsStderr, long End) RunAt(long offset, long limit)
    {
        var chunk = ChunkAt(offset);
        return (chunk.IsStderr, Math.Min(chunk.End, limit));
    }

    /// <summary>Reads from an offset.</summary>
    /// <returns>The number of bytes read, or 0 at the current end.</returns>
    public abstract int Read(long offset, Span<byte> buffer);

    /// <summary>
    /// Returns when the byte at an offset was written, at the index's resolution, or null if it is not indexed yet.
    /// </summary>
    public abstract DateTimeOffset? TimeOf(long offset);

    public void Dispose()
    {
        Dispose(true);
        GC.SuppressFinalize(this);
    }

    protected virtual void Dispose(bool disposing)
    {
    }
}
