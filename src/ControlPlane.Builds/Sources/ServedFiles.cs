using System.Text.RegularExpressions;
using ControlPlane.Builds.Recipes;

namespace ControlPlane.Builds.Sources;

/// <summary>Finds the directories of a static site whose files any visitor can download.</summary>
internal static partial class ServedFiles
{
    /// <summary>Returns prefixes of relative paths. The empty one is the whole project.</summary>
    /// <param name="web">The user's command for <c>web</c>, or null.</param>
    public static IReadOnlyList<string> PrefixesOf(Project project, string? web)
    {
        if (web is not null) return OfCommand(NodeServer.ExpandScripts(project.ReadIfValid("package.json"), web));
        if (AppStack.All.FirstOrDefault(one => one.Detect(project) is not null) is not { } stack) return [];
        if (stack == AppStack.Static && StaticRecipe.IsProgram(project)) return [];
        var recipe = stack.Detect(project)!;
        var start = stack == AppStack.Node ? project.ReadJson("package.json").Text("scripts", "start") : "";
        return [.. recipe.ServedPrefixes, .. OfCommand(start)];
    }

    /// <summary>Returns the prefix for a path in the image, or null if that is outside the project.</summary>
    public static string? PrefixOf(string path)
    {
        var root = $"{SlashPath.Normalize(path)}/";
        return root.StartsWith("app/", StringComparison.Ordinal) ? root["app/".Length..] : null;
    }

    private static List<string> OfCommand(string command)
    {
        if (FileServer().Match(command) is not { Success: true } server) return [];
        var entered = Regex.Match(command[..server.Index], @"\bcd +([^\s;&]+)").Groups[1].Value;
        var named = server.Groups["directory"].Value.Trim('"', '\'');
        var path = "/app";
        foreach (var step in (string[])[entered, named]) path = step.StartsWith('/') ? step : $"{path}/{step}";

        // A variable could name any directory.
        if (path.Contains('$')) return [""];
        return PrefixOf(path) is { } prefix ? [prefix] : [];
    }

    [GeneratedRegex("""
        \bhttpd\b(.*?\ -h\ *(?<directory>[^\s;]+))?
        | \bhttp\.server\b(.*?\ (-d|--directory)[\ =](?<directory>[^\s;]+))?
        | (^|[;&]\ *|(npx|exec)\ )(serve|http-server|sirv)(?=\ |$)(\ -[lpa]\ \S+|\ --(port|host|listen)\ \S+|\ -\S+)*
          (\ (?<directory>[^\s;]+))?
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex FileServer();
}
