namespace ControlPlane.Cli.Hosting;

/// <summary>
/// Locks an agent's data directory. Two agents would both adopt its pods and start each container twice.
/// </summary>
internal static class AgentDirectoryLock
{
    /// <summary>Acquires the lock, which is held until disposed or until the process exits for any reason.</summary>
    /// <exception cref="UserException">Another agent holds the lock, or the directory is not writable.</exception>
    public static IDisposable Acquire(string directory)
    {
        var path = Path.Combine(directory, "lock");
        try
        {
            Directory.CreateDirectory(directory);
            var ignore = Path.Combine(directory, ".gitignore");
            if (!File.Exists(ignore)) File.WriteAllText(ignore, "*\n");
            // FileShare.None takes a kernel file lock, which is released when the process exits.
            return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException) when (File.Exists(path))
        {
            throw new UserException(
                $"another agent is using {directory}; stop it, or choose another directory with --data");
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            throw new UserException(
                $"cannot use {directory} as the agent's data directory: {rejected.Message} Choose "
                + "a writable directory with --data.");
        }
    }
}
