using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>A <see cref="Browser"/> with the commands of <c>node/dashboard-tools.mjs</c>, and the CLI.</summary>
internal static class ToolBrowser
{
    /// <summary>Starts on an empty page. Skips the test if Chromium is missing.</summary>
    public static Browser Start(Scratch scratch)
    {
        var node = NodeClient.Find("playwright-core");
        var chromium = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':')
            .Select(directory => Path.Combine(directory, "chromium")).FirstOrDefault(File.Exists);
        Assert.SkipWhen(chromium is null, "chromium is not on the PATH");
        var pictures = Environment.GetEnvironmentVariable("DASHBOARD_PICTURES");
        return new(node.Start(scratch.DirectoryPath, "dashboard-tools.mjs", chromium,
            pictures is null ? "" : Path.GetFullPath(pictures)));
    }

    /// <summary>Runs a command that must succeed, and returns its standard output, trimmed.</summary>
    public static async Task<string> RunAsync(
        Scratch scratch, string kubeconfig, string? input, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
            [.. arguments, "--kubeconfig", kubeconfig], input: input);
        Assert.True(result.ExitCode == 0, result.ToString());
        return result.Output.Trim();
    }
}
