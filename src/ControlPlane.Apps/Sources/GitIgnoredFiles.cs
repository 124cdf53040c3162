using System.Diagnostics;
using System.Text;
using ControlPlane.Apps.Settings;
using ControlPlane.Cli;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Sources;

/// <summary>Finds out which files of a directory Git ignores.</summary>
internal static class GitIgnoredFiles
{
    /// <summary>Returns a test for relative paths. It also holds for what is below an ignored directory.</summary>
    /// <param name="paths">The directory's files. Submodules among them have rules of their own.</param>
    public static async Task<Func<string, bool>> ReadAsync(
        string root, IEnumerable<string> paths, CancellationToken stop)
    {
        List<Func<string, bool>> tests = [await ReadRepositoryAsync(root, stop)];
        foreach (var module in paths.Where(path => Path.Exists(Path.Combine(root, path, ".git"))))
        {
            var prefix = $"{module}/";
            var isIgnored = await ReadRepositoryAsync(Path.Combine(root, module), stop);
            tests.Add(path => path.StartsWith(prefix, StringComparison.Ordinal) && isIgnored(path[prefix.Length..]));
        }

        return path => tests.Exists(test => test(path));
    }

    private static async Task<Func<string, bool>> ReadRepositoryAsync(string root, CancellationToken stop)
    {
        // Only Git knows the rules of parent directories and of the user, and which files are tracked anyway.
        string[] arguments =
        [
            "-c", "core.fsmonitor=false",
            "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory",
        ];
        var start = new ProcessStartInfo("git", arguments)
        {
            WorkingDirectory = root,
            StandardOutputEncoding = Encoding.UTF8,
        };
        try
        {
            var listed = await LocalProgram.RunAsync(start, "git failed", "git is not installed", stop);
            var ignored = listed.Split('\0').Select(path => path.TrimEnd('/')).ToHashSet();
            return path => ignored.Contains(".") || path.Split('/').Index()
                .Any(part => ignored.Contains(string.Join('/', path.Split('/')[..(part.Index + 1)])));
        }
        catch (UserException)
        {
            // Not a repository, or no Git.
            return new DockerIgnore(LineFile.Read(Path.Combine(root, ".gitignore")).Select(Translate)).Excludes;
        }
    }

    // In Git, a pattern without an inner slash matches at any depth.
    private static (string Place, string Text) Translate((string Place, string Text) line)
    {
        var glob = line.Text.TrimStart('!');
        var negation = line.Text.StartsWith('!') ? "!" : "";
        return (line.Place, glob.TrimEnd('/').Contains('/') ? line.Text : $"{negation}**/{glob}");
    }
}
