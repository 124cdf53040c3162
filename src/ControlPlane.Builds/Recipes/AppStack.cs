namespace ControlPlane.Builds.Recipes;

/// <summary>A language, its recipe, and the programs by which a Procfile shows that it is in use.</summary>
/// <param name="Name">Stored with a release.</param>
internal sealed record AppStack(string Name, Func<Project, BuildRecipe?> Detect, params string[] Programs)
{
    public static AppStack Go { get; } = new("go", GoRecipe.Detect, "go");

    public static AppStack DotNet { get; } = new("dotnet", DotNetRecipe.Detect, "dotnet");

    public static AppStack Ruby { get; } =
        new("ruby", RubyRecipe.Detect, "ruby", "bundle", "rails", "rake", "puma", "rackup", "sidekiq");

    public static AppStack Python { get; } = new("python", PythonRecipe.Detect,
        "python", "python3", "gunicorn", "uvicorn", "daphne", "flask", "celery", "manage.py");

    public static AppStack Node { get; } = new("node", NodeRecipe.Detect, "node", "npm", "npx", "pnpm", "yarn");

    /// <summary>Not in <see cref="All"/>: it yields to a Dockerfile, a given base image and an app's method.</summary>
    public static AppStack Jvm { get; } = new("jvm", JvmRecipe.Detect, "java", "mvn", "mvnw", "gradlew");

    public static AppStack Static { get; } = new("static", StaticRecipe.Detect);

    /// <summary>In the order of precedence. Projects in other languages often have a package.json for assets.</summary>
    public static IReadOnlyList<AppStack> All { get; } = [Go, DotNet, Ruby, Python, Node, Static];

    /// <summary>Returns the stack that a project's files select even if its command and base image suggest none.
    /// </summary>
    public static AppStack? OfManifest(Project project)
    {
        if (project.Has("go.mod")) return Go;
        if (project.Sources.Any(path => !path.Contains('/') && DotNetRecipe.IsProject(path))) return DotNet;
        if (project.Has("requirements.txt")) return Python;
        if (project.Has("package.json")) return Node;
        return project.Has("pyproject.toml") ? Python : null;
    }

    /// <summary>Returns the name of the program that a shell command starts with.</summary>
    public static string ProgramOf(string command)
    {
        var first = command.Split(' ', '\t').FirstOrDefault(word => word is not ("exec" or "") && !word.Contains('='));
        return first?.Split('/')[^1] ?? "";
    }

    /// <summary>Returns the official image of an interpreter, for a directory without a project file.</summary>
    public static string? ImageOf(string program) => program switch
    {
        "python" or "python3" => "python:3-slim",
        "node" or "npm" => "node:lts-slim",
        "ruby" or "bundle" => "ruby:slim",
        "php" => "php:cli",
        "busybox" => "busybox",
        _ => null,
    };
}
