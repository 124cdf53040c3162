using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace ControlPlane.Harness;

/// <summary>The checkout the tests were built from.</summary>
internal static class Repository
{
    private static readonly string[] NotSource =
        ["bin", "obj", "node_modules", ".git", "artifacts", "TestResults", "BenchmarkDotNet.Artifacts"];

    // Many tests search all sources. Other files may be rewritten as golden files.
    private static readonly ConcurrentDictionary<string, string> Sources = new();

    public static string Root { get; } = FindRoot();

    public static string Read(string path) =>
        path.EndsWith(".cs", StringComparison.Ordinal) ? Sources.GetOrAdd(path, ReadFile) : ReadFile(path);

    /// <summary>
    /// Returns the root-relative paths of the files under a directory that end with one of <paramref name="endings"/>.
    /// </summary>
    public static IEnumerable<string> Files(string directory, params string[] endings)
    {
        var start = Path.Combine(Root, directory);
        if (!Directory.Exists(start)) return [];
        return SourceFilesUnder(start)
            .Where(path => endings.Any(ending => path.EndsWith(ending, StringComparison.Ordinal)))
            .Select(path => Path.GetRelativePath(Root, path))
            .Order(StringComparer.Ordinal);
    }

    private static string ReadFile(string path) => File.ReadAllText(Path.Combine(Root, path));

    private static IEnumerable<string> SourceFilesUnder(string directory)
    {
        var nested = Directory.EnumerateDirectories(directory).Where(IsSource).SelectMany(SourceFilesUnder);
        return Directory.EnumerateFiles(directory).Where(IsSource).Concat(nested);
    }

    private static bool IsSource(string path) => !NotSource.Contains(Path.GetFileName(path));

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
