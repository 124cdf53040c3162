namespace ControlPlane.Builds.Recipes;

/// <summary>The files by which a project tells some tool how to build or run it.</summary>
internal static class ProjectFiles
{
    private static readonly HashSet<string> Known = new(StringComparer.OrdinalIgnoreCase)
    {
        "Dockerfile", "Containerfile", "compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml",
        "app.json", "heroku.yml", "project.toml", ".buildpacks", "Aptfile", ".tool-versions",
        "package.json", "package-lock.json", "npm-shrinkwrap.json", "pnpm-lock.yaml", "yarn.lock", "bun.lock",
        "bun.lockb", "deno.json", ".nvmrc", ".node-version",
        "requirements.txt", "pyproject.toml", "setup.py", "uv.lock", "poetry.lock", "pdm.lock", "pylock.toml",
        "Pipfile", "Pipfile.lock", "environment.yml", "environment.yaml", "pixi.toml", ".python-version", "runtime.txt",
        "Gemfile", "Gemfile.lock", ".ruby-version", "go.mod", "global.json",
    };

    private static readonly string[] AboveNode =
    [
        "pom.xml", "build.gradle", "build.gradle.kts", "build.sbt", "composer.json", "Cargo.toml", "mix.exs",
    ];

    /// <summary>Returns the manifest of a language that takes precedence over Node.js, or null.</summary>
    public static string? FindAboveNode(Project project) => project.Existing(AboveNode).FirstOrDefault();

    /// <summary>Returns those of a project's files that are not among the used ones.</summary>
    public static List<string> Ignored(Project project, IEnumerable<string?> used)
    {
        bool IsProjectFile(string path) => Known.Contains(path)
            || AboveNode.Contains(path, StringComparer.OrdinalIgnoreCase)
            || (DotNetRecipe.IsProject(path) && (!path.Contains('/') || DotNetRecipe.IsWeb(project, path)));
        return [.. project.Sources.Where(IsProjectFile).Where(path => !used.Contains(path))];
    }
}
