using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli;

/// <summary>The flags with which <c>logs</c> and <c>app logs</c> select and format lines.</summary>
internal sealed class HistoryOptions
{
    private readonly Option<string?> _since = new("--since", "--since-time")
    {
        Description = "Show only lines after an age or a time, such as 5m, 2d or 2026-01-02T15:04Z",
        HelpName = "TIME",
    };

    private readonly Option<string?> _until =
        new("--until") { Description = "Show only lines before an age or a time", HelpName = "TIME" };

    private readonly Option<string?> _grep =
        new("--grep") { Description = "Show only lines that contain a string, in any case", HelpName = "STRING" };

    private readonly Option<bool> _timestamps =
        new("--timestamps") { Description = "Prefix each line with a timestamp" };

    private readonly JsonOutput _json;

    public HistoryOptions(Command command)
    {
        foreach (var option in (Option[])[_since, _until, _grep, _timestamps]) command.Add(option);
        _json = JsonOutput.AddTo(command);
    }

    public LogFormat FormatOf(ParseResult parsed) => new(parsed.GetValue(_timestamps), _json.IsWanted(parsed));

    /// <summary>Returns a query without a namespace.</summary>
    /// <exception cref="InputException">A time is invalid.</exception>
    public HistoryQuery Read(ParseResult parsed, DateTimeOffset now)
    {
        var since = TimeOf(parsed, _since, now);
        var until = TimeOf(parsed, _until, now);
        if (until <= since)
        {
            throw new InputException($"--until: {parsed.GetValue(_until)} is not after --since "
                + $"{parsed.GetValue(_since)}; a duration counts back from now, as in --since 2h --until 1h");
        }

        return new("") { Since = since, Until = until, Grep = parsed.GetValue(_grep) };
    }

    private static DateTimeOffset? TimeOf(ParseResult parsed, Option<string?> option, DateTimeOffset now)
    {
        if (parsed.GetValue(option) is not { } text) return null;
        return TimeArgument.Parse(option.Name, text, now);
    }
}
