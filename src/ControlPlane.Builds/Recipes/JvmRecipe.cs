using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Builds a project of Maven, Gradle or sbt into the paths that a Procfile for Heroku expects.</summary>
internal static partial class JvmRecipe
{
    private const string GradleWrapper = "gradle/wrapper/gradle-wrapper";

    private const string MavenProperties = ".mvn/wrapper/maven-wrapper.properties";

    // Without unzip, the wrapper downloads the .tar.gz, and compares that with the checksum of the .zip.
    private const string CheckedMavenWrapper = """
        sed -i 's/\r$//' mvnw; chmod +x mvnw; maven=./mvnw
        if ! command -v unzip >/dev/null && command -v mvn >/dev/null; then
          echo "Using the image's mvn, because the wrapper cannot verify its download without unzip"; maven=mvn
        fi
        $maven
        """;

    // No official image has sbt. Its launcher downloads the version in project/build.properties.
    private const string SbtBuild = """
        if ! command -v sbt >/dev/null; then
          version=1.11.6; jar=sbt-launch-$version.jar
          if [ ! -f "$HOME/$jar" ]; then
            curl -fsSL -o "$HOME/$jar.new" "https://repo1.maven.org/maven2/org/scala-sbt/sbt-launch/$version/$jar"
            mv "$HOME/$jar.new" "$HOME/$jar"
          fi
          sbt() { java -Xss4m -XX:MaxRAMPercentage=60.0 $SBT_OPTS -jar "$HOME/$jar" "$@"; }
        fi
        sbt clean compile stage
        """;

    private static readonly string[] GradleFiles =
        ["build.gradle", "build.gradle.kts", "settings.gradle", "settings.gradle.kts"];

    public static BuildRecipe? Detect(Project project)
    {
        // Some projects have the files of several tools.
        if (project.Commands.Contains("universal/stage") && Sbt(project) is { } sbt) return sbt;
        if (GradleOutput().IsMatch(project.Commands) && Gradle(project) is { } gradle) return gradle;
        return Maven(project) ?? Sbt(project) ?? Gradle(project);
    }

    private static BuildRecipe? Maven(Project project)
    {
        if (!project.Has("pom.xml")) return null;
        var poms = XmlComment().Replace(ReadAll(project, "pom.xml"), "");
        var version = JavaVersion.Of(project, "pom.xml", HighestOf(MavenLevel(), poms), JavaVersion.Default);
        var hasWrapper = project.Has("mvnw") && project.Has(MavenProperties);
        var tool = hasWrapper ? Wrapper("mvnw") : "mvn";
        var hasChecksum = project.Find(MavenProperties, @"^[ \t]*(distributionSha256Sum)") is not null;
        if (hasWrapper && hasChecksum) tool = CheckedMavenWrapper;
        var settings = project.Has("settings.xml") ? " -s settings.xml" : "";
        var recipe = new BuildRecipe("Maven", MavenImage(version), $"{tool} -B{settings} -DskipTests clean install")
        {
            Files = project.Existing("pom.xml", "settings.xml"),
            Version = version,
        };
        return WithWeb(recipe, poms);
    }

    private static BuildRecipe? Gradle(Project project)
    {
        if (project.Existing(GradleFiles) is not [var file, ..] files) return null;
        var scripts = LineComment().Replace(ReadAll(project, "build.gradle", "build.gradle.kts"), "");
        var gradle = RuntimeVersion.Parse(project.Find($"{GradleWrapper}.properties", "^dist.*gradle-([0-9.]+)-"));
        var newest = gradle switch
        {
            { Major: < 5 } => 8,
            { Major: < 7 } or { Major: 7, Minor: < 3 } => 11,
            { Major: 7 } or { Major: 8, Minor: < 5 } => 17,
            _ => JavaVersion.Default,
        };
        var version = JavaVersion.Of(
            project, file, HighestOf(GradleLevel(), scripts), newest, minimum: gradle?.Major >= 9 ? 17 : 8);

        // Many projects have *.jar in their .gitignore, so a checkout lacks a part of the wrapper.
        var hasWrapper = project.Has("gradlew") && project.Has($"{GradleWrapper}.jar");
        var needsNewer = !hasWrapper && gradle?.Major < 9 && RuntimeVersion.Parse(version.Tag)?.Major >= 25;
        var series = gradle switch
        {
            null => "",
            _ when needsNewer => "9-",

            // These series have no tag with only the major version.
            { Major: < 6 } => $"{gradle.Major}.{gradle.Minor}-",
            _ => $"{gradle.Major}-",
        };
        var image = hasWrapper ? $"eclipse-temurin:{version.Tag}-jdk" : $"gradle:{series}jdk{version.Tag}";
        var tool = hasWrapper ? Wrapper("gradlew") : "gradle";
        var command = $"{tool} --no-daemon --project-cache-dir \"$TMPDIR/gradle\" {GradleTasks(project, scripts)}";
        var recipe = new BuildRecipe("Gradle", image, command)
        {
            Files = files,
            Version = version,
            Warnings = !needsNewer ? []
                : [$"Gradle {gradle!.Major} does not run on Java {version.Tag}; using {image} instead"],
        };
        return WithWeb(recipe, scripts);
    }

    private static string GradleTasks(Project project, string scripts)
    {
        if (StageTask().IsMatch(scripts)) return "stage";

        // Without its start script, the jar of such a project lacks its dependencies.
        var isApplication = ApplicationPlugin().IsMatch(scripts) && !SpringBoot().IsMatch(scripts);
        var tasks = "clean assemble";
        if (isApplication || project.Commands.Contains("build/install/")) tasks += " installDist";
        if (ShadowPlugin().IsMatch(scripts)) tasks += " shadowJar";
        return tasks;
    }

    private static BuildRecipe? Sbt(Project project)
    {
        if (!project.Has("build.sbt")) return null;
        var paths = project.Sources.Where(path => path.StartsWith("project/") && path.EndsWith(".sbt"));
        var plugins = LineComment().Replace(string.Join('\n', paths.Select(project.Read)), "");
        var play = PlayPlugin().Match(plugins);
        var sbt = RuntimeVersion.Parse(project.Find("project/build.properties", @"^[ \t]*sbt\.version[ \t=:]+(.*)"));
        var newest = (RuntimeVersion.Parse(play.Groups[1].Value), sbt) switch
        {
            ({ Major: 2, Minor: < 8 }, _) or (_, { Major: 0 }) => 8,
            ({ Major: 2, Minor: 8 }, _) or (_, { Major: 1, Minor: < 6 }) => 11,
            (_, { Major: 1, Minor: < 9 }) => 17,
            _ => JavaVersion.Default,
        };
        var version = JavaVersion.Of(project, "build.sbt", level: null, newest);
        var canStage = play.Success || plugins.Contains("sbt-native-packager");
        return new(play.Success ? "Play with sbt" : "sbt", MavenImage(version), SbtBuild)
        {
            Files = ["build.sbt"],
            Version = version,
            WebCommand = JvmScripts.WebCommand,
            WebSetup = JvmScripts.WebSetup,
            Warnings = canStage ? []
                : ["the build runs `sbt stage`; if that task is missing, add sbt-native-packager or set build.command"],
        };
    }

    private static BuildRecipe WithWeb(BuildRecipe recipe, string buildFiles) => recipe with
    {
        WebCommand = JvmScripts.WebCommand,
        WebSetup = JvmScripts.WebSetup,
        WebWarning = WebWarningOf(buildFiles),
    };

    private static string? WebWarningOf(string buildFiles)
    {
        if (buildFiles.Contains("dropwizard-core"))
        {
            return "Dropwizard needs the arguments \"server FILE\" and its port; name the command in a Procfile";
        }

        return SpringBoot().IsMatch(buildFiles) || Executable().IsMatch(buildFiles) ? null
            : "the build names no main class, and a plain WAR needs a server; name the command in a Procfile";
    }

    private static string MavenImage(RuntimeVersion version) => $"maven:3-eclipse-temurin-{version.Tag}";

    // A checkout from Windows has CRLF, and no executable bit.
    private static string Wrapper(string name) => $"sed -i 's/\\r$//' {name}; chmod +x {name}\n./{name}";

    // Those of the modules too. A build file below src is a template or a test's input.
    private static string ReadAll(Project project, params string[] names) => string.Join('\n', project.Sources
        .Where(path => names.Contains(Path.GetFileName(path)) && path.Count('/') <= 2)
        .Where(path => !path.Split('/').Contains("src"))
        .Select(project.Read));

    private static string? HighestOf(Regex level, string text) =>
        level.Matches(text).Select(match => match.Groups[1].Value).MaxBy(RuntimeVersion.Parse);

    [GeneratedRegex(@"<!--.*?(-->|\z)", RegexOptions.Singleline)]
    private static partial Regex XmlComment();

    [GeneratedRegex(@"^[ \t]*//.*", RegexOptions.Multiline)]
    private static partial Regex LineComment();

    [GeneratedRegex(
        @"<(?:j(?:ava|dk)[.-]?[vV]ersion|(?:maven\.compiler\.)?(?:release|source|target))>\s*(?:1\.)?([0-9]+)\s*<")]
    private static partial Regex MavenLevel();

    [GeneratedRegex("""
        (?:JavaLanguageVersion\.of | jvmToolchain | (?:source|target)Compatibility) [\ =("']+
        (?:JavaVersion\.(?:VERSION_|toVersion\(["']?))? (?:1[._])? ([0-9]+)
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex GradleLevel();

    [GeneratedRegex(@"\bbuild/(libs|install)/")]
    private static partial Regex GradleOutput();

    [GeneratedRegex("""\b(task|register|create)(<\w+>)?[ ("']+stage\b|\bval stage by\b""")]
    private static partial Regex StageTask();

    [GeneratedRegex("""(\bid|plugin:)[ (]+["']application["']|^[ \t]*application[ \t]*(\{|$)""",
        RegexOptions.Multiline)]
    private static partial Regex ApplicationPlugin();

    [GeneratedRegex(@"(johnrengelman|gradleup)\.shadow[""']")]
    private static partial Regex ShadowPlugin();

    [GeneratedRegex(@"spring-boot-(maven|gradle)-plugin|org\.springframework\.boot[""']|plugins\.spring\.?[bB]oot")]
    private static partial Regex SpringBoot();

    [GeneratedRegex(@"(?i)main[-.]?class|quarkus|micronaut")]
    private static partial Regex Executable();

    [GeneratedRegex(@"play(?:framework)?""\s*%+\s*""sbt-plugin""\s*%\s*""?([0-9.]*)")]
    private static partial Regex PlayPlugin();
}
