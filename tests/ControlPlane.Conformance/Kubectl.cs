using System.Collections.Concurrent;
using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>Runs an unmodified kubectl of a given minor version from <c>KUBE_BIN</c> or the PATH.</summary>
internal sealed class Kubectl
{
    /// <summary>The version of the API that the server implements.</summary>
    public const string Newest = "1.34";

    // What each binary prints for `version --client`. Most tests look for a kubectl, and a probe takes 0.2 s of CPU.
    private static readonly ConcurrentDictionary<string, Task<Finished>> Probes = new();

    private readonly string _path;
    private readonly string _kubeconfig;
    private readonly string _homeDirectory;

    private Kubectl(string path, string kubeconfig, string home)
    {
        _path = path;
        _kubeconfig = kubeconfig;
        _homeDirectory = home;
    }

    public string BinaryPath => _path;

    /// <summary>Finds this version of kubectl. Skips the test if it is missing.</summary>
    public static async Task<Kubectl> FindAsync(string version, string kubeconfig, Scratch scratch)
    {
        var searched = $"{Environment.GetEnvironmentVariable("KUBE_BIN")}:{Environment.GetEnvironmentVariable("PATH")}";
        foreach (var directory in searched.Split(':', StringSplitOptions.RemoveEmptyEntries).SelectMany(WithTarget))
        {
            foreach (var name in new[] { $"kubectl.{version}", "kubectl" })
            {
                var path = Path.Combine(directory, name);
                if (File.Exists(path) && await IsVersionAsync(path, version))
                {
                    return new(path, kubeconfig, scratch[$"kube-home-{version}"]);
                }
            }
        }

        Assert.Skip($"kubectl {version} is not on the PATH");
        throw new InvalidOperationException();
    }

    public Task<Finished> RunAsync(params string[] arguments) => RunAsync(arguments, null);

    public Task<Finished> RunAsync(string[] arguments, string? input)
    {
        // Only `wait` has a timeout by default, of 30 s. `rollout status`, `drain` and `delete` have none.
        var isWait = arguments.Contains("wait") && arguments.Any(argument => argument.StartsWith("--for"));
        if (isWait) arguments = [.. arguments, TestTimeout.Flag];
        return BinaryProcess.RunAsync(_path, _homeDirectory, EnvironmentVariables(), arguments, input);
    }

    /// <summary>Runs and expects success.</summary>
    /// <returns>Standard output.</returns>
    public async Task<string> OkAsync(params string[] arguments) =>
        Succeeded(await RunAsync(arguments, null), arguments);

    /// <summary>Runs with standard input and expects success.</summary>
    public async Task<string> OkWithInputAsync(string input, params string[] arguments) =>
        Succeeded(await RunAsync(arguments, input), arguments);

    /// <summary>Runs with an editor command that takes the file name, and expects success.</summary>
    public async Task<string> OkWithEditorAsync(string editor, params string[] arguments)
    {
        var environment = EnvironmentVariables();
        environment["KUBE_EDITOR"] = editor;
        return Succeeded(await BinaryProcess.RunAsync(_path, _homeDirectory, environment, arguments), arguments);
    }

    /// <summary>Runs and expects failure.</summary>
    /// <returns>Standard error.</returns>
    public async Task<string> RejectedAsync(string input, params string[] arguments)
    {
        var finished = await RunAsync(arguments, input);
        Assert.True(
            finished.ExitCode != 0, $"kubectl {string.Join(' ', arguments)} should have been refused: {finished}");
        return finished.Error;
    }

    /// <summary>Starts a long-running command, such as <c>get -w</c>.</summary>
    public BinaryProcess Start(params string[] arguments) =>
        BinaryProcess.Start(_path, _homeDirectory, EnvironmentVariables(), arguments);

    /// <summary>Starts a command on a pseudo-terminal provided by util-linux's <c>script</c>.</summary>
    public BinaryProcess StartAtTerminal(string arguments) =>
        BinaryProcess.Start(
            "script", _homeDirectory, EnvironmentVariables(), ["-qefc", $"'{_path}' {arguments}", "/dev/null"]);

    private static string Succeeded(Finished finished, string[] arguments)
    {
        Assert.True(finished.ExitCode == 0, $"kubectl {string.Join(' ', arguments)} failed: {finished}");
        return finished.Output;
    }

    // At Go's default, garbage collection takes a sixth of a short command's CPU time.
    private Dictionary<string, string> EnvironmentVariables() =>
        new() { ["KUBECONFIG"] = _kubeconfig, ["HOME"] = _homeDirectory, ["GOGC"] = "400" };

    // Other versions are often installed next to the symlink's target.
    private static IEnumerable<string> WithTarget(string directory)
    {
        yield return directory;
        var link = new FileInfo(Path.Combine(directory, "kubectl"));
        if (link.Exists && link.ResolveLinkTarget(returnFinalTarget: true) is { } target)
        {
            yield return Path.GetDirectoryName(target.FullName)!;
        }
    }

    private static async Task<bool> IsVersionAsync(string path, string version)
    {
        var result = await Probes.GetOrAdd(
            path, _ => BinaryProcess.RunAsync(path, Path.GetTempPath(), null, ["version", "--client"]));

        // Up to 1.27, the version is embedded in longer output.
        return result.Output.Contains($"v{version}.");
    }
}
