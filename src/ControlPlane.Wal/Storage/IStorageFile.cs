namespace ControlPlane.Wal.Storage;

/// <summary>
/// An open file. Written bytes survive a process crash immediately, but a host crash only after <see cref="Sync"/>.
/// </summary>
/// <remarks>Members throw <see cref="IOException"/>. The caller wraps it with the failed operation.</remarks>
public interface IStorageFile : IDisposable
{
    /// <summary>The file size in bytes.</summary>
    long Length { get; }

    /// <summary>Reads until <paramref name="buffer"/> is full or the file ends.</summary>
    /// <returns>The number of bytes read.</returns>
    int Read(long offset, Span<byte> buffer);

    /// <summary>Writes all of <paramref name="bytes"/>, extending the file if necessary.</summary>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>
    /// Like <see cref="Write"/>, for bytes that will not be read soon. Bypasses the page cache if the offset, length
    /// and buffer are page-aligned and the file system supports it. Must not run concurrently with other calls.
    /// </summary>
    void WriteUncached(long offset, ReadOnlySpan<byte> bytes) => Write(offset, bytes);

    /// <summary>
    /// Preallocates space and extends the file to at least <paramref name="length"/>. New bytes read as zero.
    /// </summary>
    void Allocate(long length);

    /// <summary>Sets the file size to <paramref name="length"/>.</summary>
    void Truncate(long length);

    /// <summary>
    /// Blocks until all earlier writes are durable. A failure is fatal: the disk contents are unknown, and a successful
    /// retry proves nothing, because the kernel may have dropped the dirty pages.
    /// </summary>
    void Sync();
}
