using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using ControlPlane.Cli;

namespace ControlPlane.Tests.Cli;

/// <summary>Rules that hold for every command, including those that are added later.</summary>
public sealed class WholeTreeTests
{
    private readonly RootCommand _root = CommandRunner.NewTree();

    private IEnumerable<(string[] Path, Option Option, string Name)> Switches =>
        from one in CommandRunner.Walk(_root).Skip(1)
        from option in one.Command.Options
        where option.Arity.MinimumNumberOfValues == 0 || option.ValueType == typeof(bool)
        from name in option.Aliases.Append(option.Name)
        select (one.Path, option, name);

    [Theory]
    [InlineData("=victim")]
    [InlineData(":victim")]
    [InlineData("=no")]
    [InlineData("=")]
    public void Every_switch_rejects_another_value_by_its_name(string suffix)
    {
        Assert.Contains(Switches, one => one is { Path: ["delete"], Name: "-y" });
        Assert.All(Switches, one =>
        {
            var error = Assert.Throws<InputException>(() => Parse([.. one.Path, one.Name + suffix]));
            Assert.StartsWith($"{one.Option.Name}: \"{suffix[1..]}\" is not ", error.Message);
        });
    }

    [Theory]
    [InlineData("True", "true")]
    [InlineData("1", "true")]
    [InlineData("false", "false")]
    [InlineData("0", "false")]
    [InlineData("server", "true", "--dry-run")]
    [InlineData("client", "true", "--dry-run")]
    [InlineData("none", "false", "--dry-run")]
    public void Every_switch_consumes_the_values_of_kubectl(string value, string meaning, string? only = null) =>
        Assert.All(Switches.Where(one => one.Name == (only ?? one.Name)), one =>
        {
            var parsed = Parse([.. one.Path, $"{one.Name}={value}"]);
            Assert.Equal(meaning, Assert.Single(parsed.GetResult(one.Option)!.Tokens).Value);
            Assert.Empty(ArgumentsOf(parsed));
        });

    [Theory]
    [InlineData("delete pod -yes")]
    [InlineData("get pods -Aw=x")]
    [InlineData("get pods -Ax")]
    [InlineData("delete pod a --dry-run server")]
    public void The_rest_of_a_bundle_or_a_detached_strategy_is_no_argument(string line) =>
        Assert.Throws<InputException>(() => Parse(line.Split(' ')));

    [Theory]
    [InlineData("get pods -Aojson", "pods")]
    [InlineData("get pods -Aw=0", "pods")]
    [InlineData("get pods -lapp=web", "pods")]
    [InlineData("logs p --grep -fast", "p")]
    [InlineData("app run -- tool --detach=x", "tool --detach=x")]
    public void The_values_of_other_options_and_the_words_after_two_dashes_are_kept(string line, string expected)
    {
        var parsed = Parse(line.Split(' '));
        Assert.Empty(parsed.Errors);
        Assert.Equal(expected.Split(' '), ArgumentsOf(parsed));
    }

    [Fact]
    public async Task Every_help_fits_80_columns_and_keeps_the_words_of_its_examples()
    {
        foreach (var (path, command) in CommandRunner.Walk(_root).Where(one => !one.Command.Hidden))
        {
            var help = (await CommandRunner.RunAsync(["help", .. path])).Output;
            Assert.Contains("Usage:", help);
            Assert.All(help.Split('\n'), line => Assert.InRange(line.Length, 0, 80));
            if (command is not CommandWithExamples { Examples: { Length: > 0 } examples }) continue;
            Assert.Equal(ShellLines(examples), ShellLines(help.Split("Examples:\n")[1]));
        }
    }

    [Fact]
    public void Every_example_parses()
    {
        var examples = CommandRunner.Walk(_root).Select(one => one.Command).OfType<CommandWithExamples>()
            .SelectMany(command => ShellLines(command.Examples))
            .Select(line => Regex.Replace(line, "'[^']*'|\"[^\"]*\"", "quoted"))
            .SelectMany(line => Regex.Matches(line, "(?<![/.-])controlplane ([^|<>)&…]+)"))
            .Select(match => match.Groups[1].Value.Trim()).ToList();
        Assert.Contains("delete job/pi", examples);
        Assert.All(examples, example => Assert.Empty(Parse(example.Split(' ')).Errors));
    }

    [Fact]
    public void Every_command_that_lists_or_reports_can_print_json()
    {
        // The JSON of `describe` is `get -o json`.
        var reports = CommandRunner.Walk(_root).Where(one => one.Command.Action is not null)
            .Where(one => one.Path is [.., "list" or "status" or "logs"] or [_, "describe"]
                || one.Command.Description?.StartsWith("List ") == true
                || SwitchValues.Find(one.Command, "--list") is not null).ToList();
        Assert.NotEmpty(reports);
        Assert.All(reports, one => Assert.IsType<OutputOption>(SwitchValues.Find(one.Command, "-o")));
    }

    private ParseResult Parse(string[] arguments) => ArgumentNormalizer.Parse(_root, arguments);

    private static IEnumerable<string> ArgumentsOf(ParseResult parsed) =>
        parsed.CommandResult.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens)
            .Select(token => token.Value).Concat(parsed.UnmatchedTokens);

    // What a shell would run.
    private static IEnumerable<string> ShellLines(string text) => text.Replace("\\\n", "").Split('\n')
        .Select(line => Regex.Replace(line.Split("# ")[0], " +", " ").Trim()).Where(line => line.Length > 0);
}
