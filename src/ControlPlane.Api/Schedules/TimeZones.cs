using System.Diagnostics.CodeAnalysis;

namespace ControlPlane.Api.Schedules;

/// <summary>Looks up time zones by IANA name in the host's tz database.</summary>
public static class TimeZones
{
    /// <summary>Finds the zone for a <c>spec.timeZone</c> value. Null means UTC.</summary>
    public static bool TryFind(string? name, [NotNullWhen(true)] out TimeZoneInfo? zone)
    {
        zone = null;
        if (name is null or "UTC" or "Etc/UTC")
        {
            zone = TimeZoneInfo.Utc;
            return true;
        }

        // Names become file paths, so reject path traversal, and also non-IANA names such as Windows IDs.
        if (name.Length == 0 || name[0] is '/' or '.' || name.Contains("..") || name.Contains('\\')
            || name.Contains(' '))
        {
            return false;
        }

        // .NET's cache ignores case, so a wrongly cased name would be found after the correct one has been used.
        if (TimeZoneInfo.TryFindSystemTimeZoneById(name, out var found) && found.Id == name) zone = found;
        return zone is not null;
    }
}
