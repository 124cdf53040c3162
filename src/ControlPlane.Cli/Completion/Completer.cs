using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;

namespace ControlPlane.Cli.Completion;

/// <summary>Responds to <c>controlplane [suggest:CURSOR] LINE</c>, which the completion scripts run.</summary>
internal static partial class Completer
{
    public static bool IsRequest(IReadOnlyList<string> arguments) =>
        arguments is [var first, _] && Directive().IsMatch(first);

    /// <summary>Returns the replacements for the word before the cursor. With none, the shell offers files.</summary>
    public static async Task<IEnumerable<string>> SuggestAsync(
        RootCommand root, IReadOnlyList<string> request, CancellationToken stop)
    {
        var line = request[1];
        if (int.TryParse(Directive().Match(request[0]).Groups[1].Value, out var cursor) && cursor < line.Length)
        {
            line = line[..cursor];
        }

        var word = line[(line.LastIndexOf(' ') + 1)..];
        var words = CommandLineParser.SplitCommandLine(line[..^word.Length]).ToList();
        if (words.Contains("--")) return [];

        // zsh passes the whole line, which may start with sudo or a pipeline.
        var program = words.FindIndex(one => Path.GetFileNameWithoutExtension(one) == "controlplane");
        var candidates = await CandidatesAsync(root, words[(program + 1)..], word, stop);

        // The name of a Role may have any character, and the shell inserts a suggestion without quotes.
        return candidates.Where(one => one.StartsWith(word, StringComparison.Ordinal) && PlainWord().IsMatch(one))
            .Distinct().Order(StringComparer.Ordinal);
    }

    private static async Task<IEnumerable<string>> CandidatesAsync(
        RootCommand root, List<string> before, string word, CancellationToken stop)
    {
        // A last option that lacks its value would consume the options that move to the end.
        var complete = before is [.., ['-', ..] final] && !final.Contains('=') ? before[..^1] : before;
        var parsed = ArgumentNormalizer.ParseLiterally(root, ArgumentNormalizer.Apply(complete));
        var command = parsed.CommandResult.Command;
        var names = new ClusterNames(parsed, stop);
        if (before is [.., var last] && SwitchValues.Find(command, last) is { } open && !SwitchValues.IsSwitch(open))
        {
            return await ValuesAsync(open, names);
        }

        if (word.Split('=', 2) is [var flag, _] && SwitchValues.Find(command, flag) is { } option)
        {
            return (await ValuesAsync(option, names)).Select(value => $"{flag}={value}");
        }

        if (word.StartsWith('-'))
        {
            return command.Options.Where(one => !one.Hidden).SelectMany(one => one.Aliases.Append(one.Name))
                .Append("--help");
        }

        if (command == root && before is [.., "-n" or "--namespace"]) return await names.ObjectsAsync("namespaces");
        if (command.Subcommands.Count > 0) return command.Subcommands.Where(one => !one.Hidden).Select(one => one.Name);
        return await ArgumentsAsync(parsed.CommandResult, word, names);
    }

    private static async Task<IEnumerable<string>> ValuesAsync(Option option, ClusterNames names) => option switch
    {
        { HelpName: "NS" } or { Name: "--namespace" } => await names.ObjectsAsync("namespaces"),
        { Name: "--context" } => names.Contexts(),
        _ when option.Name == "--app" || option.Aliases.Contains("--app") => await names.AppsAsync(),
        _ => FixedValuesOf(option),
    };

    private static async Task<IEnumerable<string>> ArgumentsAsync(CommandResult result, string word, ClusterNames names)
    {
        var typed = result.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens)
            .Select(token => token.Value).ToList();
        var arguments = result.Command.Arguments;
        var next = arguments.ElementAtOrDefault(typed.Count)
            ?? arguments.LastOrDefault(argument => argument.Arity.MaximumNumberOfValues > 1);
        if (next is not IObjectArgument { Resource: var resource }) return FixedValuesOf(next);
        if (word.Split('/') is [var type, _]) return (await names.ObjectsAsync(type)).Select(name => $"{type}/{name}");
        resource ??= typed.Find(one => !one.Contains('/'));
        if (resource is not null) return (await names.ObjectsAsync(resource)).Except(typed);

        var earlierKinds = word[..(word.LastIndexOf(',') + 1)];
        return (await names.KindsAsync()).Select(kind => earlierKinds + kind);
    }

    private static IEnumerable<string> FixedValuesOf(Symbol? symbol) =>
        symbol?.GetCompletions(CompletionContext.Empty).Select(item => item.Label) ?? [];

    [GeneratedRegex(@"^\[suggest(?::(\d+))?\]\z")]
    private static partial Regex Directive();

    [GeneratedRegex(@"^[A-Za-z0-9_.,:=/@-]+\z")]
    private static partial Regex PlainWord();
}
