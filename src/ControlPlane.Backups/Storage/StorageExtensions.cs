namespace ControlPlane.Backups.Storage;

/// <summary>For series of small files, in which each new one makes the earlier ones obsolete.</summary>
internal static class StorageExtensions
{
    /// <summary>Returns the names of the files. Empty if the directory does not exist.</summary>
    public static async Task<List<string>> ListNamesAsync(this IBackupStorage storage, CancellationToken stop)
    {
        try
        {
            return (await storage.ListAsync(stop)).ConvertAll(file => file.Name);
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    /// <summary>Deletes files in the order of their names, up to the first that is rejected.</summary>
    public static async Task DeleteWhereAllowedAsync(
        this IBackupStorage storage, IEnumerable<string> names, CancellationToken stop)
    {
        try
        {
            foreach (var name in names.Order(StringComparer.Ordinal)) await storage.DeleteAsync(name, stop);
        }
        catch (Exception denial) when (denial is IOException or UnauthorizedAccessException)
        {
            // A bucket with a retention policy keeps them. The pruning of backups reports any other cause.
        }
    }
}
