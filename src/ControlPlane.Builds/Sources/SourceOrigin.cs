using ControlPlane.Builds.Planning;

namespace ControlPlane.Builds.Sources;

/// <summary>Identifies an app's source in every clone, as <c>ROOT_COMMIT/SUBDIRECTORY</c>.</summary>
internal static class SourceOrigin
{
    /// <returns>Null outside a repository, and before its first commit.</returns>
    /// <exception cref="UserException">Git failed.</exception>
    public static async Task<string?> ReadAsync(DeployRequest request, CancellationToken stop)
    {
        var directory = request.Directory;
        if (request.Push is { } push)
        {
            return Join(await FindRootAsync(directory, push.GitDirectory, push.Commit, stop), push.Subdirectory);
        }

        if (GitIgnoredFiles.FindWorkTree(directory) is not { } workTree) return null;
        var gitDirectory = Path.Combine(workTree, ".git");
        string[] arguments = ["--git-dir", gitDirectory, "--work-tree", workTree, "rev-parse", "--show-prefix"];
        var prefix = await GitIgnoredFiles.RunAsync(directory, arguments, stop);
        return Join(await FindRootAsync(directory, gitDirectory, "HEAD", stop), prefix.TrimEnd('\n', '/'));
    }

    private static string? Join(string root, string subdirectory) => root == "" ? null : $"{root}/{subdirectory}";

    // Following first parents gives one root, which a merge of another history does not change.
    private static async Task<string> FindRootAsync(
        string directory, string gitDirectory, string revision, CancellationToken stop)
    {
        string[] arguments =
        [
            "--git-dir", gitDirectory, "rev-list", "--max-parents=0", "--first-parent", "--ignore-missing",
            "--end-of-options", revision, "--",
        ];
        return (await GitIgnoredFiles.RunAsync(directory, arguments, stop)).Trim();
    }
}
