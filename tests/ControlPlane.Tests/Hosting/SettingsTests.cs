using System.CommandLine;
using ControlPlane.Agent;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli;
using ControlPlane.Cli.Daemons;
using ControlPlane.Cli.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Tests.Hosting;

/// <summary>One definition provides a setting's flag, environment variable, config key and help text.</summary>
public sealed class SettingsTests
{
    [Fact]
    public void The_flag_wins_over_the_environment_and_the_environment_over_the_file()
    {
        var table = new SettingTable();
        // Use a unique name, because the environment is shared by the whole process.
        var setting = table.Text("order-of-settings-test", "WORD", "Any word.", byDefault: "usual");
        var file = Path.GetTempFileName();
        File.WriteAllText(file, "order-of-settings-test: filed\n");
        try
        {
            Assert.Equal("usual", Read(table).Get(setting));
            Assert.Null(Read(table)[setting]);
            Assert.Equal("filed", Read(table, "--config", file)[setting]);
            Environment.SetEnvironmentVariable("CONTROLPLANE_ORDER_OF_SETTINGS_TEST", "surrounding");
            Assert.Equal("surrounding", Read(table, "--config", file)[setting]);
            Assert.Equal("flagged", Read(table, "--config", file, "--order-of-settings-test", "flagged")[setting]);
        }
        finally
        {
            Environment.SetEnvironmentVariable("CONTROLPLANE_ORDER_OF_SETTINGS_TEST", null);
            File.Delete(file);
        }
    }

    [Fact]
    public void An_unknown_key_in_the_file_is_rejected_with_the_valid_ones()
    {
        var file = Path.GetTempFileName();
        File.WriteAllText(file, "peer-lisen: 10.0.0.1:7000\n");
        try
        {
            var rejection = Assert.Throws<UserException>(() => Read(ServerFlags.Table, "--config", file));
            Assert.Contains("unknown setting \"peer-lisen\"", rejection.Message);
            Assert.Contains("peer-listen, ", rejection.Message);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public void A_second_document_in_the_file_is_rejected_instead_of_ignored()
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["server.yaml"], "name: s1\n---\npeer-listen: 10.0.0.1:7000\n");
        var rejection = Assert.Throws<UserException>(() => Read(ServerFlags.Table, "--config", scratch["server.yaml"]));
        Assert.EndsWith("has several documents; merge them", rejection.Message);
    }

    [Fact]
    public void A_secret_comes_from_its_variable_and_has_no_flag()
    {
        var command = new Command("agent");
        AgentFlags.Table.AddFlagsTo(command);
        Assert.DoesNotContain(command.Options, option => option.Name == AgentFlags.Token.Flag);
        var given = AgentFlags.Table.Read(command.Parse([]), row => row.Variable == "CONTROLPLANE_TOKEN" ? "a" : null);
        Assert.Equal("a", given[AgentFlags.Token]);
        Assert.Contains(command.Options, option => option.Name == AgentFlags.TokenFile.Flag);
    }

    [Theory]
    [InlineData("--listen example:1", "--listen example:1: \"example\" is not an IP address")]
    [InlineData("--advertise example", "--advertise example: expected HOST:PORT")]
    [InlineData("--initial-cluster-state old", "--initial-cluster-state old: expected new or existing")]
    [InlineData("--etcd-tls maybe", "--etcd-tls maybe: expected true or false")]
    [InlineData("--quota lots", "--quota lots: not a number of bytes")]
    [InlineData("--history-bytes 1Mi", "--history-bytes 1Mi: too small; use at least 16Mi")]
    [InlineData("--election-timeout 5s", "--election-timeout 5s: out of range; use a value from 500ms to 4s")]
    [InlineData("--backup-retention 0", "--backup-retention 0: expected an integer from 1")]
    [InlineData("--backup-retention 3", "backups require --backup-to")]
    [InlineData("--join s2=127.0.0.1:1", "--peer-listen is required with --join")]
    [InlineData("--quota 1Gi --etcd-servers http://127.0.0.1:1", "--quota has no effect with --etcd-servers")]
    public void An_invalid_server_setting_is_rejected_with_a_remedy(string line, string message) =>
        Assert.StartsWith(message, Assert.Throws<InputException>(() => ReadServer(line)).Message);

    [Fact]
    public void The_defaults_are_those_that_the_components_are_tested_with_and_conflict_with_nothing()
    {
        var settings = ReadServer("--etcd-servers http://127.0.0.1:1");
        var replica = new ReplicaOptions { Name = "s1", DataDirectory = "s1", InitialCluster = [] };
        Assert.Equal(new NodeLossTimes { AllowsFastRecovery = true }, settings.NodeLoss);
        Assert.Equal(replica.HistoryBytes, settings.Get(ServerFlags.HistoryBytes));
        Assert.Equal(replica.HistoryDuration, settings.Get(ServerFlags.History));
        Assert.Equal(replica.SnapshotEntries, settings.Get(ServerFlags.SnapshotEntries));
        Assert.Equal(replica.ElectionTicks * replica.Tick, settings.Get(ServerFlags.ElectionTimeout));
        Assert.Null(settings.Backups);
        Assert.Null(settings.Oidc);
    }

    [Fact]
    public void Dev_has_its_own_defaults_and_ignores_the_variables_of_a_server()
    {
        var command = new Command("dev");
        DevFlags.Table.AddFlagsTo(command, hasConfigFile: false);
        var flags = command.Parse("--etcd-tls --user-namespace=false");
        Assert.Empty(flags.Errors);
        var given = DevFlags.Read(flags, row => row.Name is "data" or "runtime" ? "process" : null);
        Assert.Equal(".controlplane", given.Get(ServerFlags.Data));
        Assert.Equal(8080, given.Find(ServerFlags.DashboardListen)?.Port);
        Assert.Equal(AgentRuntime.Process, given.Get(AgentFlags.Runtime).Kind);
        Assert.True(given.Get(ServerFlags.EtcdTls));
        Assert.False(given.Get(DevFlags.UserNamespace));
        var mirrored = DevFlags.Read(flags, row => row.Name == "registries" ? "docker.io=http://127.0.0.1:1" : null);
        Assert.True(mirrored.Has(AgentFlags.Registries));
    }

    private static ServerSettings ReadServer(string line) =>
        new(Read(ServerFlags.Table, $"--name s1 --data s1 {line}".Split(' ')).Validate());

    private static Settings Read(SettingTable table, params string[] arguments)
    {
        var command = new Command("server");
        table.AddFlagsTo(command);
        return table.Read(command.Parse(arguments));
    }
}
