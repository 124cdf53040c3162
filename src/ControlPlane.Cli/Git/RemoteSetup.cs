using ControlPlane.Apps.Settings;
using ControlPlane.Builds.Recipes;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Git;

/// <summary><c>controlplane app remote</c>: adds a Git remote that deploys.</summary>
internal static class RemoteSetup
{
    public static async Task AddAsync(
        GitRepository repository, string remote, RemoteAddress address, Terminal terminal, CancellationToken stop)
    {
        var url = await repository.GetAsync($"remote.{remote}.url", stop);
        var isSameApp = url == $"{address}" || url.StartsWith($"{address}#", StringComparison.Ordinal);
        if (url.Length > 0 && !isSameApp)
        {
            throw new UserException($"the remote \"{remote}\" exists, with the URL {url}; "
                + $"give another name, or run `git remote remove {remote}`");
        }

        var found = await FindDirectoryAsync(repository, address.App, stop);
        if (!isSameApp || found.Length > 0) url = $"{address with { Directory = found }}";

        // The hook of Git LFS needs somewhere to upload to. The deploy reads the local objects.
        var gitDirectory = await repository.GitDirectoryAsync(stop);
        var self = new UriBuilder(Uri.UriSchemeFile, "") { Path = gitDirectory };
        await repository.SetAsync($"remote.{remote}.lfspushurl", self.Uri.AbsoluteUri, stop);

        // Git runs the helper as `git remote-controlplane`, so an alias saves a link on the PATH.
        var binary = Environment.ProcessPath!.Replace("'", @"'\''");
        await repository.SetAsync("alias.remote-controlplane", $"!'{binary}' {RemoteHelper.Argument}", stop);
        await repository.SetAsync($"remote.{remote}.skipFetchAll", "true", stop);
        await repository.SetAsync($"remote.{remote}.url", url, stop);
        terminal.Out.WriteLine($"Added the remote {remote} ({url}). To deploy: git push {remote} HEAD:main");
        if (!Directory.Exists(Path.Combine(gitDirectory, "lfs", "objects"))) return;
        terminal.Out.WriteLine("If Git LFS then misses the files of older commits, add --no-verify.");
    }

    // Searches upward for a project with a Procfile, an Appfile or the app's name, or else takes the nearest project.
    private static async Task<string> FindDirectoryAsync(GitRepository repository, string app, CancellationToken stop)
    {
        var parts = (await repository.PrefixAsync(stop)).Split('/', StringSplitOptions.RemoveEmptyEntries);
        var directory = repository.DirectoryPath;
        string? nearest = null;
        for (var depth = parts.Length; depth >= 0; depth--, directory = Path.GetDirectoryName(directory)!)
        {
            var project = new Project(directory, [.. new DirectoryInfo(directory).GetFiles().Select(one => one.Name)]);
            var isDeclared = project.Has(nameof(Procfile)) || project.Has(Appfile.FileName);
            if (!isDeclared && !project.Has("index.html") && ProjectFiles.Ignored(project, []).Count == 0) continue;
            var path = string.Join('/', parts[..depth]);
            if (isDeclared || AppName.OfDirectory(directory) == app) return path;
            nearest ??= path;
        }

        return nearest ?? "";
    }
}
