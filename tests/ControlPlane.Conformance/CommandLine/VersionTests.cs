using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

public sealed class VersionTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task The_client_the_server_and_the_node_report_one_version()
    {
        var version = (await RunAsync("version", "--client")).Trim().Split(' ')[1];
        Assert.Contains($"<VersionPrefix>{version.Split('-')[0]}<", Repository.Read("Directory.Build.props"));
        Assert.EndsWith($"+controlplane-{version}", (await RunAsync("version")).Trim());
        Assert.Contains($"kubeletVersion: v{version}\n", await RunAsync("get", "nodes", "-o", "yaml"));
    }

    private async Task<string> RunAsync(params string[] arguments) => (await BinaryProcess.RunAsync(
        BinaryProcess.BinaryPath, server.Scratch.DirectoryPath, null,
        [.. arguments, "--kubeconfig", server.KubeConfig])).Output;
}
