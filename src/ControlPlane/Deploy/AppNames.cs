using System.Text.RegularExpressions;
using ControlPlane.Api.Clients;
using ControlPlane.Tooling.Apps;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Deploy;

/// <summary>Finds the name of the app that a command is about.</summary>
internal static partial class AppNames
{
    private static readonly string[] RootMarkers = [AppSettings.FileName, nameof(Procfile), ".git"];

    /// <summary>Returns the given name, or that in <c>Appfile.yaml</c>, or one derived from the directory's.</summary>
    public static string Of(string? given, string directory, string flag)
    {
        var name = given ?? AppSettings.ReadName(directory) ?? DerivedFrom(directory);
        return AppSettings.IsAppName(name) ? name
            : throw new UsageException($"\"{name}\" cannot be an app's name: set {flag} to {AppSettings.NameRule}");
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
            throw new UsageException($"this directory may belong to the app \"{name}\" or \"{declared}\"; add {Flag}");
        }

        return declared ?? Of(null, directory, Flag);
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
