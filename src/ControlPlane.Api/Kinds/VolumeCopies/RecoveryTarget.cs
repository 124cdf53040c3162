using System.Globalization;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>A moment of a claim's data. A restore selects it by <see cref="BackupName"/> (ADR 202, 245).</summary>
/// <param name="Time">Null for the latest state.</param>
/// <param name="History">A <see cref="BackupHistory.Id"/>, or null to let the server choose.</param>
internal sealed record RecoveryTarget(string Claim, DateTimeOffset? Time, string? History = null)
{
    public const string Latest = "latest";

    /// <summary>
    /// On a DatabaseServer or a VolumeRestore: the UID that the namespace of its source must have. Admission sets it on
    /// a DatabaseServer, which may read its source long after that was authorized.
    /// </summary>
    public const string NamespaceUidAnnotation = "controlplane.dev/source-namespace-uid";

    private const string Infix = ".at-", NameFormat = "yyyyMMdd-HHmmss-ffffff";

    public string BackupName =>
        $"{Claim}{Infix}{Time?.UtcDateTime.ToString(NameFormat, CultureInfo.InvariantCulture) ?? Latest}"
        + (History is null ? "" : $".{History}");

    /// <returns>Null for any other name.</returns>
    public static RecoveryTarget? OfBackupName(string? name)
    {
        var index = name?.LastIndexOf(Infix, StringComparison.Ordinal) ?? -1;
        if (index < 1) return null;
        var moment = name![(index + Infix.Length)..];

        // A DatabaseServer may also have a time of RFC 3339, which is no valid name.
        if (Timestamps.TryParse(moment, out var written)) return new(name[..index], written);
        var parts = moment.Split('.', 2);
        var target = new RecoveryTarget(name[..index], null, parts.ElementAtOrDefault(1));
        if (parts[0] == Latest) return target;
        return DateTimeOffset.TryParseExact(
            parts[0], NameFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? target with { Time = time } : null;
    }
}
