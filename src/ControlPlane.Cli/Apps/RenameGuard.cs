using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Cli.Apps;

/// <summary>
/// Adding, changing or removing the Appfile's <c>name</c> makes the next deploy create another app, with empty volumes
/// and databases. This stops that deploy.
/// </summary>
internal static class RenameGuard
{
    /// <param name="origin">See <see cref="DeployFlags.Origin"/>. If null, only the directory's name counts.</param>
    /// <exception cref="UserException">The app is new, and its directory was deployed as an app with data.</exception>
    public static async Task RequireNoRenameAsync(
        AppStore store, string directory, string? origin, CancellationToken stop)
    {
        var isNew = await store.FindRecordedAsync(stop) is null;
        if (!isNew) return;
        var releases = await store.Client.ListAsync(ConfigMap.Resource, new(store.Namespace, AppRelease.Label), stop);
        var earlier = releases.Items.Where(release => MayBeFrom(directory, release) || MayHave(origin, release))
            .Select(release => AppRelease.Of(release).Version)
            .FirstOrDefault(version => HasData(version) && (IsFrom(directory, version) || Has(origin, version)));
        if (earlier is null) return;
        var source = Has(origin, earlier) ? "this directory of the repository" : "a directory of this name";
        throw new UserException($"{source} was deployed as the app \"{earlier.Name}\", whose data "
            + $"\"{store.Name}\" would not get. Set `name: {earlier.Name}` in {Appfile.FileName}, or deploy with "
            + $"--name {store.Name} once to create a separate app");
    }

    private static bool HasData(AppVersion version) => version.Claims.Any() || version.Settings.Databases.Count > 0;

    // An app is either named after its directory, or its settings record the directory.
    private static bool IsFrom(string directory, AppVersion version) => version.Name == AppName.OfDirectory(directory)
        || version.Settings.DirectoryName == Path.GetFileName(directory);

    private static bool Has(string? origin, AppVersion version) =>
        origin is not null && version.Flags.GetValueOrDefault(DeployFlags.Origin) == origin;

    private static bool MayHave(string? origin, ResourceObject release) =>
        origin is not null && release.Content.Span.IndexOf(Encoding.UTF8.GetBytes(origin.Split('/')[0])) >= 0;

    // Like IsFrom, but without parsing: a damaged release of an unrelated app must not stop this one.
    private static bool MayBeFrom(string directory, ResourceObject release) =>
        release.Name.StartsWith($"{AppName.OfDirectory(directory)}.", StringComparison.Ordinal)
        || release.Content.Span.IndexOf(Encoding.UTF8.GetBytes(AppSettings.DirectoryKey)) >= 0;
}
