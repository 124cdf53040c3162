using System.Globalization;
using ControlPlane.Cli;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>A moment of a database's claim. A VolumeRestore selects it by <see cref="BackupName"/> (ADR 202).</summary>
/// <param name="Time">Null for the end of the archive.</param>
internal sealed record RecoveryTarget(string Claim, DateTimeOffset? Time)
{
    private const string Latest = "latest", NameFormat = "yyyyMMdd-HHmmss-ffffff";

    public string BackupName =>
        $"{Claim}.at-{Time?.UtcDateTime.ToString(NameFormat, CultureInfo.InvariantCulture) ?? Latest}";

    /// <exception cref="InputException">It is not an age or a time with a zone.</exception>
    public static RecoveryTarget OfFlag(string claim, string text)
    {
        if (text == Latest) return new(claim, null);

        // The only age without a unit, and more likely a script's mistake.
        if (text.Trim() == "0") throw new InputException($"--time: \"0\" is not a time; did you mean {Latest}?");
        return new(claim, TimeArgument.Parse("--time", text, TimeProvider.System.GetUtcNow(), Latest));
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
}
