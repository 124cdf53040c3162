using System.CommandLine;
using ControlPlane.Hosting;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Messages;

namespace ControlPlane.Tests.Hosting;

/// <summary>One definition provides a setting's flag, environment variable, config key and help text.</summary>
public sealed class SettingsTests
{
    [Fact]
    public void The_flag_wins_over_the_environment_and_the_environment_over_the_file()
    {
        var table = new SettingTable();
        // Use a unique name, because the environment is shared by the whole process.
        var setting = table.Add("order-of-settings-test", "WORD", "Any word.");
        var file = Path.GetTempFileName();
        File.WriteAllText(file, "order-of-settings-test: filed\n");
        try
        {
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
            var rejection = Assert.Throws<CommandException>(() => Read(ServerFlags.Table, "--config", file));
            Assert.Contains("unknown setting \"peer-lisen\"", rejection.Message);
            Assert.Contains("peer-listen, ", rejection.Message);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public void The_flag_of_a_secret_works_but_is_hidden()
    {
        var command = new Command("agent");
        AgentFlags.Table.AddFlagsTo(command);
        Assert.True(command.Options.Single(option => option.Name == AgentFlags.Token.Flag).Hidden);
        Assert.Equal("secret", Read(AgentFlags.Table, "--token", "secret")[AgentFlags.Token]);
        Assert.Contains(command.Options, option => option.Name == AgentFlags.TokenFile.Flag);
    }

    private static Settings Read(SettingTable table, params string[] arguments)
    {
        var command = new Command("server");
        table.AddFlagsTo(command);
        return Settings.Read(command.Parse(arguments), table);
    }
}
