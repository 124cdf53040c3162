namespace ControlPlane.Apps.Settings;

/// <summary>
/// The values of the settings that an Appfile leaves out. Releases do not store them, so changing one changes existing
/// apps. Those that differ between databases are in <see cref="Engines.DatabaseEngine"/>.
/// </summary>
internal static class SettingDefaults
{
    /// <summary>Of a process, a build or a database.</summary>
    public const string CpuRequest = "50m";

    /// <summary>Without the setting <c>memory</c>, there is no limit.</summary>
    public const string ProcessMemoryRequest = "64Mi", DatabaseMemoryRequest = "128Mi";

    public const string VolumeSize = "1Gi";

    public const string BuildCacheSize = "2Gi";

    public const string BackupSchedule = "0 3 * * *";

    public const string TimeZone = "UTC";
}
