using System.Text.RegularExpressions;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Recipes;

namespace ControlPlane.Apps.Sources;

/// <summary>The deployed files: those of <see cref="AppFiles"/>, without the secrets that Git ignores.</summary>
/// <param name="Paths">Sorted and relative, each after its parent.</param>
/// <param name="Warnings">What the user may not expect of this selection.</param>
internal sealed partial record FileSelection(List<string> Paths, List<string> Warnings)
{
    private const int NamesMax = 8;

    public static async Task<FileSelection> SelectAsync(DeployRequest request, CancellationToken stop)
    {
        var root = request.Directory;
        var files = new FileSelection(AppFiles.List(root, stop), []);

        // Whoever writes a .dockerignore has decided what goes into the image.
        if (!request.IsCommit && !File.Exists(Path.Combine(root, ".dockerignore")))
        {
            files.RemoveSecrets(root, await GitIgnoredFiles.ReadAsync(root, files.Paths, stop));
        }

        if (files.Paths.Contains(".env"))
        {
            files.Warnings.Add(".env goes into the image; if it has secrets, add it to .dockerignore");
        }

        files.Warn("links that lead out of the directory have no target in the image",
            files.Paths.Where(path => !Project.IsInDependency(path) && LeadsOutside(root, path)),
            "copy their targets instead");
        return files;
    }

    private void RemoveSecrets(string root, Func<string, bool> isIgnored)
    {
        var project = new Project(root, [.. Paths]);
        var secrets = Paths.Where(path => IsSecret(project, path) && isIgnored(path)).ToHashSet();
        Paths.RemoveAll(path => secrets.Contains(path) || ParentsOf(path).Any(secrets.Contains));
        Warn("left out of the image, as secrets that Git ignores",
            secrets.Where(path => !ParentsOf(path).Any(secrets.Contains)).Order(StringComparer.Ordinal),
            "use `controlplane app config set`, or write a .dockerignore");

        // Git also lists a directory whose files are all ignored, and none of them may be left.
        var files = Paths.Where(path => !Directory.Exists(Path.Combine(root, path)));
        Warn("Git ignores these, but they go into the image",
            files.Select(path => ParentsOf(path).Append(path).FirstOrDefault(isIgnored)).OfType<string>().Distinct(),
            "list them in .dockerignore to leave them out");
    }

    private void Warn(string problem, IEnumerable<string> paths, string remedy)
    {
        var all = paths.ToList();
        if (all.Count == 0) return;
        var more = all.Count > NamesMax ? $" and {all.Count - NamesMax} more" : "";
        Warnings.Add($"{problem}: {string.Join(", ", all.Take(NamesMax))}{more}; {remedy}");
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
