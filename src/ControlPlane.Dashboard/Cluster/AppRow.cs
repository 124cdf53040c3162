using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Apps;

namespace ControlPlane.Dashboard.Cluster;

/// <param name="Releases">Newest first, and never empty.</param>
public sealed record AppRow(AppKey Key, Uri? Url, ImmutableArray<ReleaseRow> Releases)
{
    public ReleaseRow Current => Releases[0];

    public static ImmutableArray<AppRow> Among(IEnumerable<ResourceObject> apps,
        IEnumerable<ResourceObject> configMaps, IEnumerable<ResourceObject> ingresses, IAppAccess access)
    {
        var ingressByApp = ingresses.ToDictionary(ingress => new AppKey(ingress.Namespace!, ingress.Name));
        var recordsByApp = configMaps.ToLookup(map => new AppKey(map.Namespace!, map.Name.Split('.')[0]));
        return
        [
            .. (from app in apps
                let key = new AppKey(app.Namespace!, app.Name)
                let releases = access.ReleasesOf(app.As<App>(), recordsByApp[key]).Reverse().ToImmutableArray()
                where !releases.IsEmpty
                let ingress = ingressByApp.GetValueOrDefault(key)
                let url = ingress is null ? null : access.UrlOf(ingress)
                select new AppRow(key, url, releases)).OrderBy(row => row.Key.Address, StringComparer.Ordinal),
        ];
    }
}
