namespace ControlPlane.Images.Publishing;

/// <summary>Creates temporary directories for sources and layers, which can have gigabytes.</summary>
internal static class StagingDirectory
{
    /// <summary>Returns a private directory. Linux often keeps /tmp in memory, so the default is /var/tmp.</summary>
    public static DirectoryInfo Create(string prefix)
    {
        var isChosen = Environment.GetEnvironmentVariable("TMPDIR") is { Length: > 0 };
        if (!OperatingSystem.IsLinux() || isChosen) return Directory.CreateTempSubdirectory(prefix);
        try
        {
            const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
            return Directory.CreateDirectory($"/var/tmp/{prefix}{Guid.NewGuid():n}", OwnerOnly);
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException)
        {
            return Directory.CreateTempSubdirectory(prefix);
        }
    }
}
