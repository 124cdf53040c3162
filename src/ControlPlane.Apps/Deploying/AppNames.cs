using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Deploying;

/// <summary>Finds the name of the app that a command is about.</summary>
internal static partial class AppNames
{
    private static readonly string[] RootMarkers = [AppSettings.FileName, nameof(Procfile), ".git"];

    /// <summary>Returns the given name, or that in <c>Appfile.yaml</c>, or one derived from the directory's.</summary>
    public static string Of(string? given, string directory, string flag)
    {
        var name = given ?? AppSettings.ReadName(directory) ?? DerivedFrom(directory);
        return AppSettings.IsAppName(name) ? name
            : throw new InputException($"\"{name}\" cannot be an app's name: set {flag} to {AppSettings.NameRule}");
    }

    /// <summary>Like <see cref="Of"/>, but the directory may be a subdirectory of the project.</summary>
    public static async Task<string> FindAsync(
        string? given, string directory, IResourceClient client, string @namespace, CancellationToken stop)
    {
        const string Flag = "--app";
        var path = given is null ? PathToRoot(directory) : [];
        if (path.Count < 2) return Of(given, directory, Flag);

        // A subdirectory may have been deployed as an app of its own.
        var declared = AppSettings.ReadName(path[^1]);
        foreach (var name in path.SkipLast(declared is null ? 0 : 1).Select(DerivedFrom).Where(AppSettings.IsAppName))
        {
            if ((await new AppStore(client, @namespace, name).ReleasesAsync(stop)).Count == 0) continue;
            if (declared is null || declared == name) return name;
            throw new InputException($"this directory may belong to the app \"{name}\" or \"{declared}\"; add {Flag}");
        }

        return declared ?? Of(null, directory, Flag);
    }

    /// <summary>Stops the first deploy under a changed name, which would start without the app's data.</summary>
    public static async Task RequireNoRenameAsync(AppStore store, string directory, CancellationToken stop)
    {
        if ((await store.ReleasesAsync(stop)).Count > 0) return;
        var releases = await store.Client.ListAsync(ConfigMap.Resource, new(store.Namespace, AppRelease.Label), stop);
        var other = releases.Items.Where(MayBeOfDirectory).Select(one => AppRelease.Of(one).Version)
            .Where(version => version.Claims.Any() || AppDatabase.AllOf(version).Count > 0)
            .FirstOrDefault(version => version.Name == DerivedFrom(directory)
                || version.Settings.Document.Text(AppSettings.DirectoryKey) == Path.GetFileName(directory));
        if (other is null) return;
        throw new UserException($"a directory of this name was deployed as the app \"{other.Name}\", whose data "
            + $"\"{store.Name}\" would not get. Set `name: {other.Name}` in {AppSettings.FileName}, or deploy with "
            + $"--name {store.Name} once to create a separate app");

        // A damaged release of an unrelated app must not stop this one.
        bool MayBeOfDirectory(ResourceObject release) =>
            release.Name.StartsWith($"{DerivedFrom(directory)}.", StringComparison.Ordinal)
            || release.Content.Span.IndexOf(Encoding.UTF8.GetBytes(AppSettings.DirectoryKey)) >= 0;
    }

    // The directory and its parents up to the project's root, or none if it is not in a project.
    private static List<string> PathToRoot(string directory)
    {
        var path = new List<string>();
        for (var current = directory; current is not null; current = Path.GetDirectoryName(current))
        {
            path.Add(current);
            if (RootMarkers.Any(marker => Path.Exists(Path.Combine(current, marker)))) return path;
        }

        return [];
    }

    private static string DerivedFrom(string directory) =>
        NotInName().Replace(Path.GetFileName(directory).ToLowerInvariant(), "-").Trim('-');

    [GeneratedRegex("[^a-z0-9]+")]
    private static partial Regex NotInName();
}
