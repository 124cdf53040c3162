using System.CommandLine;
using System.CommandLine.Parsing;

namespace ControlPlane.Cli;

/// <summary>
/// Handles common kubectl habits: <c>help get</c>, global options before the command, and commands that only kubectl
/// has.
/// </summary>
internal static class ArgumentNormalizer
{
    private const int ResponseFileDepthMax = 8;

    private static readonly string[] ClusterOptionNames =
        ["--kubeconfig", "--context", "--namespace", "-n", "--request-timeout"];

    private static readonly HashSet<string> KubectlCommands = new(StringComparer.Ordinal)
    {
        "annotate", "api-resources", "api-versions", "attach", "auth",
            "autoscale", "certificate", "cluster-info", "config", "cordon", "cp", "create", "debug", "drain",
        "edit", "events", "exec", "explain", "expose", "kustomize",
            "label", "patch", "port-forward", "proxy", "replace", "rollout", "run", "scale", "set", "taint", "top",
        "uncordon", "wait",
    };

    /// <summary>Reorders the arguments into the form that the parser expects.</summary>
    public static IReadOnlyList<string> Apply(IReadOnlyList<string> arguments)
    {
        if (arguments is ["help", ..]) return [.. arguments.Skip(1), "--help"];
        var count = 0;
        while (count < arguments.Count && ClusterOptionNames.Contains(arguments[count].Split('=')[0]))
        {
            count += arguments[count].Contains('=') ? 1 : 2;
        }

        if (count == 0 || count >= arguments.Count) return arguments;
        // Move the options to the end, but before "--", which ends option parsing.
        var rest = arguments.Skip(count).ToList();
        var end = rest.IndexOf("--");
        rest.InsertRange(end < 0 ? rest.Count : end, arguments.Take(count));
        return rest;
    }

    /// <summary>Returns a hint if the command exists only in kubectl, otherwise null.</summary>
    public static string? KubectlCommand(RootCommand root, IReadOnlyList<string> arguments)
    {
        if (arguments.Count == 0 || !KubectlCommands.Contains(arguments[0])
            || root.Subcommands.Any(command => command.Name == arguments[0]))
        {
            return null;
        }

        return $"controlplane has no command \"{arguments[0]}\". Use kubectl, which works with this cluster: kubectl "
            + $"{string.Join(' ', arguments)}";
    }

    /// <summary>
    /// Parses a command line. <c>@NAME</c> is a response file only if that exists, so <c>@daily</c> can be a value.
    /// </summary>
    /// <exception cref="InputException">A switch has an invalid value.</exception>
    public static ParseResult Parse(Command command, IReadOnlyList<string> arguments)
    {
        var expanded = ExpandResponseFiles(arguments, depth: 0);
        var chosen = ParseLiterally(command, expanded).CommandResult.Command;
        return ParseLiterally(command, SwitchValues.Normalize(chosen, expanded));
    }

    /// <summary>Parses without reading any file.</summary>
    public static ParseResult ParseLiterally(Command command, IReadOnlyList<string> arguments) =>
        command.Parse(arguments, new ParserConfiguration { ResponseFileTokenReplacer = null });

    // The library's own expansion limits neither the size nor the nesting.
    private static List<string> ExpandResponseFiles(IEnumerable<string> arguments, int depth)
    {
        var expanded = new List<string>();
        foreach (var argument in arguments)
        {
            if (argument is not ['@', .. var file] || !File.Exists(file) || expanded.Contains("--"))
            {
                expanded.Add(argument);
                continue;
            }

            if (depth == ResponseFileDepthMax)
            {
                throw new InputException($"{argument}: response files are nested too deeply; remove the cycle");
            }

            var words = BoundedInput.ReadLines(file).Select(line => line.Trim()).Where(line => !line.StartsWith('#'))
                .SelectMany(CommandLineParser.SplitCommandLine);
            expanded.AddRange(ExpandResponseFiles(words, depth + 1));
        }

        return expanded;
    }
}
