using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;

namespace ControlPlane.Apps.Recipes;

/// <summary>Decides whether a Python project's packages can be installed without its source.</summary>
internal static partial class PythonLockFiles
{
    /// <summary>Returns all files that the installation reads, or null if it may read others.</summary>
    public static List<string>? Of(Project project)
    {
        if (project.Has("requirements.txt"))
        {
            List<string> files = [];
            return TryAddRequirements(project, "requirements.txt", files) ? files : null;
        }

        if (!project.Has("uv.lock")) return null;
        if (project.Read("uv.lock").Length == Project.ReadMaxChars) return null;
        if (project.ReadIfValid("pyproject.toml").At("project", "dynamic") is not null) return null;
        var local = project.ReadIfValid("uv.lock").Items("package").Select(package => package.At("source"))
            .Where(source => !RemoteUrl().IsMatch(source.Text("registry") + source.Text("git") + source.Text("url")));

        // uv calls a project virtual if it is not installed itself.
        if (local.ToList() is not [var only] || only.Text("virtual") != ".") return null;
        return project.Existing("pyproject.toml", "uv.lock", "uv.toml", ".python-version");
    }

    private static bool TryAddRequirements(Project project, string path, List<string> files)
    {
        if (files.Contains(path)) return true;
        if (path.Contains('/') || !project.Has(path)) return false;
        files.Add(path);
        foreach (var raw in project.Read(path).Replace("\\\n", " ").Split('\n'))
        {
            var line = Comment().Replace(raw, "").Trim();
            if (Include().Match(line) is { Success: true } include)
            {
                if (!TryAddRequirements(project, include.Groups[1].Value, files)) return false;
            }
            else if (MayBeLocal().IsMatch(RemoteUrl().Replace(line, "")))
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
