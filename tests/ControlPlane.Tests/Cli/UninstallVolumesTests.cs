using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli;

public sealed class UninstallVolumesTests
{
    [Theory]
    [InlineData(false, 1, false, true)]
    [InlineData(true, 3, false, true)]
    [InlineData(true, 1, false, false)]
    [InlineData(false, 1, true, false)]
    public async Task Volumes_whose_use_cannot_be_checked_stay_unless_the_cluster_ends_or_the_flag_is_given(
        bool hasServer, int serverCount, bool isForced, bool isKept)
    {
        using var scratch = new Scratch();
        Directory.CreateDirectory(scratch["agent/volumes/pvc-1"]);
        Directory.CreateDirectory(scratch["agent/volume-records"]);
        Directory.CreateDirectory(scratch["agent/images"]);
        if (hasServer) Directory.CreateDirectory(scratch["server/pki"]);
        var servers = Enumerable.Range(1, serverCount).Select(port => $"\"https://127.0.0.1:{port}\"");
        File.WriteAllText(scratch["agent/servers.json"], $$"""{"servers": [{{string.Join(',', servers)}}]}""");
        File.WriteAllText(scratch["agent/agent-id"], "id");
        var output = new StringWriter();
        var terminal = new Terminal(output, output, TextReader.Null);

        var mayDelete = await ClaimGuard.CheckAsync(
            [scratch["agent"], scratch["server"]], isForced, terminal, TestContext.Current.CancellationToken);
        using var data = new InstalledData(scratch["agent"]);
        var rest = data.Delete(keepsVolumes: !mayDelete);

        Assert.Equal(isKept ? "volume-records volumes" : "", string.Join(' ', rest));
        Assert.Equal(isKept, output.ToString().Contains("the volumes are kept"));
    }
}
