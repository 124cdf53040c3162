namespace ControlPlane.Api.Kinds.ConfigMaps;

/// <summary>A release of ControlPlane that added features.</summary>
/// <param name="Name">The major and minor version, as in <c>controlplane feature enable 0.3</c>.</param>
/// <param name="VersionLevel">
/// The level that its servers report. Each release has a new one, so the level shows which features a server knows.
/// </param>
internal sealed record ProductRelease(string Name, int VersionLevel)
{
    public static ProductRelease V02 { get; } = new("0.2", VersionLevel: 3);

    public static ProductRelease V03 { get; } = new("0.3", VersionLevel: 4);

    public static ProductRelease V04 { get; } = new("0.4", VersionLevel: 5);

    public static ProductRelease V05 { get; } = new("0.5", VersionLevel: 6);

    public static ProductRelease V06 { get; } = new("0.6", VersionLevel: 7);

    public static ProductRelease V07 { get; } = new("0.7", VersionLevel: 8);
}
