using System.Globalization;

namespace ControlPlane.Wal.Members;

/// <summary>
/// An exclusive lock on a data directory. Held until it is disposed or the process exits for any reason.
/// </summary>
public sealed class DirectoryLock : IDisposable
{
    private const string FileName = "lock";

    // A separate file, because other processes cannot open the lock file for reading.
    private const string HolderFileName = "lock.pid";
    private readonly FileStream _file;

    private DirectoryLock(FileStream file) => _file = file;

    /// <summary>Locks an existing directory.</summary>
    /// <exception cref="DirectoryInUseException">Another process holds the lock.</exception>
    public static DirectoryLock Acquire(string directory)
    {
        var path = Path.Combine(directory, FileName);
        FileStream file;
        try
        {
            // FileShare.None is flock(LOCK_EX | LOCK_NB). The kernel releases it when the process exits.
            file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException exception) when (File.Exists(path))
        {
            throw new DirectoryInUseException(directory, HolderOf(Path.Combine(directory, HolderFileName)), exception);
        }

        RecordHolder(Path.Combine(directory, HolderFileName));
        return new DirectoryLock(file);
    }

    public void Dispose() => _file.Dispose();

    private static void RecordHolder(string path)
    {
        try
        {
            File.WriteAllText(path, Environment.ProcessId.ToString(CultureInfo.InvariantCulture));
        }
        catch (IOException)
        {
            // A server must start on a full disk.
            return;
        }
    }

    private static int? HolderOf(string path)
    {
        try
        {
            return int.TryParse(File.ReadAllText(path), NumberStyles.None, CultureInfo.InvariantCulture, out var id)
                ? id
                : null;
        }
        catch (IOException)
        {
            // The PID only improves the error message.
            return null;
        }
    }
}
