namespace ControlPlane.Hosting;

/// <summary>
/// Locks an agent's data directory. Two agents would both adopt its pods and start each container twice.
/// </summary>
internal static class AgentFolder
{
    /// <summary>Acquires the lock, which is held until disposed or until the process exits for any reason.</summary>
    /// <exception cref="CommandException">Another agent holds the lock, or the directory is not writable.</exception>
    public static IDisposable Take(string folder)
    {
        var path = Path.Combine(folder, "lock");
        try
        {
            Directory.CreateDirectory(folder);
            var ignore = Path.Combine(folder, ".gitignore");
            if (!File.Exists(ignore)) File.WriteAllText(ignore, "*\n");
            // FileShare.None takes a kernel file lock, which is released when the process exits.
            return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException) when (File.Exists(path))
        {
            throw new CommandException(
                $"another agent is using {folder}; stop it, or choose another directory with --data");
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"cannot use {folder} as the agent's data directory: {refused.Message} Choose "
                + "a writable directory with --data.");
        }
    }
}
