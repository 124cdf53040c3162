using System.CommandLine;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Platform;

namespace ControlPlane.Commands;

/// <summary>The flags with which <c>logs</c> and <c>app logs</c> select lines.</summary>
internal sealed class HistoryOptions
{
    private readonly Option<string?> _since = new("--since")
    {
        Description = "Show only lines after a time, such as 5m or 2d ago, or 2026-01-02T15:04:05Z",
        HelpName = "TIME",
    };

    private readonly Option<string?> _until =
        new("--until") { Description = "Show only lines before a time", HelpName = "TIME" };

    private readonly Option<string?> _grep =
        new("--grep") { Description = "Show only lines that contain a string, in any case", HelpName = "STRING" };

    private readonly Option<bool> _timestamps =
        new("--timestamps") { Description = "Prefix each line with a timestamp" };

    public HistoryOptions(Command command)
    {
        foreach (var option in (Option[])[_since, _until, _grep, _timestamps]) command.Add(option);
    }

    public bool HasTimestamps(ParseResult parsed) => parsed.GetValue(_timestamps);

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
        if (Durations.TryParse(text, out var age)) return now - age;
        if (Timestamps.TryParse(text, out var time)) return time;
        throw new InputException(
            $"{option.Name}: \"{text}\" is {Durations.Invalid}, or a time such as 2026-01-02T15:04:05Z");
    }
}
