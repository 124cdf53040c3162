using System.Runtime.CompilerServices;

namespace ControlPlane.Tests.Architecture;

/// <summary>The checkout the tests were built from.</summary>
internal static class Repository
{
    private static readonly string[] NotSource =
        ["bin", "obj", "node_modules", ".git", "artifacts", "TestResults", "BenchmarkDotNet.Artifacts"];

    public static string Root { get; } = FindRoot();

    public static string Read(string path) => File.ReadAllText(Path.Combine(Root, path));

    /// <summary>
    /// Returns the root-relative paths of the files under a directory that end with one of <paramref name="endings"/>.
    /// </summary>
    public static IEnumerable<string> Files(string directory, params string[] endings)
    {
        var start = Path.Combine(Root, directory);
        return !Directory.Exists(start) ? [] : Directory.EnumerateFiles(start, "*", SearchOption.AllDirectories)
            .Where(path => endings.Any(path.EndsWith))
            .Select(path => Path.GetRelativePath(Root, path))
            .Where(path => !path.Split('/').Any(NotSource.Contains))
            .Order(StringComparer.Ordinal);
    }

    private static string FindRoot([CallerFilePath] string thisFile = "")
    {
        var starts = (string[])
            [AppContext.BaseDirectory, Environment.CurrentDirectory, Path.GetDirectoryName(thisFile)!];
        foreach (var start in starts)
        {
            for (var directory = new DirectoryInfo(start); directory is not null; directory = directory.Parent)
            {
                if (File.Exists(Path.Combine(directory.FullName, "ControlPlane.sln"))) return directory.FullName;
            }
        }

        throw new InvalidOperationException($"ControlPlane.sln not found above {AppContext.BaseDirectory}");
    }
}
