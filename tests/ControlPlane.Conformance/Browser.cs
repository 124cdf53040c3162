using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>Drives the dashboard in a real Chromium. The commands are listed in <c>node/dashboard.mjs</c>.</summary>
internal sealed class Browser(BinaryProcess script) : IAsyncDisposable
{
    private int _commandCount;

    /// <summary>Opens the login link that a server printed. Skips the test if Chromium is missing.</summary>
    public static async Task<Browser> OpenAsync(BinaryProcess server, Scratch scratch)
    {
        var node = NodeClient.Find("playwright-core");
        var chromium = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':')
            .Select(directory => Path.Combine(directory, "chromium")).FirstOrDefault(File.Exists);
        Assert.SkipWhen(chromium is null, "chromium is not on the PATH");
        var link = (await server.WaitForLineAsync("Dashboard: "))["Dashboard: ".Length..].Trim();
        var pictures = Environment.GetEnvironmentVariable("DASHBOARD_PICTURES") ?? scratch.DirectoryPath;
        return new(node.Start(scratch.DirectoryPath, "dashboard.mjs", chromium, link, Path.GetFullPath(pictures)));
    }

    public async Task DoAsync(params string[] commands)
    {
        foreach (var command in commands)
        {
            script.WriteLine($"{++_commandCount} {command}");
            var response = await script.WaitForLineAsync($" {_commandCount} {command}");
            Assert.True(response.StartsWith("done "), response);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (!script.HasExited) script.WriteLine("end");
        await script.DisposeAsync();
    }
}
