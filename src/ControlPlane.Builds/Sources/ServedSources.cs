using System.Text.RegularExpressions;
using ControlPlane.Apps.Settings;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;

namespace ControlPlane.Builds.Sources;

/// <summary>Keeps a file server from publishing server-side code, which often has passwords.</summary>
internal static partial class ServedSources
{
    // With the copies that editors and people leave beside a page. Also valid for grep -E.
    private const string SourcePattern = @"\.(php[0-9]?|pht(ml)?|phar|aspx?|as[achm]x|(cs|vb)html|jsp[fx]?|cf[cm]"
        + "|py|rb|erb|pl|cgi|inc|go|java|cs)([~#._0-9-]|bak|backup|copy|old|orig|save|sw[op]|tmp)*$";

    private const string Remedy = $"list them in .dockerignore, or under include in {Appfile.FileName} to publish them";

    // A bundler can copy files from any directory.
    private const string CheckBuiltSite = $"""
        if find -L /app/{NodeRecipe.SiteLink}/ -type f | grep -Ei '{SourcePattern}'; then
          echo 'The site would serve the source of these files; {Remedy}'; exit 1
        fi
        """;

    /// <summary>Returns the plan, with a check of what its build writes.</summary>
    /// <param name="paths">The deployed files, relative to <paramref name="root"/>.</param>
    /// <exception cref="UserException">The site would serve source code, such as <c>db.php</c>.</exception>
    public static LayerPlan Guard(LayerPlan plan, string root, List<string> paths, AppSettings settings)
    {
        // Apache's httpd has the same name as BusyBox's, but runs such pages.
        if (!plan.Processes.TryGetValue(Procfile.Web, out var web) || web.Contains("FOREGROUND")) return plan;
        var isIncluded = FileSelection.IncludedBy(settings);
        List<string> prefixes = [.. plan.ServedPrefixes, .. ServedFiles.PrefixesOf(new Project(root, paths), web)];

        // BusyBox runs the files of that directory, and never sends them.
        var isBusyBox = web.Contains("busybox httpd") || (plan.From == "busybox" && AppStack.ProgramOf(web) == "httpd");
        var executed = isBusyBox ? prefixes.ConvertAll(prefix => $"{prefix}cgi-bin/") : [];
        var candidates = paths.FindAll(path => !IsBelow(executed, path));
        var served = Reachable(root, candidates, prefixes)
            .Where(path => !isIncluded(path) && !Directory.Exists(Path.Combine(root, path))).ToList();

        // What an npm package has is public anyway.
        if (served.FindAll(path => Source().IsMatch(path) && !path.Contains("node_modules/")) is [_, ..] pages)
        {
            throw new UserException($"a static site would serve the source of {FileSelection.Names(pages)}; add a "
                + $"Dockerfile that runs them, or {Remedy}");
        }

        var isBuiltSite = plan.ServedPrefixes.Count > 0 && web.Contains(NodeRecipe.SiteLink);
        if (!isBuiltSite || paths.Exists(path => Source().IsMatch(path) && isIncluded(path))) return plan;
        return plan with { BuildScript = $"{plan.BuildScript}\n{CheckBuiltSite}" };
    }

    // File servers follow symbolic links.
    private static SortedSet<string> Reachable(string root, List<string> paths, List<string> prefixes)
    {
        var found = new SortedSet<string>(StringComparer.Ordinal);
        while (prefixes.Count > 0)
        {
            var added = paths.FindAll(path => IsBelow(prefixes, path) && found.Add(path));
            prefixes = [.. added.Select(path => TargetPrefixOf(root, path)).OfType<string>().Distinct()];
        }

        return found;
    }

    private static string? TargetPrefixOf(string root, string path)
    {
        if (new FileInfo(Path.Combine(root, path)).LinkTarget is not { } local) return null;
        var target = SlashPath.FromLocal(local);
        return ServedFiles.PrefixOf(target.StartsWith('/') ? target : $"/app/{path}/../{target}");
    }

    private static bool IsBelow(List<string> prefixes, string path) =>
        prefixes.Exists(prefix => $"{path}/".StartsWith(prefix, StringComparison.Ordinal));

    [GeneratedRegex(SourcePattern, RegexOptions.IgnoreCase)]
    private static partial Regex Source();
}
