using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Cli.Apps;

/// <summary>Finds the name of the app that a command is about.</summary>
internal static class AppNameResolver
{
    private const string AppFlag = "--app";

    private static readonly string[] RootMarkers = [Appfile.FileName, nameof(Procfile), ".git"];

    /// <summary>For <c>deploy</c>: the flag's value, or else the Appfile's name, or else the directory's.</summary>
    /// <exception cref="InputException">That name is invalid.</exception>
    public static string ForDeploy(string? given, string directory) => Choose(given, directory, "--name");

    /// <summary>For <c>app</c>: like <see cref="ForDeploy"/>, but also in a subdirectory of a project.</summary>
    /// <example>
    /// In <c>shop/docs/api</c>, where <c>shop</c> has the Procfile, it is the first of <c>api</c>, <c>docs</c> and
    /// <c>shop</c> that has a release: a subdirectory may have been deployed as an app of its own.
    /// </example>
    /// <exception cref="InputException">The name is invalid or ambiguous.</exception>
    public static async Task<string> ForAppCommandAsync(
        string? given, string directory, IResourceClient client, string @namespace, CancellationToken stop)
    {
        var root = given is null ? FindProjectRoot(directory) : null;
        if (root is null || root == directory) return Choose(given, directory, AppFlag);

        // If the root declares a name, its directory's name is no candidate.
        var declared = Appfile.ReadName(root);
        var directories = SelfAndParents(directory).TakeWhile(one => one != root).ToList();
        if (declared is null) directories.Add(root);
        var deployed = await FindDeployedAsync();
        if (deployed is not null && declared is not null && deployed != declared)
        {
            throw new InputException(
                $"this directory may belong to the app \"{deployed}\" or \"{declared}\"; add {AppFlag}");
        }

        return deployed ?? declared ?? Choose(null, directory, AppFlag);

        async Task<string?> FindDeployedAsync()
        {
            foreach (var name in directories.Select(AppName.OfDirectory).Where(AppName.IsValid))
            {
                var releases = await new AppStore(client, @namespace, name).ReleasesAsync(stop);
                if (releases.Count > 0) return name;
            }

            return null;
        }
    }

    private static string Choose(string? given, string directory, string flag)
    {
        var name = given ?? Appfile.ReadName(directory) ?? AppName.OfDirectory(directory);
        return AppName.IsValid(name) ? name
            : throw new InputException($"\"{name}\" cannot be an app's name: set {flag} to {AppName.Rule}");
    }

    private static string? FindProjectRoot(string directory) => SelfAndParents(directory)
        .FirstOrDefault(one => RootMarkers.Any(marker => Path.Exists(Path.Combine(one, marker))));

    private static IEnumerable<string> SelfAndParents(string directory)
    {
        for (var current = directory; current is not null; current = Path.GetDirectoryName(current))
        {
            yield return current;
        }
    }
}
