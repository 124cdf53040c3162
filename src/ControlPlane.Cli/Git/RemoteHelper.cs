using ControlPlane.Builds.Planning;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Cli.Git;

/// <summary>Speaks the protocol of gitremote-helpers(7), and deploys the commit that is pushed.</summary>
/// <remarks>
/// The cluster stores no Git objects. The remote therefore lists its branches without a commit, so Git sends every
/// push, even that of the same commit. The deploy compares it with the commit of the current release.
/// </remarks>
/// <param name="terminal">Its input and output belong to Git. The user sees its errors.</param>
/// <param name="runAsync">Runs a command line of this binary, and returns the exit code.</param>
internal sealed class RemoteHelper(
    Terminal terminal, GitRepository repository, Func<IReadOnlyList<string>, Task<int>> runAsync)
{
    /// <summary>The first argument that makes the binary a remote helper, whatever its file name.</summary>
    public const string Argument = "git-remote";

    private const string DirectoryOption = "dir=";
    private const string LinkName = "git-remote-controlplane";

    private static readonly string[] Branches = ["refs/heads/main", "refs/heads/master"];
    private static readonly string[] PushOptions = ["from", "host", "port", "timeout", "dir"];

    private readonly List<string> _options = [];
    private bool _isDryRun;

    /// <summary>Returns the remote's address if Git has started this process, and otherwise null.</summary>
    public static string? AddressOf(string[] arguments) => arguments switch
    {
        [Argument, _, var address] => address,
        [_, var address] when Environment.GetEnvironmentVariable("GIT_DIR") is not null && IsLink() => address,
        _ => null,
    };

    public async Task<int> ServeAsync(string address, CancellationToken stop)
    {
        var pushes = new List<string>();
        while (await BoundedInput.ReadLineAsync(terminal.In, stop) is { } line)
        {
            switch (line.Split(' ', 3))
            {
                case ["capabilities"]:
                    terminal.Out.WriteLines(["push", "option", ""]);
                    break;
                case ["list", "for-push"]:
                    terminal.Out.WriteLines([.. Branches.Select(branch => $"? {branch}"), ""]);
                    break;
                case ["option", var name, var value]:
                    terminal.Out.WriteLine(SetOption(name, value));
                    break;
                case ["push", _, ..]:
                    pushes.Add(line["push ".Length..]);
                    break;
                case [""] when pushes.Count > 0:
                    foreach (var push in pushes) terminal.Out.WriteLine(await PushAsync(address, push, pushes, stop));
                    terminal.Out.WriteLine();
                    pushes.Clear();
                    break;
                case [""]:
                    return ExitCode.Success;
                default:
                    terminal.Error.WriteLine("error: this remote only deploys what is pushed; fetch from another one");
                    return ExitCode.Failed;
            }
        }

        return ExitCode.Success;
    }

    // The runtime reports the link's target as the first argument.
    private static bool IsLink()
    {
        var invoked = OperatingSystem.IsLinux()
            ? File.ReadAllText("/proc/self/cmdline").Split('\0')[0] : Environment.GetCommandLineArgs()[0];
        return Path.GetFileNameWithoutExtension(invoked) == LinkName;
    }

    private static string TargetOf(string refspec) => refspec[(refspec.LastIndexOf(':') + 1)..];

    private string SetOption(string name, string value)
    {
        if (name == "dry-run") _isDryRun = value == "true";
        else if (name == "push-option") _options.Add(value);
        else return "unsupported";
        return "ok";
    }

    /// <returns>The line that reports the result to Git.</returns>
    private async Task<string> PushAsync(string address, string refspec, List<string> all, CancellationToken stop)
    {
        var target = TargetOf(refspec);
        var source = refspec[..^(target.Length + 1)].TrimStart('+');

        // `--follow-tags` adds them, and must not fail a push that has deployed.
        if (target.StartsWith("refs/tags/", StringComparison.Ordinal) && all.Select(TargetOf).Any(Branches.Contains))
        {
            terminal.Error.WriteLine($"Note: this remote does not store {target}");
            return $"ok {target}";
        }

        if (!Branches.Contains(target)) return $"error {target} only main or master is deployed; push HEAD:main";
        if (source.Length == 0) return $"error {target} to delete the app, use `controlplane app destroy`";
        if (all.Count > 1 && Branches.All(all.Select(TargetOf).Contains))
        {
            return $"error {target} push either main or master";
        }

        try
        {
            var exitCode = await DeployAsync(RemoteAddress.Parse(address), source, refspec.StartsWith('+'), stop);
            return exitCode == ExitCode.Success ? $"ok {target}" : $"error {target} the deploy failed";
        }
        catch (Exception failure) when (failure is UserException or IOException or UnauthorizedAccessException)
        {
            terminal.Error.WriteLine(ErrorFormatter.Of(failure));
            return $"error {target} the deploy failed";
        }
    }

    private async Task<int> DeployAsync(RemoteAddress address, string source, bool isForced, CancellationToken stop)
    {
        var directories = _options.FindAll(option => option.StartsWith(DirectoryOption, StringComparison.Ordinal));
        var directory = directories is [.., var last] ? last[DirectoryOption.Length..] : address.Directory;
        var options = _options.Except(directories);
        List<string> flags = [.. options.Select(FlagOf), $"--namespace={address.Namespace}", $"--name={address.App}"];
        if (address.Context is not null) flags.Add($"--context={address.Context}");
        if (_isDryRun) flags.Add("--dry-run");
        var commit = await repository.ResolveAsync(source, stop);
        flags.Add($"--commit={await repository.DescribeAsync(commit, stop)}");
        var push = new GitPush(commit, isForced, await repository.GitDirectoryAsync(stop))
        {
            Subdirectory = string.Join('/', directory.Split('/', '\\').Where(name => name is not ("" or "."))),
        };
        flags.Add($"{GitPush.Flag}={push}");
        var scratch = StagingDirectory.Create("controlplane-push-");
        try
        {
            // A deploy recognizes a renamed app by the name of its directory.
            var files = Path.Combine(scratch.FullName, "files", repository.DirectoryName);
            await repository.ExportAsync(commit, files, Path.Combine(scratch.FullName, "index"), stop);
            return await runAsync(["deploy", Subdirectory(files, directory), .. flags]);
        }
        finally
        {
            scratch.Delete(recursive: true);
        }
    }

    private static string Subdirectory(string root, string relative)
    {
        var path = root;
        foreach (var name in relative.Split('/', '\\'))
        {
            path = Path.Join(path, name);
            if (name != ".." && new DirectoryInfo(path) is { Exists: true, LinkTarget: null }) continue;
            throw new UserException($"the commit has no directory \"{relative}\"; name the app's with "
                + "`git push -o dir=PATH`, or run `controlplane app remote` in it");
        }

        return path;
    }

    private static string FlagOf(string option)
    {
        if (option.Split('=', 2) is [var name, _] && PushOptions.Contains(name)) return $"--{option}";
        throw new UserException($"the push option \"{option}\" is unknown; "
            + $"use NAME=VALUE with one of: {string.Join(", ", PushOptions)}");
    }
}
