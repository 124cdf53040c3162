using System.Text.RegularExpressions;
using ControlPlane.Builds.Recipes;

namespace ControlPlane.Builds.Planning;

/// <summary>A workspace of npm, pnpm, Yarn or uv around the deployed directory. A build gets none of it.</summary>
/// <param name="Member">The directory's path from the workspace's root.</param>
/// <param name="LockFile">The root's, or null.</param>
/// <param name="Sibling">Another member on which this one depends, or null.</param>
internal sealed record Workspace(string Member, string? LockFile, string? Sibling)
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
        var workspace = root.ReadIfValid("pyproject.toml").At("tool", "uv", "workspace");
        bool IsListed(string list) => workspace.Texts(list).Exists(glob => Matches(glob, member));
        if (!IsListed("members") || IsListed("exclude")) return null;

        // A package has one source, or a list of them with markers.
        var sources = own.ReadIfValid("pyproject.toml").Object("tool", "uv", "sources") ?? [];
        var sibling = sources.FirstOrDefault(source => source.Value.Flag("workspace") == true
            || source.Value.Items().Any(choice => choice.Flag("workspace") == true)).Key;
        return new(member, root.Existing("uv.lock").FirstOrDefault(), sibling);
    }

    private static Workspace? OfNode(string directory, string member, Project own)
    {
        var root = Open(directory);
        var workspaces = root.ReadIfValid("package.json").At("workspaces");
        var listed = root.ReadIfValid("pnpm-workspace.yaml").At("packages") ?? workspaces.At("packages") ?? workspaces;
        var globs = listed.Texts();
        if (globs.FindLast(glob => Matches(glob.TrimStart('!'), member)) is null or ['!', ..]) return null;

        // With a lock file of its own, the member states where each package comes from.
        if (own.Existing(NodeLocks).Count > 0) return null;
        var package = own.ReadJson("package.json");
        var sibling = globs.SelectMany(glob => Expand(directory, glob.Split('/'), DepthMax))
            .Select(other => Open(other).ReadIfValid("package.json").TextOrNull("name"))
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

    private static Project Open(string directory)
    {
        string[] names =
            [.. NodeLocks, "package.json", "pnpm-workspace.yaml", "pyproject.toml", "uv.lock", "requirements.txt"];
        return new(directory, [.. names.Where(name => File.Exists(Path.Combine(directory, name)))]);
    }
}
