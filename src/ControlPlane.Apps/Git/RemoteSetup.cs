using ControlPlane.Cli;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Git;

/// <summary><c>controlplane app remote</c>: adds a Git remote that deploys.</summary>
internal static class RemoteSetup
{
    public static async Task AddAsync(
        GitRepository repository, string remote, RemoteAddress address, Terminal terminal, CancellationToken stop)
    {
        var url = await repository.GetAsync($"remote.{remote}.url", stop);
        if (url.Length > 0 && url != $"{address}")
        {
            throw new UserException($"the remote \"{remote}\" exists, with the URL {url}; "
                + $"give another name, or run `git remote remove {remote}`");
        }

        // Git runs the helper as `git remote-controlplane`, so an alias saves a link on the PATH.
        var binary = Environment.ProcessPath!.Replace("'", @"'\''");
        await repository.SetAsync("alias.remote-controlplane", $"!'{binary}' {RemoteHelper.Argument}", stop);
        await repository.SetAsync($"remote.{remote}.skipFetchAll", "true", stop);
        await repository.SetAsync($"remote.{remote}.url", $"{address}", stop);
        terminal.Out.WriteLine($"Added the remote {remote} ({address}). To deploy: git push {remote} HEAD:main");
    }
}
