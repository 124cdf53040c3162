using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Hosting;

/// <summary>The end-to-end test of <c>dotnet test</c>. The others are in ControlPlane.Conformance.</summary>
public sealed class DemoTests
{
    [Fact]
    public async Task The_demo_runs_a_job_and_exits()
    {
        using var scratch = new Scratch();
        string[] arguments =
            ["dev", "--demo", "--until-complete", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0"];

        var demo = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null, arguments);

        Assert.True(demo.ExitCode == 0, $"{demo}");
        Assert.Equal(3, Regex.Count(demo.Output, "Hello from ControlPlane, pod hello-"));
    }
}
