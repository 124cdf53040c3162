namespace ControlPlane.Platform;

internal static class HardLinks
{
    /// <summary>Returns false for any failure, such as a file system without hard links.</summary>
    public static bool TryCreate(string existing, string created)
    {
        try
        {
            File.CreateHardLink(created, existing);
            return true;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
