using System.Diagnostics;
using System.Text;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Builds.Sources;

/// <summary>
/// Asks Git which files of a directory it ignores. Only Git knows the rules of parent directories and of the user, and
/// which files are tracked anyway. The repository may be a stranger's, so nothing that it configures is run.
/// </summary>
internal static class GitIgnoredFiles
{
    private const string Remedy = "list the files to leave out in a .dockerignore";

    // Git sets these for a hook, and they describe that hook's repository.
    private static readonly string[] RepositoryVariables =
        ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR", "GIT_OBJECT_DIRECTORY"];

    /// <summary>Returns a test for relative paths. It also holds for what is below an ignored directory.</summary>
    /// <param name="paths">The directory's files, each after its parent. Submodules have rules of their own.</param>
    /// <exception cref="UserException">Git failed, or there are rules and Git is not installed.</exception>
    public static async Task<Func<string, bool>> ReadAsync(
        string root, IReadOnlyList<string> paths, CancellationToken stop)
    {
        var workTree = FindWorkTree(root);
        var modules = paths.Where(path => IsWorkTree(Path.Combine(root, path))).ToList();
        var hasRules = workTree is not null || paths.Any(path => Path.GetFileName(path) == ".gitignore");
        if (!hasRules && modules.Count == 0 && Launcher.Find("git") is null) return _ => false;

        var listed = workTree is null
            ? await ListWithoutRepositoryAsync(root, stop)
            : await ListAsync(root, workTree, Path.Combine(workTree, ".git"), stop);

        // An enclosing repository ignores this directory, or one above it.
        if (listed.Any(path => path.Split('/')[0] is "." or "..")) return _ => true;
        var ignored = listed.ToHashSet();
        foreach (var module in modules.Where(module => !IsIgnored(module)))
        {
            var directory = Path.Combine(root, module);
            var inModule = await ListAsync(directory, directory, Path.Combine(directory, ".git"), stop);
            ignored.UnionWith(inModule.Select(path => path == "." ? module : $"{module}/{path}"));
        }

        return IsIgnored;

        bool IsIgnored(string path) =>
            ignored.Contains(path) || (path.LastIndexOf('/') is var slash and > 0 && IsIgnored(path[..slash]));
    }

    /// <summary>Git's own search rejects another user's repository, as its configuration can name programs.</summary>
    public static string? FindWorkTree(string root)
    {
        for (var directory = new DirectoryInfo(root); directory is not null; directory = directory.Parent)
        {
            if (directory.LinkTarget is not null) directory = new(directory.ResolveLinkTarget(true)!.FullName);
            if (IsWorkTree(directory.FullName)) return directory.FullName;
        }

        return null;
    }

    private static bool IsWorkTree(string directory) =>
        Path.Exists(Path.Combine(directory, ".git")) && new DirectoryInfo(directory).LinkTarget is null;

    private static async Task<List<string>> ListWithoutRepositoryAsync(string root, CancellationToken stop)
    {
        var empty = Directory.CreateTempSubdirectory("controlplane-git-");
        try
        {
            await RunAsync(root, ["init", "--quiet", "--bare", "--template=", empty.FullName], stop);
            return await ListAsync(root, root, empty.FullName, stop);
        }
        finally
        {
            empty.Delete(recursive: true);
        }
    }

    /// <returns>Paths relative to <paramref name="directory"/>. A directory stands for all that is below it.</returns>
    private static async Task<List<string>> ListAsync(
        string directory, string workTree, string gitDirectory, CancellationToken stop)
    {
        // The second pathspec matches nothing. Without it, Git fails two levels below an ignored directory.
        string[] arguments =
        [
            "--git-dir", Path.GetFullPath(gitDirectory), "--work-tree", Path.GetFullPath(workTree),
            "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory", "--", ".", ":/.git",
        ];
        var listed = await RunAsync(directory, arguments, stop);
        return [.. listed.Split('\0', StringSplitOptions.RemoveEmptyEntries).Select(path => path.TrimEnd('/'))];
    }

    /// <summary>Runs a command that only reads the index or the commits.</summary>
    public static Task<string> RunAsync(string directory, string[] arguments, CancellationToken stop)
    {
        // `ls-files` writes no index and reads no file's content, so it runs no hook or filter. That leaves the file
        // system monitor, and the transport with which a partial clone fetches an object. Git before 2.35 would take
        // `core.fsmonitor=false` for a program's name.
        var start = new ProcessStartInfo("git", ["-c", "core.fsmonitor=", .. arguments])
        {
            WorkingDirectory = directory,
            StandardOutputEncoding = Encoding.UTF8,
        };

        // A remote can have a protocol of any name, even an empty one, so the only allowed one must be unpredictable.
        start.Environment["GIT_ALLOW_PROTOCOL"] = $"{Guid.NewGuid():n}";
        start.Environment["GIT_LITERAL_PATHSPECS"] = "0";
        foreach (var variable in RepositoryVariables) start.Environment.Remove(variable);
        return LocalProgram.RunAsync(
            start, $"cannot tell which files of {directory} Git ignores; fix the following, or {Remedy}",
            $"only Git can tell which files it ignores, and there is no \"git\" on the PATH; install it, or {Remedy}",
            stop);
    }
}
