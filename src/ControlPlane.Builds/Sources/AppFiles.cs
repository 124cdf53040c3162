using ControlPlane.Apps.Settings;

namespace ControlPlane.Builds.Sources;

/// <summary>Selects the files of an app's directory that go into its image.</summary>
internal static class AppFiles
{
    /// <summary>Returns sorted relative paths, each after its parent. Symbolic links are not followed.</summary>
    /// <param name="skipped">Receives the data directories left out, unless they have a default name.</param>
    public static List<string> List(string root, CancellationToken cancellationToken, List<string>? skipped = null)
    {
        var ignore = new DockerIgnore(LineFile.Read(Path.Combine(root, ".dockerignore")));
        var paths = new List<string>();
        Add(new(root), "");
        return paths;

        void Add(DirectoryInfo directory, string prefix)
        {
            cancellationToken.ThrowIfCancellationRequested();
            foreach (var entry in directory.EnumerateFileSystemInfos().OrderBy(one => one.Name, StringComparer.Ordinal))
            {
                var child = entry.LinkTarget is null ? entry as DirectoryInfo : null;
                if (entry.Name is ".git" or ".controlplane" or ".controlplane-agent") continue;
                var path = prefix + entry.Name;
                var isExcluded = ignore.Excludes(path);
                if (child is not null && IsDataDirectory(child.FullName))
                {
                    if (!isExcluded) skipped?.Add(path);
                    continue;
                }

                paths.Add(path);
                if (child is not null && (!isExcluded || ignore.MayHaveExceptionsIn(path))) Add(child, $"{path}/");

                // An excluded directory stays if an exception has added a file below it.
                if (isExcluded && paths[^1] == path) paths.RemoveAt(paths.Count - 1);
            }
        }
    }

    // `dev` often runs in the app's directory, and its data includes the cluster's keys.
    private static bool IsDataDirectory(string path) =>
        File.Exists(Path.Combine(path, "pki", "ca.key")) || File.Exists(Path.Combine(path, "agent-id"))
        || (File.Exists(Path.Combine(path, "ca.key")) && File.Exists(Path.Combine(path, "admin.key")));
}
