using System.Text.RegularExpressions;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Tests.Cli;

public sealed class CommandTreeTests
{
    private readonly StringWriter _out = new() { NewLine = "\n" };
    private readonly StringWriter _error = new() { NewLine = "\n" };

    [Theory]
    [InlineData("aply -f x", "error: unknown command \"aply\"; did you mean \"apply\"?\nSee 'controlplane --help'.\n")]
    [InlineData("user",
        "error: missing command; available commands: add, list, revoke\nSee 'controlplane user --help'.\n")]
    [InlineData("get pods --outptu json",
        "error: unknown option \"--outptu\"; did you mean \"--output\"?\nSee 'controlplane get --help'.\n")]
    [InlineData("get pods -o xml",
        "error: --output: \"xml\" is not one of wide, yaml, json, name\nSee 'controlplane get --help'.\n")]
    [InlineData("completion tcsh",
        "error: \"tcsh\" is not one of bash, zsh, fish, powershell\nSee 'controlplane completion --help'.\n")]
    [InlineData("logs x --tail many", "error: --tail: \"many\" is not a number\nSee 'controlplane logs --help'.\n")]
    [InlineData("logs x --since soon",
        "error: --since: \"soon\" is not an age or a time with a zone; use a value such as 10m, 2d, "
        + "2030-01-31T14:05Z or '2030-01-31 14:05:30+01'\n")]
    [InlineData("logs x --tail -5", "error: --tail: -5 is invalid; must be 0 or more\n")]
    [InlineData("edit job/pi",
        "error: controlplane has no command \"edit\". Use kubectl, which works with this cluster: "
        + "kubectl edit job/pi\n")]
    [InlineData("delete", "error: specify what to delete: either RESOURCE NAME or -f FILE\n")]
    [InlineData("apply", "error: nothing to apply: specify a file, a directory, or - for standard input\n")]
    public async Task A_usage_error_is_explained_and_exits_with_2(string line, string expected)
    {
        Assert.Equal(ExitCode.UsageError, await RunAsync(line));
        Assert.Equal(expected, _error.ToString());
        Assert.Empty(_out.ToString());
    }

    [Theory]
    [InlineData("db shell", "app db")]
    [InlineData("plugin delete a", "remove")]
    [InlineData("app delete", "destroy")]
    [InlineData("job status a", "list")]
    [InlineData("app describe", "status")]
    [InlineData("notify disable", "off")]
    [InlineData("backup off", "disable")]
    public async Task A_synonym_or_a_nested_command_is_suggested(string line, string meant)
    {
        Assert.Equal(ExitCode.UsageError, await RunAsync(line));
        Assert.Contains($"; did you mean \"{meant}\"?", _error.ToString());
    }

    [Theory]
    [InlineData("app --help", "\n  rollback [RELEASE] ")]
    [InlineData("job --help", "\n  fetch <NAME> [DIR] ")]
    public async Task A_list_of_commands_shows_which_arguments_are_optional(string line, string expected)
    {
        Assert.Equal(ExitCode.Success, await RunAsync(line));
        Assert.Contains(expected, _out.ToString());
    }

    [Fact]
    public async Task Without_arguments_it_prints_the_help()
    {
        Assert.Equal(ExitCode.Success, await RunAsync(""));
        Assert.Matches("(?s)Start here:\n  controlplane tour .*\nRun apps:\n  deploy .*\nOther:\n", _out.ToString());
        Assert.Empty(_error.ToString());
    }

    [Fact]
    public async Task The_help_has_a_summary_for_each_visible_command()
    {
        await RunAsync("--help");
        var listed = Regex.Matches(_out.ToString(), @"(?m)^  ([a-z-]+)  +[A-Z].{10,82}$");
        var visible = CommandTree.Create(Quiet()).Subcommands.Where(command => !command.Hidden);
        Assert.Equal(visible.Select(command => command.Name), listed.Select(line => line.Groups[1].Value));
    }

    [Theory]
    [InlineData("get pods --kubeconfig /no/such/file", "error: no kubeconfig at /no/such/file")]
    [InlineData("--kubeconfig /no/such/file -n demo get pods", "error: no kubeconfig at /no/such/file")]
    [InlineData("--kubeconfig=/no/such/file get pods", "error: no kubeconfig at /no/such/file")]
    [InlineData("apply -f /no/such/file", "error: the path \"/no/such/file\" does not exist\n")]
    public async Task A_failure_prints_one_message_and_exits_with_1(string line, string expected)
    {
        Assert.Equal(ExitCode.Failed, await RunAsync(line));
        Assert.StartsWith(expected, _error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_version_is_printed_without_a_server()
    {
        Assert.Equal(ExitCode.Success, await RunAsync("version --client"));
        Assert.Matches("^controlplane [0-9]+\\.[0-9]+\\.[0-9]+(-dev)?\n$", _out.ToString());
    }

    [Theory]
    [InlineData("dev", "--until-complete")]
    [InlineData("server", "")]
    [InlineData("agent", "--runtime none")]
    [InlineData("install", "--print agent")]
    [InlineData("image list", "--data /dev/null/none")]
    [InlineData("init", "--data /dev/null/none")]
    [InlineData("doctor --host", "")]
    public async Task Outside_Linux_a_server_command_fails_with_one_message(string command, string arguments)
    {
        Assert.Equal(ExitCode.Failed, await RunElsewhereAsync($"{command} {arguments}"));
        Assert.StartsWith($"error: `controlplane {command}` needs Linux. ", _error.ToString());
        Assert.Empty(_out.ToString());
    }

    [Theory]
    [InlineData("server --help", "--peer-listen")]
    [InlineData("version --client", "controlplane ")]
    [InlineData("image push /no/such/file", "does not exist")]
    [InlineData("member list --kubeconfig /no/such/file", "no kubeconfig")]
    public async Task Outside_Linux_the_help_and_the_client_commands_run(string line, string expected)
    {
        await RunElsewhereAsync(line);
        Assert.Contains(expected, $"{_out}{_error}");
        Assert.DoesNotContain("needs Linux", _error.ToString());
    }

    private Task<int> RunElsewhereAsync(string line)
    {
        var terminal = new Terminal(_out, _error, TextReader.Null) { IsLinux = false };
        return CommandTree.RunAsync(CommandTree.Create(terminal), line.Trim().Split(' '), terminal);
    }

    private Terminal Quiet() => new(_out, _error, new StringReader(""));

    private Task<int> RunAsync(string line) =>
        CommandTree.RunAsync(
            CommandTree.Create(Quiet()), line.Split(' ', StringSplitOptions.RemoveEmptyEntries), Quiet());
}
