using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Etcd;

/// <summary>Runs Debian's unmodified etcdctl against a set of servers.</summary>
internal sealed partial class Etcdctl(string path, string endpoints, Scratch scratch)
{
    public string Endpoints => endpoints;

    /// <summary>Finds etcdctl on the PATH. Skips the test if it is missing.</summary>
    public static Etcdctl Find(string endpoints, Scratch scratch)
    {
        var path = (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(':').Select(directory => Path.Combine(directory, "etcdctl")).FirstOrDefault(File.Exists);
        if (path is null) Assert.Skip("etcdctl is not on the PATH (Debian: apt-get install etcd-client)");
        return new Etcdctl(path!, endpoints, scratch);
    }

    public Etcdctl At(string others) => new(path, others, scratch);

    public Task<Finished> RunAsync(IEnumerable<string> arguments, string? input = null) =>
        BinaryProcess.RunAsync(
            path, scratch.DirectoryPath, EnvironmentVariables(), ["--command-timeout=20s",
                .. arguments], input);

    /// <summary>Runs and expects success.</summary>
    /// <returns>Standard output.</returns>
    public async Task<string> OkAsync(params string[] arguments)
    {
        var finished = await RunAsync(arguments);
        Assert.True(finished.ExitCode == 0, $"etcdctl {string.Join(' ', arguments)} failed: {finished}");
        return finished.Output;
    }

    /// <summary>Starts a long-running command, such as <c>watch</c>.</summary>
    public BinaryProcess Start(params string[] arguments) =>
        BinaryProcess.Start(path, scratch.DirectoryPath, EnvironmentVariables(), arguments);

    /// <summary>
    /// Returns stdout and stderr with variable values masked and the client library's log lines removed.
    /// </summary>
    public static string Masked(Finished finished, bool hidesNumbers)
    {
        var lines = (finished.Output + finished.Error)
            .Split('\n').Where(line => !line.StartsWith("{\"level\":", StringComparison.Ordinal));
        var text = string.Join('\n', lines).TrimEnd('\n');
        text = Endpoint().Replace(text, "<endpoint>");
        text = Id().Replace(text, "<id>");
        text = Duration().Replace(text, "<time>");
        return hidesNumbers ? Sorted(Size().Replace(Number().Replace(text, "#"), "# B")) : text;
    }

    private static string Sorted(string text) => string.Join('\n', text.Split('\n').Order(StringComparer.Ordinal));

    private Dictionary<string, string> EnvironmentVariables() => new()
    {
        ["ETCDCTL_API"] = "3",
        ["ETCDCTL_ENDPOINTS"] = endpoints,
    };

    [GeneratedRegex(@"127\.0\.0\.1:\d+")]
    private static partial Regex Endpoint();

    [GeneratedRegex(@"\b[0-9a-f]{13,16}\b|\b\d{16,20}\b")]
    private static partial Regex Id();

    [GeneratedRegex(@"\b\d+(\.\d+)?(ns|µs|ms|s)\b")]
    private static partial Regex Duration();

    [GeneratedRegex(@"\b\d+(\.\d+)*\b|(?<=\bs)\d\b")]
    private static partial Regex Number();

    [GeneratedRegex(@"# [kMG]?B")]
    private static partial Regex Size();
}
