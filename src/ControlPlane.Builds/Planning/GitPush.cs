namespace ControlPlane.Builds.Planning;

/// <summary>The push that a deploy serves. The remote helper passes it as a hidden flag of <c>deploy</c>.</summary>
/// <param name="Commit">The full ID.</param>
/// <param name="GitDirectory">The absolute path of the repository that has the commit.</param>
internal sealed record GitPush(string Commit, bool IsForced, string GitDirectory)
{
    public const string Flag = "--git-push";

    /// <summary>The app's directory in the repository, without a slash at either end.</summary>
    public string Subdirectory { get; init; } = "";

    /// <summary>Reads the result of <see cref="ToString"/>.</summary>
    public static GitPush Parse(string text) => text.Split(':', 3) is [var commit, var path, var directory]
        ? new(commit.TrimStart('+'), commit.StartsWith('+'), directory) { Subdirectory = Uri.UnescapeDataString(path) }
        : throw new InputException($"{Flag} is for `git push`; see `controlplane app remote --help`");

    public override string ToString() =>
        $"{(IsForced ? "+" : "")}{Commit}:{Uri.EscapeDataString(Subdirectory)}:{GitDirectory}";
}
