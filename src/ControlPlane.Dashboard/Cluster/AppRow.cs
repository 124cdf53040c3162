using System.Collections.Immutable;

namespace ControlPlane.Dashboard.Cluster;

/// <param name="Releases">Newest first, and never empty.</param>
public sealed record AppRow(AppKey Key, Uri? Url, ImmutableArray<ReleaseRow> Releases)
{
    public ReleaseRow Current => Releases[0];

    public static ImmutableArray<AppRow> Among(
        IEnumerable<ResourceObject> configMaps, IEnumerable<ResourceObject> ingresses, IAppAccess access)
    {
        var ingressByApp = ingresses.ToDictionary(ingress => new AppKey(ingress.Namespace!, ingress.Name));
        return [.. configMaps.Select(access.ReleaseOf).OfType<ReleaseRow>().GroupBy(release => release.App)
            .OrderBy(app => app.Key.Address, StringComparer.Ordinal)
            .Select(app => new AppRow(
                app.Key, ingressByApp.TryGetValue(app.Key, out var ingress) ? access.UrlOf(ingress) : null,
                [.. app.OrderByDescending(release => release.Number)]))];
    }
}
