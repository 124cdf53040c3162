using System.Diagnostics;
using System.Text;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Git;

/// <summary>A local repository, which the user's own Git reads.</summary>
/// <param name="gitDirectory">Null to let Git find it from <paramref name="directory"/>.</param>
internal sealed class GitRepository(string directory, string? gitDirectory = null)
{
    private const string SubmoduleMode = "160000";

    public string DirectoryPath => directory;

    public string DirectoryName => Path.GetFileName(directory);

    /// <summary>
    /// Returns the repository for which Git has started this process. Removes the variables that name it, which would
    /// otherwise apply to submodules and exported files too.
    /// </summary>
    public static GitRepository TakeFromEnvironment()
    {
        var gitDirectory = Environment.GetEnvironmentVariable("GIT_DIR");
        Environment.SetEnvironmentVariable("GIT_DIR", null);
        Environment.SetEnvironmentVariable("GIT_WORK_TREE", null);
        return new(Environment.CurrentDirectory, gitDirectory);
    }

    /// <summary>Returns the ID of the commit that a branch, a tag or another revision names.</summary>
    public async Task<string> ResolveAsync(string revision, CancellationToken stop) =>
        (await RunAsync(["rev-parse", "--verify", "--end-of-options", $"{revision}^{{commit}}"], stop)).Trim();

    /// <summary>Returns a commit's short ID and subject.</summary>
    public async Task<string> DescribeAsync(string commit, CancellationToken stop) =>
        (await RunAsync(["log", "-1", "--no-show-signature", "--format=%h %s", commit], stop)).Trim();

    /// <summary>Returns the absolute path of <c>.git</c>.</summary>
    public async Task<string> GitDirectoryAsync(CancellationToken stop) =>
        (await RunAsync(["rev-parse", "--absolute-git-dir"], stop)).TrimEnd('\n');

    /// <summary>Returns this directory's path within the working tree. It is empty for the root.</summary>
    public async Task<string> PrefixAsync(CancellationToken stop) =>
        (await RunAsync(["rev-parse", "--show-prefix"], stop)).TrimEnd('\n', '/');

    /// <summary>Returns whether a commit's history has another, or null if a shallow clone does not show it.</summary>
    /// <param name="other">A full ID, which this repository need not have.</param>
    public async Task<bool?> ContainsAsync(string commit, string other, CancellationToken stop)
    {
        if (await HasAncestorAsync(commit, other)) return true;
        var isShallow = (await RunAsync(["rev-parse", "--is-shallow-repository"], stop)).Trim() == "true";
        return !isShallow || await HasAncestorAsync(other, commit) ? false : null;

        async Task<bool> HasAncestorAsync(string tip, string ancestor)
        {
            var history = await RunAsync(["rev-list", "--ignore-missing", "--end-of-options", tip, "--"], stop);
            return history.Split('\n', StringSplitOptions.RemoveEmptyEntries).Contains(ancestor);
        }
    }

    /// <summary>Writes the files of a commit and its submodules, and leaves the index and working tree alone.</summary>
    /// <param name="index">The path for a temporary index, outside <paramref name="target"/>.</param>
    public async Task ExportAsync(string commit, string target, string index, CancellationToken stop)
    {
        // Unlike `git archive`, a checkout has the files that are marked export-ignore.
        Directory.CreateDirectory(target);
        string[] settings = ["-c", "core.autocrlf=false", "-c", "core.sparseCheckout=false", "--work-tree", target];
        await RunAsync([.. settings, "read-tree", "--no-recurse-submodules", "--reset", "-u", commit], stop, index);
        File.Delete(index);
        var entries = await RunAsync(["ls-tree", "-r", "-z", "--full-tree", commit], stop);
        foreach (var entry in entries.Split('\0').Where(one => one.StartsWith(SubmoduleMode, StringComparison.Ordinal)))
        {
            // An entry is "MODE TYPE ID<tab>PATH".
            var fields = entry.Split('\t', 2);
            var path = fields[1];
            if (!Path.Exists(Path.Combine(directory, path, ".git")))
            {
                throw new UserException(
                    $"the submodule {path} is not checked out; run `git submodule update --init --recursive`");
            }

            var submodule = new GitRepository(Path.Combine(directory, path));
            await submodule.ExportAsync(fields[0].Split(' ')[2], Path.Combine(target, path), index, stop);
        }
    }

    /// <summary>Returns the value of a setting, or "".</summary>
    public async Task<string> GetAsync(string key, CancellationToken stop) =>
        (await RunAsync(["config", "--local", "--default", "", "--get", key], stop)).Trim();

    public Task SetAsync(string key, string value, CancellationToken stop) =>
        RunAsync(["config", "--local", key, value], stop);

    private Task<string> RunAsync(string[] arguments, CancellationToken stop, string? index = null)
    {
        var start = new ProcessStartInfo("git", arguments)
        {
            WorkingDirectory = directory,
            StandardOutputEncoding = Encoding.UTF8,
        };
        if (index is not null) start.Environment["GIT_INDEX_FILE"] = index;
        if (gitDirectory is not null) start.Environment["GIT_DIR"] = gitDirectory;
        return LocalProgram.RunAsync(
            start, $"git failed in {directory}", "there is no \"git\" on the PATH; install Git", stop);
    }
}
