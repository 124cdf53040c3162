using System.Text.Json.Nodes;

namespace ControlPlane.Builds.Recipes;

/// <summary>
/// Installs a Node.js project with its own package manager, and runs its build script. Only downloads are cached: an
/// install script can read any file, so <c>node_modules</c> cannot be reused.
/// </summary>
internal static class NodeRecipe
{
    /// <summary>The link in <c>/app</c> to the directory of a built site.</summary>
    public const string SiteLink = ".local/site";

    private const string Prepare = """
        export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
        rm -rf node_modules "$HOME"/node_modules-*.tar
        """;

    // Into the image, because scripts often call their package manager at run time too.
    private const string InstallTool = "npm install --global --prefix /app/.local --prefer-offline";

    // A bundler's output needs a server. Paths without a file get index.html, for routing in the browser.
    private const string SiteServer = $"""
        for site in dist build out _site public dist/*/browser ''; do [ -f "$site/index.html" ] && break; done
        if [ -z "$site" ]; then
          echo 'The build wrote no index.html to dist, build, out, _site or public; add a start script'; exit 1
        fi
        {InstallTool} sirv-cli@3
        ln -s "/app/$site" {SiteLink}
        """;

    private const string ServeSite = $"sirv {SiteLink}/ --host 0.0.0.0 --port $PORT --single --etag --quiet";

    // In the order of precedence, unless package.json names its package manager.
    private static readonly (string Tool, string File)[] LockFiles =
    [
        ("npm", "npm-shrinkwrap.json"), ("npm", "package-lock.json"),
        ("pnpm", "pnpm-lock.yaml"), ("yarn", "yarn.lock"),
    ];

    public static BuildRecipe? Detect(Project project)
    {
        if (!project.Has("package.json")) return null;
        var package = project.ReadJson("package.json");
        var manager = ManagerOf(project, package);
        var version = RuntimeVersion.Of(seriesLength: 1,
            (".nvmrc", project.Find(".nvmrc", RuntimeVersion.FirstLine)),
            (".node-version", project.Find(".node-version", RuntimeVersion.FirstLine)),
            RuntimeVersion.ToolVersion(project, "nodejs|node"),
            ("package.json", package.TextOrNull("engines", "node")));

        bool HasScript(string name) => package.TextOrNull("scripts", name) is not null;
        var build = ((string[])["heroku-postbuild", "build"]).FirstOrDefault(HasScript);
        List<string> steps = [Prepare];
        if (HasScript("heroku-prebuild")) steps.Add("npm run heroku-prebuild");
        if (manager.Package is not null)
        {
            steps.Add($"{InstallTool} {BuildRecipe.Quote(manager.Package)}; PATH=/app/.local/bin:$PATH");
        }

        steps.Add(manager.Install);
        if (build is not null) steps.Add($"{manager.Name} run {build}");
        var (start, problem) = StartOf(project, package, manager, hasBuild: build is not null);

        // Astro writes a file for each page, so an unknown path is a 404.
        var hasPages = NodeServer.DependsOn(package, "astro");
        var serveSite = hasPages ? ServeSite.Replace(" --single", "") : ServeSite;
        var image = $"node:{version.Tag ?? "lts"}";
        var isSite = start is null && build is not null;
        return new($"Node.js with {manager.Name}", image, string.Join('\n', steps))
        {
            Files = manager.LockFile is null ? ["package.json"] : ["package.json", manager.LockFile],
            Version = version,
            WebCommand = isSite ? serveSite : start,
            WebProblem = problem,
            WebSetup = isSite ? SiteServer : "",
            ServedPrefixes = isSite ? ["public/", "static/", "dist/", "build/", "out/", "_site/"] : [],
            Defaults = ["NODE_ENV=production"],

            // With Plug'n'Play, Yarn 2 and later load packages from their cache, which must therefore be in /app.
            Variables = manager.Package?.StartsWith("@yarnpkg") == true ? ["YARN_ENABLE_GLOBAL_CACHE=false"] : [],
        };
    }

    // Without a command, web serves the files that the build writes.
    private static (string? Command, string? Problem) StartOf(
        Project project, JsonNode? package, PackageManager manager, bool hasBuild)
    {
        var script = package.TextOrNull("scripts", "start");

        // NestJS's start script compiles the project each time.
        var hasCompiledStart = script?.Contains("nest start") == true && package.Text("scripts", "start:prod") != "";
        if (hasCompiledStart && hasBuild) return ($"{manager.Name} run start:prod", null);

        var start = script is null ? MainOf(project, package) : $"{manager.Name} start";
        var development = NodeServer.FindDevelopmentServer(package, out var isAlone);
        var isReplaceable = start is null || (development is not null && isAlone);
        if (!isReplaceable || !hasBuild)
        {
            if (development is null) return (start, null);
            return (start, $"the start script \"{Excerpt.Of(development, 80)}\" runs a development server; name the "
                + "command for production in a Procfile, or remove that script to serve what the build script writes");
        }

        if (NodeServer.OfBuild(package) is { } server) return (server, null);
        var framework = NodeServer.FindServerFramework(package);
        if (framework is null) return (null, null);
        return (null, $"a project with {framework} needs a server, and no command for it was detected; use the "
            + "framework's adapter for Node.js, or name the command in a Procfile");
    }

    private static string? MainOf(Project project, JsonNode? package)
    {
        var main = project.Existing("server.js", package.Text("main").Replace("./", "")).FirstOrDefault();
        return main is null ? null : $"node {BuildRecipe.Quote(main)}";
    }

    private static PackageManager ManagerOf(Project project, JsonNode? package)
    {
        // Such as "pnpm@10.1.0+sha512.…".
        var declared = package.Text("packageManager").Split('+')[0].Split('@');
        var locks = LockFiles.Where(one => project.Has(one.File)).ToList();
        var name = declared[0] is "npm" or "pnpm" or "yarn" ? declared[0] : locks.FirstOrDefault().Tool ?? "npm";
        var lockFile = locks.Find(one => one.Tool == name).File;
        var version = declared is [var tool, var exact] && tool == name ? exact : package.TextOrNull("engines", name);
        return name switch
        {
            "pnpm" => Pnpm(project, lockFile, version),
            "yarn" => Yarn(project, lockFile, version),
            _ => new(name, null, lockFile, lockFile is null ? "npm install" : "npm ci --prefer-offline"),
        };
    }

    private static PackageManager Pnpm(Project project, string? lockFile, string? version)
    {
        version ??= project.ReadYamlScalar("pnpm-lock.yaml", "lockfileVersion")?.Split('.')[0] switch
        {
            "5" => "7",
            "6" => "8",
            _ => "10",
        };

        // The side-effects cache would replay what an install script wrote for other sources.
        var install = "pnpm install --store-dir \"$HOME/pnpm\" --package-import-method copy "
            + "--config.side-effects-cache=false";
        return new("pnpm", $"pnpm@{version}", lockFile, lockFile is null ? install : $"{install} --frozen-lockfile");
    }

    private static PackageManager Yarn(Project project, string? lockFile, string? version)
    {
        var isModern = project.Read("yarn.lock").Contains("__metadata:") || version is [>= '2' and <= '9', '.', ..];
        if (isModern)
        {
            var flag = lockFile is null ? "" : " --immutable";
            return new("yarn", $"@yarnpkg/cli-dist@{version ?? "4"}", lockFile, $"yarn install{flag}");
        }

        var frozen = lockFile is null ? "" : " --frozen-lockfile";
        return new("yarn", $"yarn@{version ?? "1"}", lockFile, $"yarn install --non-interactive{frozen}");
    }

    /// <param name="Package">What to install it from, or null for the base image's npm.</param>
    private sealed record PackageManager(string Name, string? Package, string? LockFile, string Install);
}
