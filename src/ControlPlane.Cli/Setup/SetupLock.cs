namespace ControlPlane.Cli.Setup;

/// <summary>Keeps two runs of <c>setup</c> on one host apart, also of different releases.</summary>
internal static class SetupLock
{
    private const string LockPath = "/run/controlplane-setup.lock";

    /// <summary>Returns null if another run has it.</summary>
    public static FileStream? AcquireOrNull()
    {
        try
        {
            return new FileStream(LockPath, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException) when (File.Exists(LockPath))
        {
            return null;
        }
    }
}
