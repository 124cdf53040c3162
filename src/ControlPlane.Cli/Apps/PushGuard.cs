using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Planning;
using ControlPlane.Cli.Git;

namespace ControlPlane.Cli.Apps;

/// <summary>Rejects a push that would take the deployed commit out of the app, as Git does for a branch.</summary>
internal static class PushGuard
{
    /// <param name="current">Null if the app has no release. Only a check under the app's lock is final.</param>
    /// <param name="pushed">The settings of the pushed commit.</param>
    /// <returns>A warning, or null.</returns>
    /// <exception cref="UserException">The push is neither a fast-forward nor forced.</exception>
    public static async Task<string?> CheckAsync(
        GitPush? push, AppRelease? current, AppSettings pushed, CancellationToken stop)
    {
        if (push is null || push.IsForced || current is null) return null;
        var release = $"v{current.Number} ({current.Description}, by {current.User})";
        var flags = current.Version.Flags;
        if (!flags.TryGetValue(DeployFlags.Commit, out var deployed))
        {
            return $"{release} records no commit, so this push may lack its changes";
        }

        var repository = new GitRepository(push.GitDirectory, push.GitDirectory);
        var isContained = await repository.ContainsAsync(push.Commit, deployed, stop);
        if (isContained == true) return null;

        // The deployed setting comes first, because a stale commit may predate it.
        var isEnforced = current.Version.Settings.IsFastForwardOnly ?? pushed.IsFastForwardOnly ?? true;
        if (isContained is null)
        {
            var unknown = $"this shallow clone does not show whether the push contains {release}; "
                + "`git fetch --unshallow` allows the check";
            return isEnforced ? throw new UserException($"{unknown}, and `git push --force` skips it") : unknown;
        }

        var problem = $"this push does not contain the commit of {release}";
        if (!isEnforced) return $"{problem}; to reject such pushes, set `fastForwardOnly: true` in {Appfile.FileName}";
        throw new UserException($"{problem}; merge that commit first, or replace it with `git push --force`");
    }
}
