using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Publishes the root's .NET project, or the only web project of a solution, into <c>/app/out</c>.</summary>
internal static partial class DotNetRecipe
{
    public static bool IsProject(string path) => Path.GetExtension(path) is ".csproj" or ".fsproj";

    public static BuildRecipe? Detect(Project project)
    {
        var projects = project.Sources.Where(IsProject).ToList();
        var webProjects = projects.FindAll(path => IsWeb(project, path));
        var chosen = projects.Find(path => !path.Contains('/')) ?? (webProjects is [var only] ? only : null);
        if (chosen is null) return null;

        var (tag, versionFile) = SdkOf(project, chosen);
        var command = $"dotnet publish {BuildRecipe.Quote($"./{chosen}")} -o out";
        if (TargetOf(project, chosen) is (var target, { } file) && NewestListedIn(project, file) == target)
        {
            command += $" -f net{target}";
        }

        // The SDK's image has no native compiler, and the start command needs an assembly.
        command += " -p:PublishAot=false";

        // All of /app becomes the image's layer, so the intermediate files go elsewhere. SDK 8 added these flags.
        if (tag is not [< '8', '.', ..]) command += " --artifacts-path \"$TMPDIR/artifacts\" --disable-build-servers";
        var locks = project.Sources.Where(path => Path.GetFileName(path) == "packages.lock.json").ToList();
        if (locks.Count > 0) command += " -p:RestoreLockedMode=true";

        // Heroku publishes each project into its own bin/publish.
        var published = $"{chosen[..^Path.GetFileName(chosen).Length]}bin/publish";
        var isOccupied = project.Sources.Any(path => $"{path}/".StartsWith($"{published}/", StringComparison.Ordinal));
        var named = PublishedPath().Matches(project.Commands);
        bool IsLinked(Match path) => !isOccupied && path.Groups["directory"].Value == published;
        if (named.Any(IsLinked))
        {
            var bin = BuildRecipe.Quote($"./{published[..^"/publish".Length]}");
            command += $"\nmkdir -p {bin}; [ -e {bin}/publish ] || ln -s /app/out {bin}/publish";
        }

        var warnings = named.Where(path => !IsLinked(path) || path.Value.EndsWith("/efbundle"))
            .Select(path => $"the build does not write {path.Value}: it publishes only {chosen}, into out; change "
                + "the command, or set build.command").Distinct().ToList();
        if (project.Read(chosen).Contains("Command=\"dotnet ef "))
        {
            warnings.Add($"{chosen} runs dotnet ef, which the build lacks; add `dotnet tool restore` in build.command");
        }

        // The working directory is the content root, with wwwroot and appsettings.json.
        var assembly = project.Find(chosen, "<AssemblyName>([^<$]+)<") ?? Path.GetFileNameWithoutExtension(chosen);
        var start = "cd out && ASPNETCORE_URLS=http://0.0.0.0:$PORT ASPNETCORE_FORWARDEDHEADERS_ENABLED=true "
            + $"exec dotnet {BuildRecipe.Quote($"{assembly}.dll")}";
        var isWeb = webProjects.Contains(chosen);
        return new(isWeb ? "ASP.NET" : ".NET", $"mcr.microsoft.com/dotnet/sdk:{tag}", command)
        {
            Files = [chosen, .. locks],
            Version = new(tag, versionFile),
            Warnings = warnings,
            WebCommand = isWeb ? start : null,

            // global.json may choose an SDK whose image lacks the project's older runtime.
            Defaults = versionFile == "global.json" ? ["DOTNET_ROLL_FORWARD=Major"] : [],
        };
    }

    /// <summary>Whether a project is a web server. Test projects may use the same SDK.</summary>
    public static bool IsWeb(Project project, string path) =>
        project.Read(path) is var text && text.Contains("Microsoft.NET.Sdk.Web") && !text.Contains("Test.Sdk");

    private static (string Tag, string? File) SdkOf(Project project, string path)
    {
        var sdk = project.ReadJson("global.json").Object("sdk");
        if (Version.TryParse(sdk.Text("version"), out var pinned))
        {
            // These policies accept a later SDK, which a later target framework needs.
            var mayRoll = sdk.Text("rollForward").ToLowerInvariant() is "major" or "latestmajor";
            var (target, file) = TargetOf(project, path);
            if (mayRoll && file is not null && RuntimeVersion.Parse(target) > pinned) return (target, "global.json");

            // The image of a series has only its newest feature band.
            var isExact = sdk.Text("rollForward").ToLowerInvariant() is "" or "patch" or "latestpatch" or "disable";
            return (pinned.ToString(isExact && pinned.Build >= 100 ? 3 : 2), "global.json");
        }

        return TargetOf(project, path);
    }

    private static (string Tag, string? File) TargetOf(Project project, string path)
    {
        // MSBuild imports the nearest of these, which may import the next.
        var directories = path.Split('/')[..^1];
        var inherited = Enumerable.Range(0, directories.Length + 1).Reverse()
            .Select(depth => string.Join('/', [.. directories[..depth], "Directory.Build.props"]));
        foreach (var file in inherited.Prepend(path))
        {
            if (project.Find(file, @"<TargetFramework>\s*net([0-9]+\.[0-9])") is { } target) return (target, file);
            if (NewestListedIn(project, file) is { } newest) return (newest, file);
        }

        return ("11.0", null);
    }

    // Skips those of .NET Framework and of one platform, such as net48 and net9.0-windows.
    private static string? NewestListedIn(Project project, string file) =>
        project.Find(file, "<TargetFrameworks>([^<]+)<")?.Split(';', StringSplitOptions.TrimEntries)
            .Select(name => Version.TryParse(name.Replace("net", ""), out var version) ? version : null)
            .Max()?.ToString();

    [GeneratedRegex(@"(?<![\w./-])(\./|/app/|/)?(?<directory>([\w.-]+/)*bin/publish)\b(/[\w.-]+)?")]
    private static partial Regex PublishedPath();
}
