namespace ControlPlane.Builds.Planning;

/// <summary>The push that a deploy serves. The remote helper passes it as a hidden flag of <c>deploy</c>.</summary>
/// <param name="Commit">The full ID.</param>
/// <param name="GitDirectory">The absolute path of the repository that has the commit.</param>
internal sealed record GitPush(string Commit, bool IsForced, string GitDirectory)
{
    public const string Flag = "--git-push";

    /// <summary>Reads the result of <see cref="ToString"/>.</summary>
    public static GitPush Parse(string text) => text.Split(':', 2) is [var commit, var directory]
        ? new(commit.TrimStart('+'), commit.StartsWith('+'), directory)
        : throw new InputException($"{Flag} is for `git push`; see `controlplane app remote --help`");

    public override string ToString() => $"{(IsForced ? "+" : "")}{Commit}:{GitDirectory}";
}
