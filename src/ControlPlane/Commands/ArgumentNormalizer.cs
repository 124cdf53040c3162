using System.CommandLine;

namespace ControlPlane.Commands;

/// <summary>
/// Handles common kubectl habits: <c>help get</c>, global options before the command, and commands that only kubectl
/// has. Pure.
/// </summary>
internal static class ArgumentNormalizer
{
    private static readonly string[] ClusterOptionNames = ["--kubeconfig", "--context", "--namespace", "-n"];

    private static readonly HashSet<string> KubectlCommands = new(StringComparer.Ordinal)
    {
        "annotate", "api-resources", "api-versions", "attach", "auth",
            "autoscale", "certificate", "cluster-info", "config", "cordon", "cp", "create", "debug", "diff", "drain",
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
    public static ParseResult Parse(Command command, IReadOnlyList<string> arguments)
    {
        var configuration = new ParserConfiguration();
        if (!arguments.Any(argument => argument is ['@', .. var file] && File.Exists(file)))
        {
            configuration.ResponseFileTokenReplacer = null;
        }

        return command.Parse(arguments, configuration);
    }
}
