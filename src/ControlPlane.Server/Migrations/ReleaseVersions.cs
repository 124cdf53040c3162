namespace ControlPlane.Server.Migrations;

/// <summary>Compares releases. A development build counts as the release that it leads to.</summary>
internal static class ReleaseVersions
{
    /// <summary>The earliest release that runs beside this one.</summary>
    public static Version Previous { get; } = new(0, 7);

    public static Version Current { get; } = Parse(Product.Version)!;

    /// <summary>Returns false also for a string that is no version, as on a Node that has no agent.</summary>
    /// <param name="version">Such as <c>v0.7.0-dev</c>.</param>
    public static bool IsBefore(string? version, Version release) => Parse(version) is { } known && known < release;

    private static Version? Parse(string? version) =>
        Version.TryParse(version?.TrimStart('v').Split('-', '+')[0], out var parsed)
            ? new Version(parsed.Major, parsed.Minor) : null;
}
