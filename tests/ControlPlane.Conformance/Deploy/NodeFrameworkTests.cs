using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Deploys what <c>express-generator</c> writes with each package manager, and a bundler's site.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "apps")]
public sealed class NodeFrameworkTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly AppCluster _app = new(output);

    // A deploy runs the framework's whole build.
    static NodeFrameworkTests() => TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [Theory(Explicit = true)]
    [InlineData("package-lock.json", "npm install --package-lock-only --no-audit --prefer-online")]
    [InlineData("pnpm-lock.yaml", "node $MODULES/pnpm/bin/pnpm.cjs install --lockfile-only")]
    [InlineData("yarn.lock",
        "node $MODULES/yarn/bin/yarn.js install --non-interactive --registry $npm_config_registry")]
    [InlineData("yarn.lock",
        ": >yarn.lock; node $MODULES/@yarnpkg/cli-dist/bin/yarn.js install --mode update-lockfile")]
    public async Task Express_runs_the_locked_versions_and_a_cached_build_equals_a_fresh_one(
        string lockFile, string writeLock)
    {
        var npm = await StartAsync("node:lts");
        await npm.PublishInstalledAsync(
            "express", "cookie-parser", "debug", "morgan", "pnpm", "yarn", "@yarnpkg/cli-dist");
        await _app.ShellAsync("node $MODULES/express-generator/bin/express-cli.js --no-view shop");
        var package = JsonNode.Parse(File.ReadAllText(_app.Scratch["shop/package.json"]))!.AsObject();
        package.ObjectOrNew("dependencies")["pick"] = "^1.0.0";
        package.ObjectOrNew("scripts")["heroku-postbuild"] = "cp schema.txt public/built.txt";

        // Newer package managers run a dependency's scripts only if the project allows it.
        package.ObjectOrNew("pnpm").SetTexts("onlyBuiltDependencies", ["pick"]);
        package.ObjectOrNew("allowScripts")["pick"] = true;
        package.ObjectOrNew("dependenciesMeta").ObjectOrNew("pick")["built"] = true;
        _app.Write("package.json", package.ToJsonString(new() { WriteIndented = true }) + "\n");
        _app.Write("routes/users.js",
            "module.exports = (_, response) => response.send(require('pick') + ' ' + process.env.NODE_ENV)");

        // Each lock file has what was then the newest version.
        var locks = new List<string>();
        foreach (var version in (string[])["1.0.0", "1.1.0", "1.2.0"])
        {
            npm.Publish($$$"""
                {"name": "pick", "version": "{{{version}}}", "scripts": {"postinstall": "cp $INIT_CWD/schema.txt ."}}
                """, $"module.exports = '{version} ' + require('fs').readFileSync(__dirname + '/schema.txt')");
            await _app.ShellAsync($"""
                mkdir {version}; cd {version}; cp ../shop/package.json .; : >schema.txt
                export HOME=$PWD/home YARN_CACHE_FOLDER=$PWD/cache; {writeLock}
                """);
            locks.Add(File.ReadAllText(_app.Scratch[$"{version}/{lockFile}"]));
        }

        foreach (var (index, schema) in ((int, string)[])[(0, "a"), (0, "b"), (1, "b")])
        {
            _app.Write(lockFile, locks[index]);
            _app.Write("schema.txt", schema);
            Assert.Contains($"package.json, {lockFile}", await _app.DeployAsync());
            Assert.Equal($"1.{index}.0 {schema} production", await _app.FetchAsync("/users"));
            Assert.Equal(schema, await _app.FetchAsync("/built.txt"));
        }

        Assert.Contains("body {", await _app.FetchAsync("/stylesheets/style.css"));
    }

    [SlowFact]
    public async Task The_output_of_a_build_script_is_served_without_its_sources()
    {
        var npm = await StartAsync("node:20");
        await npm.PublishInstalledAsync("sirv-cli");
        _app.Write(".nvmrc", "v20\n");
        _app.Write("index.html", "page");
        _app.Write("package.json",
            """{"scripts": {"build": "mkdir dist; sed s/page/built/ index.html >dist/index.html"}}""");
        Assert.Contains("on node:20", await _app.DeployAsync());
        Assert.Equal("built", await _app.FetchAsync("/"));
        Assert.Equal("built", await _app.FetchAsync("/orders/7"));
        Assert.Equal("404", await _app.FetchAsync("/package.json"));
    }

    [Theory(Explicit = true)]
    [InlineData("vite", "/assets/[^\"]+js")]
    [InlineData("cra", "/static/js/main[^\"]+js")]
    [InlineData("astro", "/_astro/[^\"]+css")]
    public async Task A_generated_site_serves_its_built_files(string name, string asset)
    {
        var sites = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_SITES");
        Assert.SkipWhen(sites is null, "the projects are not generated; run .ci/long apps");
        var npm = await StartAsync("node:lts");
        await npm.PublishInstalledAsync("sirv-cli");
        await _app.ShellAsync($"cp -r \"$CONTROLPLANE_TEST_SITES/{name}\" shop");
        npm.PublishLocked(_app.Scratch["shop/package-lock.json"], Path.Combine(sites, "cache"));
        _app.Write("public/backup.env", "TOKEN=1");

        Assert.Contains("web: sirv", await _app.DeployAsync());
        var page = await _app.FetchAsync("/");
        Assert.Matches(asset, page);
        Assert.Contains("{", await _app.FetchAsync(Regex.Match(page, asset).Value));
        Assert.Equal("404", await _app.FetchAsync("/package.json"));
        Assert.Equal("404", await _app.FetchAsync("/backup.env"));
    }

    private async Task<NpmRegistry> StartAsync(string imageName)
    {
        await _app.StartAsync();
        var npm = new NpmRegistry(_app);
        string[] variables =
        [
            $"npm_config_registry={npm.Url}", "npm_config_update_notifier=false", $"YARN_NPM_REGISTRY_SERVER={npm.Url}",
            "YARN_UNSAFE_HTTP_WHITELIST=198.18.*", "YARN_ENABLE_TELEMETRY=0",
        ];
        foreach (var pair in variables.Select(variable => variable.Split('=', 2))) _app.Environment[pair[0]] = pair[1];
        _app.Environment["MODULES"] = NpmRegistry.Modules;

        // Debian's npm is spread over /usr/share/nodejs.
        var cli = (await _app.ShellAsync("realpath /usr/bin/npm")).Trim();
        var tree = cli.StartsWith("/usr/share/nodejs/") ? "/usr/share/nodejs" : cli[..cli.LastIndexOf("/bin/")];
        var image = new DebianImage("nodejs") { Trees = [tree, "/usr/bin/npm"], Variables = variables };
        _app.Registry.Add($"library/{imageName}", await image.BuildAsync(_app.Scratch));
        return npm;
    }
}
