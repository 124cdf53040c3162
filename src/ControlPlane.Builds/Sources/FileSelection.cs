using System.Text.RegularExpressions;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;

namespace ControlPlane.Builds.Sources;

/// <summary>The deployed files: those of <see cref="AppFiles"/>, without secrets and what Git ignores.</summary>
/// <param name="Paths">Sorted and relative, each after its parent.</param>
/// <param name="Warnings">What the user may not expect of this selection.</param>
internal sealed partial record FileSelection(List<string> Paths, List<string> Warnings)
{
    /// <summary>Marks a directory that <c>job fetch</c> has written.</summary>
    public const string ResultMarker = ".controlplane-result";

    private const int NamesMax = 8;
    private const string MoveOut = "move them out of the project";
    private const string OrInclude = $"or list them under include in {Appfile.FileName}";

    // The omitted files and directories that a release before 0.8 would have in its image.
    private readonly SortedSet<string> _onceDeployed = new(StringComparer.Ordinal);

    /// <exception cref="UserException">A file is only a pointer of Git LFS.</exception>
    public static async Task<FileSelection> SelectAsync(DeployRequest request, CancellationToken stop)
    {
        var root = request.Directory;
        var definition = AppDefinition.Read(request);
        var isIncluded = IncludedBy(definition.Settings);
        var dataDirectories = new List<string>();
        var files = new FileSelection(AppFiles.List(root, stop, dataDirectories), []);
        files.Warn("left out of the image, as they have a cluster's keys", dataDirectories, MoveOut);

        // Whoever writes a .dockerignore has decided which of the project's own files go into the image.
        var honorsGit = !request.IsCommit && !File.Exists(Path.Combine(root, ".dockerignore"));
        var isIgnored = honorsGit ? await GitIgnoredFiles.ReadAsync(root, files.Paths, stop) : null;
        var wanted = files.Paths.Where(isIncluded).SelectMany(path => ParentsOf(path).Append(path)).ToHashSet();

        // These go first, because the user may be unable to read them.
        if (request.OmitsGenerated) files.RemoveGenerated(root, isIgnored, wanted);
        if (isIgnored is not null) files.RemoveIgnored(root, isIgnored, wanted);
        var kinds = files.Paths.Where(path => !IsInstalled(path) && !isIncluded(path))
            .ToLookup(path => FileContent.KindOf(new FileInfo(Path.Combine(root, path))));
        files.Remove("as credentials, keys or dumps from controlplane", kinds[FileContentKind.OwnSecret]);
        RejectPointers([.. kinds[FileContentKind.LfsPointer]]);
        files.RemoveSensitive(root, definition, [.. kinds[FileContentKind.Sensitive]]);
        files.Warn("these scripts have CRLF line endings, with which Linux fails to run them",
            kinds[FileContentKind.CrlfScript].Where(path => !Project.IsInDependency(path)),
            "save them with LF, and add `* text=auto eol=lf` to .gitattributes");
        files.Warn("links that lead out of the directory have no target in the image",
            files.Paths.Where(path => !Project.IsInDependency(path) && LeadsOutside(root, path)),
            "copy their targets instead");
        return files;
    }

    /// <summary>Returns a test of whether the setting <c>include</c> lists a path.</summary>
    public static Func<string, bool> IncludedBy(AppSettings settings) =>
        new DockerIgnore(settings.Include.Select(glob => ($"{Appfile.FileName}: include", glob))).Excludes;

    /// <summary>Stops the deploy of an app whose running release may need files that are now left out.</summary>
    /// <param name="current">The running release, or null.</param>
    /// <exception cref="UserException">It predates this rule, and <c>include</c> leaves a file open.</exception>
    public void RequireDecision(AppVersion? current, AppSettings settings)
    {
        if (current is null || current.Flags.ContainsKey(DeployFlags.OmitsIgnored)) return;
        var dropped = settings.Include.Where(glob => glob is ['!', _, ..]);
        Func<string, bool> isDropped = new DockerIgnore(dropped.Select(glob => (Appfile.FileName, glob[1..]))).Excludes;
        if (_onceDeployed.Where(path => !isDropped(path)).ToList() is not [_, ..] open) return;
        throw new UserException(
            $"the running release may have {Names(open)}, which a deploy now leaves out, as keys, dumps or files "
                + $"that Git ignores; choose for each in {Appfile.FileName}",
            $"To keep them: {LineWith(open)}", $"To drop them: {LineWith(open.Select(path => $"!{path}"))}");

        string LineWith(IEnumerable<string> globs) => "include: ["
            + string.Join(", ", settings.Include.Concat(globs).Select(glob => $"'{glob.Replace("'", "''")}'")) + "]";
    }

    // Packages have many files, and keys for their own tests.
    private static bool IsInstalled(string path) => path.Contains("node_modules/") || path.Contains("site-packages/");

    private static void RejectPointers(List<string> pointers)
    {
        if (pointers.Count == 0) return;
        throw new UserException($"Git LFS has not fetched the content of {Names(pointers)}; run `git lfs install` and "
            + "`git lfs pull`, or list what the app does not need in .dockerignore");
    }

    private void RemoveSensitive(string root, AppDefinition definition, List<string> sensitive)
    {
        if (sensitive.Count == 0) return;
        var web = definition.Processes.GetValueOrDefault(Procfile.Web);
        var prefixes = ServedFiles.PrefixesOf(new Project(root, [.. Paths]), web);
        var served = sensitive.FindAll(path => prefixes.Any(one => path.StartsWith(one, StringComparison.Ordinal)));
        var others = sensitive.Except(served).Where(path => !Project.IsInDependency(path)).ToList();
        Remove("as keys, dumps or env files", [.. served, .. others]);
        _onceDeployed.UnionWith(others);
    }

    private void Remove(string reason, IEnumerable<string> paths)
    {
        var removed = paths.ToHashSet();
        Paths.RemoveAll(removed.Contains);
        Warn($"left out of the image, {reason}", removed.Order(StringComparer.Ordinal), $"{MoveOut}, {OrInclude}");
    }

    private void RemoveIgnored(string root, Func<string, bool> isIgnored, HashSet<string> wanted)
    {
        // An enclosing repository may ignore the whole directory. Then only the name can show a secret.
        var project = new Project(root, [.. Paths]);
        var isWhole = Paths.TrueForAll(path => isIgnored(path));
        var ignored = Paths.Where(path => isIgnored(path) && (!isWhole || IsSecret(project, path))).ToHashSet();
        ignored.UnionWith(Paths.FindAll(path => ParentsOf(path).Any(ignored.Contains)));
        ignored.ExceptWith(wanted);
        Paths.RemoveAll(ignored.Contains);
        var outermost = ignored.Where(path => !ParentsOf(path).Any(ignored.Contains) && !Cache().IsMatch(path))
            .Order(StringComparer.Ordinal).ToList();
        Warn("left out of the image, as Git ignores", outermost,
            $"for secrets use `controlplane app config set`, {OrInclude}");
        _onceDeployed.UnionWith(outermost.Where(path => !IsSecret(project, path)));
    }

    private void RemoveGenerated(string root, Func<string, bool>? isIgnored, HashSet<string> wanted)
    {
        var roots = Paths.Where(path => path.Split('/') is [_, .., "pyvenv.cfg" or ResultMarker])
            .Select(path => ParentsOf(path).Last()).ToHashSet();

        // An enclosing repository may ignore the whole directory.
        if (isIgnored is not null && !Paths.TrueForAll(path => isIgnored(path)))
        {
            roots.UnionWith(Paths.Where(isIgnored));
        }

        if (roots.Count == 0) return;
        var omitted = Paths.FindAll(path => !wanted.Contains(path) && ParentsOf(path).Append(path).Any(roots.Contains));
        Paths.RemoveAll(omitted.ToHashSet().Contains);
        var data = omitted.GroupBy(path => ParentsOf(path).Append(path).First(roots.Contains))
            .Where(group => !ToolOutput().IsMatch(group.Key) && !group.Contains($"{group.Key}/pyvenv.cfg"))
            .Select(group => (group.Key, Bytes: group.Sum(path => SizeOf(new FileInfo(Path.Combine(root, path))))))
            .OrderByDescending(one => one.Bytes).Select(one => $"{one.Key} ({ByteSize.Format(one.Bytes)})");
        Warn("left out of the image, as results or ignored by Git", data, $"use --input or --volume, {OrInclude}");

        static long SizeOf(FileInfo file) => file.Exists ? file.Length : 0;
    }

    [GeneratedRegex(@"(^|/)(\.[^/]*|__pycache__|node_modules|[^/]*\.(egg-info|pyc))\z")]
    private static partial Regex ToolOutput();

    [GeneratedRegex(@"(^|/)(\.(DS_Store|idea|vscode|\w+_cache)|__pycache__|[^/]*\.pyc)\z")]
    private static partial Regex Cache();

    private void Warn(string problem, IEnumerable<string> paths, string remedy)
    {
        var all = paths.ToList();
        if (all.Count > 0) Warnings.Add($"{problem}: {Names(all)}; {remedy}");
    }

    public static string Names(List<string> paths)
    {
        var more = paths.Count > NamesMax ? $" and {paths.Count - NamesMax} more" : "";
        return string.Join(", ", paths.Take(NamesMax)) + more;
    }

    // Installed packages have such names too, and need them. A bundle of CA certificates is public.
    private static bool IsSecret(Project project, string path)
    {
        if (!SecretName().IsMatch(path.Split('/')[^1]) || Project.IsInDependency(path)) return false;
        var pem = path.EndsWith(".pem") ? project.Read(path) : "";
        return !pem.Contains("BEGIN CERTIFICATE") || pem.Contains("PRIVATE KEY");
    }

    private static IEnumerable<string> ParentsOf(string path) =>
        path.Index().Where(one => one.Item == '/').Select(slash => path[..slash.Index]);

    // An absolute link may be meant for the base image, unless its target is beside the project.
    private static bool LeadsOutside(string root, string path)
    {
        var link = new FileInfo(Path.Combine(root, path));
        if (link.LinkTarget is not { } target) return false;
        if (Path.IsPathRooted(target)) return target.StartsWith(Path.GetDirectoryName(root) + "/");
        var relative = Path.GetRelativePath(root, Path.GetFullPath(target, link.DirectoryName!));
        return relative.Split('/', '\\')[0] == "..";
    }

    [GeneratedRegex(@"^(\.env.*|.*\.(env|pem|key|p8|p12|pfx|ppk|jks|keystore|kubeconfig|tfvars|tfstate(\.backup)?)"
        + @"|id_(rsa|dsa|ecdsa|ed25519)|\.(ssh|aws|netrc|npmrc|pypirc|pgpass)|kubeconfig"
        + @"|\.?(secrets?|credentials)(\.(json|ya?ml|toml|ini|txt))?|service[-_]?account.*\.json)\z",
        RegexOptions.IgnoreCase)]
    private static partial Regex SecretName();
}
