using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Recognizes a project that stores its rows or uploads in its own file system, by its files.</summary>
internal static partial class LocalFiles
{
    // Bounds the time that a deploy spends on a large project.
    private const int SourcesReadMax = 200;

    private static readonly string[] Manifests =
    [
        "package.json", "go.mod", "Gemfile", "pom.xml", "build.gradle", "build.gradle.kts", "Cargo.toml", "mix.exs",
        "requirements.txt", "pyproject.toml",
    ];

    /// <summary>Returns the path of a Django project's settings, or null.</summary>
    public static string? FindDjangoSettings(Project project)
    {
        var module = DjangoRecipe.SettingsModuleOf(project)?.Replace('.', '/');
        return module is null ? null : project.Existing($"{module}.py", $"{module}/__init__.py").FirstOrDefault();
    }

    /// <summary>Whether the last assignment of the database's name puts it beside the code.</summary>
    public static bool HasDjangoDefaultDatabase(string settings)
    {
        var names = DjangoDatabaseName().Matches(settings);
        return settings.Contains("backends.sqlite3") && names.Count > 0 && BesideCode().IsMatch(names[^1].Value);
    }

    /// <summary>Whether a Django project's models have files, and no package stores those elsewhere.</summary>
    public static bool HasDjangoUploads(Project project, string settings) =>
        !RemoteStorage().IsMatch(settings)
        && FindSource(project, path => path.EndsWith(".py") && path.Contains("models"), FileField()) is not null;

    /// <summary>Returns the file by which a Rails app stores its rows or uploads in <c>storage</c>, or null.</summary>
    /// <param name="hasServer">Whether a database server replaces what <c>database.yml</c> names.</param>
    public static string? FindRailsStorage(Project project, bool hasServer)
    {
        const string Databases = "config/database.yml", Production = "config/environments/production.rb";
        var databases = project.Read(Databases).Split("\nproduction:");
        var hasFile = databases is [_, var production] && RailsFile().IsMatch(production);
        if (hasFile && !hasServer) return Databases;
        var isLocal = project.Find(Production, @"^\s*config\.active_storage\.service = :(local)") is not null;
        return isLocal && project.Read("db/schema.rb").Contains("active_storage_blobs") ? Production : null;
    }

    /// <summary>Returns a file that shows that the project uses an embedded database, or null.</summary>
    public static string? FindSqlite(Project project)
    {
        bool IsManifest(string path) => Manifests.Contains(path) || DotNetRecipe.IsProject(path)
            || path is "prisma/schema.prisma" or "config/database.php"
            || Path.GetFileName(path) is "application.properties" or "application.yml" or "application.yaml";
        return FindSource(project, IsManifest, Driver())
            ?? FindSource(project, path => path.EndsWith(".py"), PythonDriver());
    }

    private static string? FindSource(Project project, Func<string, bool> isCandidate, Regex sign) => project.Sources
        .Where(path => isCandidate(path) && !TestPath().IsMatch(path))
        .OrderBy(path => path.Count('/')).Take(SourcesReadMax)
        .FirstOrDefault(path => sign.IsMatch(project.Read(path)));

    [GeneratedRegex("""(?m)^[^#\n]*(["']NAME["']\s*:.*sqlite|\[["']NAME["']\]\s*=).*""")]
    private static partial Regex DjangoDatabaseName();

    [GeneratedRegex("""NAME["']\]?\s*[:=]\s*(os\.path\.join\(|str\()?(BASE_DIR[ /,]+)?["'][\w.-]+["']""")]
    private static partial Regex BesideCode();

    [GeneratedRegex("""["']storages\b|cloudinary""")]
    private static partial Regex RemoteStorage();

    [GeneratedRegex(@"\b(File|Image)Field\(")]
    private static partial Regex FileField();

    [GeneratedRegex(@"(?m)^ +database: storage/")]
    private static partial Regex RailsFile();

    [GeneratedRegex("""
        "(better-)?sqlite3?"\s*: | go-sqlite | modernc\.org/sqlite | driver/sqlite | gem\ ["']sqlite3 | sqlite-jdbc
        | jdbc:(sqlite:[^:]|h2:file) | \.S[qQ][lL]ite" | rusqlite | ecto_sqlite3 | aiosqlite | provider\s*=\s*"sqlite"
        | DB_CONNECTION',\ 'sqlite'
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Driver();

    [GeneratedRegex("""sqlite(\+\w+)?:///(?!:memory:)|sqlite3\.connect\((?!["']:memory:)|backends\.sqlite3""")]
    private static partial Regex PythonDriver();

    [GeneratedRegex(@"(?i)(^|[/._])tests?[/._]|conftest")]
    private static partial Regex TestPath();
}
