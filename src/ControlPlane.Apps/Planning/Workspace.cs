using System.Text.RegularExpressions;
using ControlPlane.Apps.Recipes;
using ControlPlane.Images;

namespace ControlPlane.Apps.Planning;

/// <summary>A workspace of npm, pnpm, Yarn or uv around the deployed directory. A build gets none of it.</summary>
/// <param name="Member">The directory's path from the workspace's root.</param>
/// <param name="LockFile">The root's, or null.</param>
/// <param name="Sibling">Another member on which this one depends, or null.</param>
internal sealed partial record Workspace(string Member, string? LockFile, string? Sibling)
{
    // How many directories "**" spans.
    private const int DepthMax = 3;

    private static readonly string[] NodeLocks = ["package-lock.json", "pnpm-lock.yaml", "yarn.lock"];

    /// <returns>Null if the directory is no member of a workspace.</returns>
    public static Workspace? Around(string directory, AppStack? stack)
    {
        var own = Open(directory);
        var isPython = stack == AppStack.Python && !own.Has("requirements.txt") && !own.Has("uv.lock");
        if (!isPython && stack != AppStack.Node) return null;
        var root = directory;
        while (!Path.Exists(Path.Combine(root, ".git")) && Path.GetDirectoryName(root) is { } parent)
        {
            root = parent;
            var member = SlashPath.FromLocal(Path.GetRelativePath(root, directory));
            var found = isPython ? OfUv(Open(root), member, own) : OfNode(root, member, own);
            if (found is not null) return found;
        }

        return null;
    }

    private static Workspace? OfUv(Project root, string member, Project own)
    {
        var globs = root.Find("pyproject.toml", @"^\[tool\.uv\.workspace\][\s\S]*?^members *= *\[([^\]]*)");
        if (!ItemsOf(globs).Any(glob => Matches(glob, member))) return null;
        var sibling = own.Find("pyproject.toml", @"^([\w.-]+) *= *\{ *workspace *= *true");
        return new(member, root.Existing("uv.lock").FirstOrDefault(), sibling);
    }

    private static Workspace? OfNode(string directory, string member, Project own)
    {
        var root = Open(directory);
        var globs = ItemsOf(root.Find("pnpm-workspace.yaml", @"^packages:(.*(?:\n(?:[ \t#-].*|\r?))*)")
            ?? root.Find("package.json", "\"workspaces\"\\s*:\\s*(?:\\{[^}]*?\"packages\"\\s*:\\s*)?\\[([^\\]]*)"));
        if (globs.FindLast(glob => Matches(glob.TrimStart('!'), member)) is null or ['!', ..]) return null;

        // With a lock file of its own, the member states where each package comes from.
        if (own.Existing(NodeLocks).Count > 0) return null;
        var package = own.ReadJson("package.json");
        var sibling = globs.SelectMany(glob => Expand(directory, glob.Split('/'), DepthMax))
            .Select(other => Open(other).Find("package.json", "\"name\"\\s*:\\s*\"([^\"]+)"))
            .FirstOrDefault(name => name is not null && NodeServer.DependsOn(package, name));
        return new(member, root.Existing(NodeLocks).FirstOrDefault(), sibling);
    }

    private static bool Matches(string glob, string path)
    {
        var pattern = Regex.Escape(SlashPath.Normalize(glob)).Replace(@"\*\*", ".*").Replace(@"\*", "[^/]*");
        return Regex.IsMatch(path, $@"^{pattern}\z");
    }

    private static IEnumerable<string> Expand(string directory, string[] parts, int depth)
    {
        if (parts is not [var first, .. var rest]) return [directory];
        if (first is "" or "." || (first == "**" && depth == 0)) return Expand(directory, rest, depth);
        var children = Directory.EnumerateDirectories(directory, "*", new EnumerationOptions())
            .Where(child => Path.GetFileName(child) is var name && name != "node_modules" && Matches(first, name));
        if (first != "**") return children.SelectMany(child => Expand(child, rest, depth));
        return Expand(directory, rest, depth).Concat(children.SelectMany(child => Expand(child, parts, depth - 1)));
    }

    // The items of a list in JSON, TOML or YAML.
    private static List<string> ItemsOf(string? list) =>
        [.. Item().Matches(list ?? "").Select(item => item.Groups["glob"].Value).Where(glob => glob.Length > 0)];

    private static Project Open(string directory)
    {
        string[] names =
            [.. NodeLocks, "package.json", "pnpm-workspace.yaml", "pyproject.toml", "uv.lock", "requirements.txt"];
        return new(directory, [.. names.Where(name => File.Exists(Path.Combine(directory, name)))]);
    }

    [GeneratedRegex("""#.*|["'](?<glob>[^"']+)["']|(?<glob>[\w.][^\s,\]]*)""")]
    private static partial Regex Item();
}
