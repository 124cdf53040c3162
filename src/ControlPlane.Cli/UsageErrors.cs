using System.CommandLine;
using System.CommandLine.Parsing;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli;

/// <summary>Reports an invalid command line: the error, a suggestion and a pointer to the help.</summary>
internal static class UsageErrors
{
    /// <returns>The exit code for a usage error.</returns>
    public static int Print(ParseResult parsed, Terminal terminal)
    {
        var command = parsed.CommandResult.Command;
        var unmatched = SwallowedOption(parsed)
            ?? (parsed.UnmatchedTokens.Count > 0 ? parsed.UnmatchedTokens[0] : null);
        if (unmatched is not null)
        {
            var isOption = unmatched.StartsWith('-');
            var hint = isOption
                ? Hints.DidYouMean(unmatched, OptionsOf(parsed.CommandResult))
                : CommandHints.For(unmatched, command);
            var positional = command.Subcommands.Count > 0 ? "command" : "argument";
            var what = isOption ? "option" : positional;
            terminal.Error.WriteLine($"error: unknown {what} \"{unmatched}\"{hint}");
        }
        else
        {
            terminal.Error.WriteLine($"error: {MessageOf(parsed.Errors[0], command)}");
        }

        terminal.Error.WriteLine($"See '{PathOf(parsed.CommandResult)} --help'.");
        return ExitCode.UsageError;
    }

    /// <summary>Returns an unknown option that the parser consumed as a positional argument, or null.</summary>
    public static string? SwallowedOption(ParseResult parsed)
    {
        // Tokens after "--" are never options.
        var candidates = parsed.Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash).ToHashSet();
        foreach (var argument in parsed.CommandResult.Children.OfType<ArgumentResult>())
        {
            foreach (var token in argument.Tokens)
            {
                if (token.Value.Length > 1 && token.Value[0] == '-' && candidates.Contains(token)) return token.Value;
            }
        }

        return null;
    }

    private static string MessageOf(ParseError error, Command command)
    {
        // The library's messages do not list the valid values, so reword the common ones.
        if (error.Message.StartsWith("Required command was not provided", StringComparison.Ordinal))
        {
            return "missing command; available commands: "
                + string.Join(", ", command.Subcommands.Where(one => !one.Hidden).Select(one => one.Name));
        }

        // "Argument 'xml' not recognized. Must be one of:\n\t'wide'..." does not name the option.
        if (error.Message.Contains("Must be one of", StringComparison.Ordinal))
        {
            var words = error.Message.Split('\'').Where((_, i) => i % 2 == 1).ToList();
            var subject = error.SymbolResult is OptionResult option ? $"{option.Option.Name}: " : "";
            return $"{subject}\"{words[0]}\" is not one of "
                + $"{string.Join(", ", words.Skip(1))}{Hints.DidYouMean(words[0], words.Skip(1))}";
        }

        if (error.SymbolResult is OptionResult { Option: var given }
            && error.Message.StartsWith("Cannot parse argument", StringComparison.Ordinal))
        {
            return $"{given.Name}: \"{error.Message.Split('\'')[1]}\" is "
                + $"not {(given.ValueType == typeof(bool) ? "true or false" : "a number")}";
        }

        return char.ToLowerInvariant(error.Message[0]) + error.Message[1..].TrimEnd('.');
    }

    private static IEnumerable<string> OptionsOf(CommandResult result)
    {
        for (SymbolResult? at = result; at is not null; at = at.Parent)
        {
            if (at is not CommandResult command) continue;
            foreach (var option in command.Command.Options)
            {
                if (at != result && !option.Recursive) continue;
                yield return option.Name;
            }
        }
    }

    private static string PathOf(CommandResult result)
    {
        var names = new List<string>();
        for (SymbolResult? at = result; at is not null; at = at.Parent)
        {
            if (at is CommandResult { Command: not RootCommand } command) names.Insert(0, command.Command.Name);
        }

        return string.Join(' ', names.Prepend("controlplane"));
    }
}
