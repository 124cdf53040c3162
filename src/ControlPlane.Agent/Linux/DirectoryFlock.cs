namespace ControlPlane.Agent.Linux;

/// <summary>
/// A lock on a directory, across threads and processes. The kernel releases it if the process exits.
/// </summary>
internal sealed class DirectoryFlock : IDisposable
{
    private const int Shared = 1, Exclusive = 2, NonBlocking = 4, Unlock = 8;

    private readonly int _file;

    private DirectoryFlock(int file) => _file = file;

    /// <summary>Blocks until it has the directory's lock file to itself. It is only ever held briefly.</summary>
    /// <exception cref="IOException">The directory is not writable.</exception>
    public static DirectoryFlock Acquire(string directory) =>
        Lock(Path.Combine(directory, "lock"), FileSyscalls.Create | Native.OpenWriteOnly, Exclusive)!;

    /// <summary>Marks the directory as in use, which excludes only <see cref="TryAcquireUnused"/>.</summary>
    /// <exception cref="IOException">The directory is not readable.</exception>
    public static DirectoryFlock Use(string directory) => Lock(directory, Native.OpenReadOnly, Shared)!;

    /// <summary>Excludes <see cref="Use"/>, or returns null if the directory is in use. Needs no disk space.</summary>
    /// <exception cref="IOException">The directory is not readable.</exception>
    public static DirectoryFlock? TryAcquireUnused(string directory) =>
        Lock(directory, Native.OpenReadOnly, Exclusive | NonBlocking);

    public void Dispose()
    {
        // A child that another thread is starting shares the descriptor until its exec, and would keep the lock.
        _ = FileSyscalls.Lock(_file, Unlock);
        _ = Native.Close(_file);
    }

    private static DirectoryFlock? Lock(string path, int flags, int operation)
    {
        var file = FileSyscalls.Open(path, flags, 0x180 /* 0600 */);
        var result = file < 0 ? file : FileSyscalls.Lock(file, operation);
        if (result >= 0) return new(file);
        if (file >= 0) _ = Native.Close(file);
        if (result == -FileSyscalls.ErrWouldBlock && (operation & NonBlocking) != 0) return null;
        throw new IOException($"lock {path}: {FileSyscalls.ErrorMessage(result)}");
    }
}
