namespace ControlPlane.Apps.Settings;

/// <summary>
/// The values of the settings that an Appfile leaves out. Releases do not store them, so changing one changes existing
/// apps. Those of databases are in <c>DatabaseObjects</c>.
/// </summary>
internal static class SettingDefaults
{
    /// <summary>Of a process or a build.</summary>
    public const string CpuRequest = "50m";

    /// <summary>Without the setting <c>memory</c>, there is no limit.</summary>
    public const string ProcessMemoryRequest = "64Mi";

    /// <summary>Fits the heap that <see cref="JvmLauncher"/> gives a process without a limit.</summary>
    public const string JvmMemoryRequest = "512Mi";

    /// <summary>The script through which the commands of a JVM app run.</summary>
    public const string JvmLauncher = "/app/.local/bin/jvm-env";

    public const string VolumeSize = "1Gi";

    /// <summary>In UTC, as for a database.</summary>
    public const string VolumeBackup = "0 3 * * *";

    public const long MigrationSeconds = 60 * 60;

    /// <summary>A run that hangs would otherwise suppress all later ones.</summary>
    public const long ScheduleSeconds = 24 * 60 * 60;

    public const string BuildCacheSize = "2Gi";

    public const string TimeZone = "UTC";
}
