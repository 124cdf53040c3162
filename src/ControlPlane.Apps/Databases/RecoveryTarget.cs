using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>A moment of a database's claim. A VolumeRestore selects it by <see cref="BackupName"/> (ADR 202).</summary>
/// <param name="Time">Null for the end of the archive.</param>
internal sealed partial record RecoveryTarget(string Claim, DateTimeOffset? Time)
{
    private const string Latest = "latest", NameFormat = "yyyyMMdd-HHmmss-ffffff";

    public string BackupName =>
        $"{Claim}.at-{Time?.UtcDateTime.ToString(NameFormat, CultureInfo.InvariantCulture) ?? Latest}";

    /// <exception cref="InputException">It is not a time with a zone.</exception>
    public static RecoveryTarget OfFlag(string claim, string text)
    {
        if (text == Latest) return new(claim, null);
        if (TimeWithZone().IsMatch(text) && DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var time))
        {
            return new(claim, time);
        }

        throw new InputException(
            $"--time: \"{text}\" is not a time with a zone; use one such as 2030-01-31T14:05:00+01:00, or {Latest}");
    }

    /// <returns>Null for any other name.</returns>
    public static RecoveryTarget? OfBackupName(string? name)
    {
        if (name?.Split(".at-") is not [var claim, var text]) return null;
        if (text == Latest) return new(claim, null);
        return DateTimeOffset.TryParseExact(
            text, NameFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? new(claim, time) : null;
    }

    [GeneratedRegex(@"^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)? ?(Z|[+-]\d\d(:?\d\d)?)\z")]
    private static partial Regex TimeWithZone();
}
