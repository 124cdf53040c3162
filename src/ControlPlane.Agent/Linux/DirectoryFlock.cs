namespace ControlPlane.Agent.Linux;

/// <summary>
/// An exclusive lock on a directory, across threads and processes. The kernel releases it if the process exits.
/// </summary>
internal sealed class DirectoryFlock : IDisposable
{
    private readonly int _file;

    private DirectoryFlock(int file) => _file = file;

    /// <summary>Blocks until the lock is acquired. It is only ever held briefly.</summary>
    /// <exception cref="IOException">The directory is not writable.</exception>
    public static DirectoryFlock Acquire(string directory)
    {
        var file = FileSyscalls.Open(
            Path.Combine(directory, "lock"), FileSyscalls.Create | Native.OpenWriteOnly, 0x180 /* 0600 */);
        var result = file < 0 ? file : FileSyscalls.Lock(file);
        if (result >= 0) return new(file);
        if (file >= 0) _ = Native.Close(file);
        throw new IOException($"lock {directory}: {FileSyscalls.ErrorMessage(result)}");
    }

    public void Dispose() => _ = Native.Close(_file);
}
