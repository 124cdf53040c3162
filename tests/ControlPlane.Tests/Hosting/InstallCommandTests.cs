using ControlPlane.Agent;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Hosting;

public sealed class InstallCommandTests
{
    [Fact]
    public void A_unit_escapes_characters_that_are_special_to_systemd()
    {
        var unit = InstallCommand.Unit(
            "agent", "/opt/control plane/controlplane", "/srv/100%", ["--data", "a \"b\" $HOME", "--name", "n1"]);
        Assert.Contains("""ExecStart="/opt/control plane/controlplane" agent --data "a \"b\" $$HOME" --name n1""",
            unit, StringComparison.Ordinal);
        Assert.Contains("WorkingDirectory=/srv/100%%\n", unit, StringComparison.Ordinal);
        Assert.Contains("KillMode=process\n", unit, StringComparison.Ordinal);
        Assert.Contains("OOMScoreAdjust=-999\n", unit, StringComparison.Ordinal);
    }

    [Fact]
    public void An_agent_stops_before_what_its_pods_need_and_has_time_for_a_shutdown()
    {
        var settings = InstallCommand.Unit("agent", "/bin/controlplane", "/", []).Split('\n')
            .Select(line => line.Split('=', 2)).ToLookup(pair => pair[0], pair => pair[^1]);
        Assert.Superset(
            new HashSet<string> { "network-online.target", "remote-fs.target", "controlplane-server.service" },
            settings["After"].Single().Split(' ').ToHashSet());
        Assert.True(int.Parse(settings["TimeoutStopSec"].Single()) > new ShutdownLimits().Total.TotalSeconds + 70);
    }

    [Fact]
    public void A_server_starts_after_the_mount_of_its_backups() =>
        Assert.Matches("(?m)^After=.* remote-fs.target", InstallCommand.Unit("server", "/bin/controlplane", "/", []));

    [Theory]
    [InlineData("install --print server -- --name s1 --data data", 0, "server --name s1 --data data\n")]
    [InlineData("install --print agent", 0, " agent\n")]
    [InlineData("install --print server -- --nonsense", 2, "controlplane server --nonsense: ")]
    [InlineData("install --nonsense server", 2, "unknown option \"--nonsense\"")]
    public async Task Arguments_after_a_double_dash_go_to_the_server_or_agent(string line, int code, string expected)
    {
        var output = new StringWriter { NewLine = "\n" };
        var terminal = new Terminal(output, output, TextReader.Null);
        var root = CommandTree.Create(terminal);
        Assert.Equal(code, await CommandTree.RunAsync(root, line.Split(' '), terminal));
        Assert.Contains(expected, output.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("server")]
    [InlineData("agent")]
    public async Task Systemd_accepts_the_units(string what)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/systemd-analyze"), "systemd-analyze is not installed");
        using var scratch = new Scratch();
        var path = scratch[$"controlplane-{what}.service"];
        await File.WriteAllTextAsync(path,
            InstallCommand.Unit(
                what, Environment.ProcessPath!, scratch.DirectoryPath, ["--name", "n 1", "--data", "x"]));
        var checkedUnit =
            await BinaryProcess.RunAsync("/usr/bin/systemd-analyze", scratch.DirectoryPath, null, ["verify", path]);
        Assert.DoesNotContain($"controlplane-{what}", checkedUnit.Error, StringComparison.Ordinal);
        Assert.Equal(0, checkedUnit.ExitCode);
    }
}
