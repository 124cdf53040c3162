using System.CommandLine;

namespace ControlPlane.Cli;

/// <summary>
/// Reads a value that is attached to a switch, as in <c>--wait=0</c>. The parser would make anything but true and false
/// a positional argument, which after <c>delete</c> names an object.
/// </summary>
internal static class SwitchValues
{
    private const string DryRun = "--dry-run";

    /// <summary>Returns the arguments with each such value spelled <c>true</c> or <c>false</c>.</summary>
    /// <exception cref="InputException">A value means neither.</exception>
    public static List<string> Normalize(Command command, IReadOnlyList<string> arguments)
    {
        var result = new List<string>();
        var isValue = false;
        foreach (var (index, argument) in arguments.Index())
        {
            if (argument == "--") return [.. result, .. arguments.Skip(index)];

            // After `deploy --dry-run`, "server" may be a directory.
            if (result is [.., DryRun] && argument is "server" or "client" or "none"
                && (command.Name == "delete" || !Path.Exists(argument)))
            {
                throw new InputException($"{DryRun}: \"{argument}\" would be an argument; use {DryRun}={argument}");
            }

            result.Add(isValue ? argument : Normalize(command, argument));
            isValue = !isValue && Find(command, argument) is { Arity.MinimumNumberOfValues: > 0 };
        }

        return result;
    }

    /// <summary>Returns the command's option with a name or an alias, or null.</summary>
    public static Option? Find(Command command, string name) =>
        command.Options.FirstOrDefault(option => option.Name == name || option.Aliases.Contains(name));

    public static bool IsSwitch(Option option) =>
        option.Arity is { MinimumNumberOfValues: 0, MaximumNumberOfValues: 1 };

    private static string Normalize(Command command, string argument)
    {
        if (argument is ['-', not '-', ..]) return NormalizeBundle(command, argument);
        if (argument.Split(['=', ':'], 2) is not [var name, var value]) return argument;
        return Find(command, name) is { } option && IsSwitch(option) ? $"{name}={Read(option, value)}" : argument;
    }

    // In -Aw, each letter is an option. The rest after the last one is that option's value.
    private static string NormalizeBundle(Command command, string argument)
    {
        Option? last = null;
        for (var at = 1; at < argument.Length; at++)
        {
            if (Find(command, $"-{argument[at]}") is { } option)
            {
                if (!IsSwitch(option)) return argument;
                last = option;
                continue;
            }

            if (last is null || argument[at..] == "h") return argument;
            var value = argument[at] is '=' or ':' ? argument[(at + 1)..] : argument[at..];
            return $"{argument[..at]}={Read(last, value)}";
        }

        return argument;
    }

    // kubectl's values: those of Go's strconv.ParseBool, and the strategies of a dry run.
    private static string Read(Option option, string value) => (option.Name, value.Trim().ToLowerInvariant()) switch
    {
        (_, "true" or "t" or "1") or (DryRun, "server" or "client") => "true",
        (_, "false" or "f" or "0") or (DryRun, "none") => "false",
        (DryRun, _) => throw new InputException($"{DryRun}: \"{value}\" is not one of server, client, none"),
        _ => throw new InputException($"{option.Name}: \"{value}\" is not true or false; the switch alone means true"),
    };
}
