using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Decides whether a Python project's packages can be installed without its source.</summary>
internal static partial class PythonLockFiles
{
    /// <summary>Returns all files that the installation reads, or null if it may read others.</summary>
    /// <param name="omitsProject">Whether the project itself is installed in another step.</param>
    public static List<string>? Of(Project project, bool omitsProject = false)
    {
        if (project.Has("requirements.txt")) return OfRequirements(project, "requirements.txt", omitsProject);
        if (!project.Has("uv.lock")) return null;
        if (project.Read("uv.lock").Length == Project.ReadMaxChars) return null;
        if (project.ReadIfValid("pyproject.toml").At("project", "dynamic") is not null) return null;
        var local = project.ReadIfValid("uv.lock").Items("package").Select(package => package.At("source"))
            .Where(source => !RemoteUrl().IsMatch(source.Text("registry") + source.Text("git") + source.Text("url")));

        // uv calls a project virtual if it is not installed itself.
        if (local.ToList() is not [var only]) return null;
        if (only.Text("virtual") != "." && !(omitsProject && only.Text("editable") == ".")) return null;
        return project.Existing("pyproject.toml", "uv.lock", "uv.toml", ".python-version");
    }

    /// <summary>Like <see cref="Of"/>, for one list of requirements and those that it includes.</summary>
    public static List<string>? OfRequirements(Project project, string path, bool omitsProject)
    {
        List<string> files = [];
        return TryAddRequirements(project, path, files, omitsProject) ? files : null;
    }

    /// <summary>Returns whether a line of requirements may read a file.</summary>
    public static bool IsLocal(string line) => MayBeLocal().IsMatch(RemoteUrl().Replace(line, ""));

    private static bool TryAddRequirements(Project project, string path, List<string> files, bool omitsProject)
    {
        if (files.Contains(path)) return true;
        if (!project.Has(path)) return false;
        files.Add(path);
        foreach (var raw in project.Read(path).Replace("\\\n", " ").Split('\n'))
        {
            var line = Comment().Replace(raw, "").Trim();
            if (omitsProject && raw is ("-e ." or ".")) continue;
            if (Include().Match(line) is { Success: true } include)
            {
                var included = path[..(path.LastIndexOf('/') + 1)] + include.Groups[1].Value;
                if (!TryAddRequirements(project, included, files, omitsProject: false)) return false;
            }
            else if (IsLocal(line))
            {
                return false;
            }
        }

        return true;
    }

    [GeneratedRegex(@"(^|\s)#.*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"^(?:-[rc]|--requirement|--constraint)[=\s]*(\S+)$")]
    private static partial Regex Include();

    [GeneratedRegex(@"(^(-f|--find-links)[=\s]*)?(git\+)?https?://\S+")]
    private static partial Regex RemoteUrl();

    [GeneratedRegex(@"(^|\s)(\.|-[efrc]|--(ed|f|requirement|c))|[/\\$]|file:|@\s*[^\s;-]|\.(whl|zip|tar|tgz)\b")]
    private static partial Regex MayBeLocal();
}
