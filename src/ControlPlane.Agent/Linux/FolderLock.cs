namespace ControlPlane.Agent.Linux;

/// <summary>
/// An exclusive lock on a directory, across threads and processes. The kernel releases it if the process exits.
/// </summary>
internal sealed class FolderLock : IDisposable
{
    private readonly int _file;

    private FolderLock(int file) => _file = file;

    /// <summary>Blocks until the lock is acquired. It is only ever held briefly.</summary>
    /// <exception cref="IOException">The directory is not writable.</exception>
    public static FolderLock Take(string folder)
    {
        var file = FileCalls.Open(
            Path.Combine(folder, "lock"), FileCalls.Create | Native.OpenWriteOnly, 0x180 /* 0600 */);
        var result = file < 0 ? file : FileCalls.Lock(file);
        if (result >= 0) return new(file);
        if (file >= 0) _ = Native.Close(file);
        throw new IOException($"lock {folder}: {FileCalls.ErrorText(result)}");
    }

    public void Dispose() => _ = Native.Close(_file);
}
