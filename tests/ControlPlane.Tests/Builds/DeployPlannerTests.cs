using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Builds.Sources;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Builds;

/// <summary>Directories are written as <c>NAME=CONTENT|NAME</c>.</summary>
public sealed partial class DeployPlannerTests : IDisposable
{
    private const string Express = """package.json={"scripts": {"start": "node ."}}""";
    private const string Django = "manage.py=setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings') django";
    private const string Bundled = """package.json={"scripts": {"build": "vite build"}}""";
    private const string WebSdk = "Microsoft.NET.Sdk.Web <TargetFramework>net8.0<";

    private readonly Scratch _scratch = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData($"{Django}|{Express}|runtime.txt=python-3.12.4", "python:3.12.4", "collectstatic", "gunicorn")]
    [InlineData($"{Django}|pyproject.toml|uv.lock", "python:3", "uv sync", "gunicorn")]
    [InlineData("pyproject.toml|package.json|Procfile=web: python3 a.py", "python:3", "pip_install .", "a.py")]
    [InlineData("Gemfile=ruby '3.3.1'|bin/rails|config/application.rb|Dockerfile", "ruby:3.3.1", "assets", "rails")]
    [InlineData("Gemfile=ruby '>= 2.5.0', \"< 3.2.0\", engine: 'ruby'|config.ru", "ruby:3.1", "bundle", "rackup")]
    [InlineData("Gemfile|package.json|Procfile=web: bundle exec puma", "ruby:latest", "bundle install", "puma")]
    [InlineData($"{Express}|pnpm-lock.yaml=lockfileVersion: '6.0'|.nvmrc=22", "node:22", "pnpm@8", "pnpm start")]
    [InlineData("""package.json={"packageManager": "yarn@4.1.0+sha1.0"}|server.js""",
        "node:lts", "@yarnpkg/cli-dist@4.1.0", "node")]
    [InlineData("""package.json={"engines": {"node": "20.x"}}|server.js|.nvmrc=node""", "node:20", "npm", "node")]
    [InlineData($"{Express}|.nvmrc=20 # comment", "node:20", "npm install", "npm start")]
    [InlineData($"{Express}|.nvmrc=# comment\r20\r", "node:20", "npm install", "npm start")]
    [InlineData("""global.json={"sdk": {"version": "6.0.100", "rollForward": "latestMajor"}}|A.csproj=""" + WebSdk,
        "mcr.microsoft.com/dotnet/sdk:8.0", "publish", "A.dll")]
    [InlineData("src/a/A.csproj=Microsoft.NET.Sdk.Web|src/Directory.Build.props=<TargetFramework>net11.0<"
        + "|Directory.Build.props=<TargetFramework>net8.0<", "mcr.microsoft.com/dotnet/sdk:11.0", "publish", "A.dll")]
    [InlineData("A.csproj=Microsoft.NET.Sdk.Web <TargetFrameworks>net9.0; net11.0;net48;net12.0-windows<",
        "mcr.microsoft.com/dotnet/sdk:11.0", "-f net11.0", "A.dll")]
    [InlineData("A.csproj=Microsoft.NET.Sdk.Web", "mcr.microsoft.com/dotnet/sdk:11.0", "PublishAot=false", "A.dll")]
    [InlineData($"{Django}|pyproject.toml=tool.uv.required-version = '0.5.1'|uv.lock",
        "python:3", "need_tool uv uv==0.5.1\n", "gunicorn")]
    [InlineData($"{Django}|pyproject.toml|uv.toml=required-version = '<0.6'|uv.lock",
        "python:3", "need_tool uv 'uv<0.6'\n", "gunicorn")]
    [InlineData("go.mod|cmd/api/a.go=package main|cmd/tool/a.go=package main", "golang:1", "go build", "bin/api")]
    [InlineData($"a b/A.csproj={WebSdk}|b/B.csproj", "mcr.microsoft.com/dotnet/sdk:8.0", "'./a b/A.csproj'", "A.dll")]
    [InlineData("public/index.html|Procfile=release: true", "busybox", "", "-h /app/public/")]
    public void A_project_gets_its_image_build_and_start_command(string files, string image, string build, string web)
    {
        var plan = Assert.IsType<LayerPlan>(Plan(files));
        Assert.Equal(image, plan.From);
        Assert.Contains(build, plan.BuildScript);
        Assert.Contains(web, plan.Processes[Procfile.Web]);
    }

    [Theory]
    [InlineData(1, "v20.11.1", "20.11.1")]
    [InlineData(1, "20.x", "20")]
    [InlineData(1, "^18.2 || ^20.1.0", "20")]
    [InlineData(1, "~20.1.3", "20.1")]
    [InlineData(1, ">=18", null)]
    [InlineData(1, ">=18 <21.0.0", "20")]
    [InlineData(1, "lts/Iron", "iron")]
    [InlineData(2, ">=3.9, <3.13", "3.12")]
    [InlineData(2, ">=3.9,<4.0", "3")]
    [InlineData(2, "==3.11.*", "3.11")]
    [InlineData(2, "~> 3.2.0", "3.2")]
    [InlineData(2, "ruby-3.1.2", "3.1.2")]
    [InlineData(2, "2.7.8-p225", "2.7.8")]
    [InlineData(2, "ruby-3.1.4@shop", "3.1.4")]
    [InlineData(2, "3.11.4/envs/shop", "3.11.4")]
    public void A_range_gives_its_newest_series(int seriesLength, string range, string? tag)
    {
        var version = RuntimeVersion.Of(seriesLength, ("other", "pypy3.9"), ("file", range));
        Assert.Equal((tag, "file"), (version.Tag, version.File));
    }

    [Theory]
    [InlineData("react-scripts start", "react", "sirv")]
    [InlineData("npm run dev", "vite", "sirv")]
    [InlineData("astro dev", "astro", "--port $PORT --etag")]
    [InlineData("astro dev", "@astrojs/node", "entry.mjs")]
    [InlineData("next", "next", "next start")]
    [InlineData("npx @11ty/eleventy --quiet --serve", "@11ty/eleventy", "sirv")]
    [InlineData("npx -y vite@5.1  preview", "vite", "sirv")]
    [InlineData("./node_modules/.bin/ng s", "@angular/cli", "sirv")]
    [InlineData("node node_modules/next/dist/bin/next dev", "next", "next start")]
    [InlineData("node server/next.js", "next", "npm start")]
    [InlineData("nest start", "@nestjs/core", "npm run start:prod")]
    [InlineData("next start", "next", "npm start")]
    [InlineData("vite build && node server.js", "vite", "npm start")]
    public void Only_a_new_app_gets_its_build_in_place_of_a_development_server(string start, string uses, string web)
    {
        var files = $$"""
            package.json={"scripts": {"start": "{{start}}", "dev": "vite --host", "build": "x", "start:prod": "x"},
                          "dependencies": {"{{uses}}": "1"} }
            """;
        Assert.Contains(web, Plan(files).Processes[Procfile.Web]);
        var old = Plan(files, FlagsOfV03("node:lts-slim"));
        Assert.Equal("node:lts", FromOf(old));
        Assert.Contains(web, old.Processes[Procfile.Web]);
    }

    [Theory]
    [InlineData($"{Express}|.nvmrc=iojs", ".nvmrc asks for \"iojs\"")]
    [InlineData("""package.json={"scripts": {"start": "vite"}}""", "runs a development server")]
    public void What_stops_a_new_app_stops_an_old_one(string files, string message)
    {
        Assert.Contains(message, Assert.Throws<InputException>(() => Plan(files)).Message);
        Assert.Contains(message, Assert.Throws<InputException>(() => Plan(files, FlagsOfV03("node:lts-slim"))).Message);
    }

    [Theory]
    [InlineData("""package.json={"workspaces": ["apps/*", "libs/**"]}""", "shared")]
    [InlineData("""package.json={"workspaces": {"packages": ["./apps/api"]}}|yarn.lock""", "yarn.lock")]
    [InlineData("pnpm-workspace.yaml=packages:\r\n  # all\r\n  - 'apps/*'\r\n  - libs/*/*\r\n", "shared")]
    [InlineData("""package.json={"workspaces": ["apps/*", "!apps/api"]}|yarn.lock""", null)]
    [InlineData("package.json={}|yarn.lock", null)]
    [InlineData("""package.json={"config": {"workspaces": ["apps/*"]}}|yarn.lock""", null)]
    [InlineData("pnpm-workspace.yaml={'packages': [apps/*, libs/**]}|libs/c/package.json={{name}}", "shared")]
    public void A_workspace_member_lacks_its_siblings_and_the_lock_file(string root, string? missing)
    {
        Write(root);
        Write("""apps/api/package.json={"dependencies": {"shared": "*"}}""");
        Write("""libs/a/b/package.json={"author": {"name": "A"}, "name": "shared"}""");
        var workspace = Workspace.Around(_scratch["apps/api"], AppStack.Node);
        Assert.Equal(missing, workspace?.Sibling ?? workspace?.LockFile);
    }

    [Theory]
    [InlineData("[tool.uv.workspace]\nmembers = [\n  'api', # [x]\n]", "shared = { workspace = true }", "shared")]
    [InlineData("[tool.uv]\nworkspace = { members = ['*'] }", "'shared'.workspace = true", "shared")]
    [InlineData("tool.uv.workspace.members = ['*']", "shared = [{ marker = 'x', workspace = true }]", "shared")]
    [InlineData("tool.uv.workspace.members = ['*']", "shared = { index = 'own' }", "uv.lock")]
    [InlineData("[tool.uv.workspace]\nmembers = ['*']\nexclude = ['api']", "", null)]
    [InlineData("[tool.uv.workspace]\n[tool.other]\nmembers = ['*']", "", null)]
    public void A_workspace_of_uv_is_found_in_any_spelling(string root, string source, string? missing)
    {
        Write($"uv.lock|pyproject.toml={root}|api/pyproject.toml=[tool.uv.sources]\n{source}");
        var workspace = Workspace.Around(_scratch["api"], AppStack.Python);
        Assert.Equal(missing, workspace?.Sibling ?? workspace?.LockFile);
    }

    [Theory]
    [InlineData("pyproject.toml=[tool.mypy]\npython = '3.8'\n[project]\n  'requires-python' = '==3.12.*'")]
    [InlineData("pyproject.toml=\uFEFFa = '''\r\npython = '2''''\r\ntool.poetry.dependencies.python = '~3.12'")]
    [InlineData("Pipfile=[[source]]\na = 1\n[source.b]\n[[source]]\n[requires]\npython_version = \"3.1\\u0032\"")]
    public void Only_its_own_key_chooses_the_version_of_Python(string file) =>
        Assert.Equal("python:3.12", FromOf(Plan($"{Django}|{file}")));

    [Theory]
    [InlineData("name = ", "{{ name }}")]
    [InlineData("a = ", "[")]
    [InlineData("a = ", "{b=")]
    [InlineData("a", ".a")]
    public void An_invalid_or_too_deep_TOML_file_is_named_and_does_not_stop_a_deploy(string start, string repeated)
    {
        var line = start + string.Concat(Enumerable.Repeat(repeated, 2000));
        var plan = Plan($"{Django}|requirements.txt|pyproject.toml=[project]\n{line} = 1");
        Assert.Matches("^ignoring pyproject.toml(:2)?: ", plan.Warnings[0]);
    }

    [Fact]
    public void The_line_defaults_has_no_effect() =>
        Assert.Equal("node:lts", FromOf(Plan($"{Express}|Appfile.yaml=defaults: 0.3", FlagsOfV03("node:lts-slim"))));

    [Theory]
    [InlineData("index.html", "api/db.php")]
    [InlineData("public/index.html", "public/DB.PHP")]
    [InlineData("index.html", "api/db.php_old.2")]
    [InlineData("index.html", "api/Orders.asmx")]
    [InlineData("index.html", "vendor/.old/db.php.bak")]
    [InlineData("Procfile=web: python3 -m http.server -d httpd", "httpd/cgi-bin/a.php")]
    [InlineData(Bundled, "public/mail.phtml")]
    [InlineData("Procfile=web: python3 -m http.server -d www", "www/a/login.aspx")]
    [InlineData("""package.json={"scripts": {"start": "npm run a", "a": "x && serve www"}}""", "www/db.php")]
    [InlineData("index.html", "examples/a.py")]
    public void A_site_serves_a_server_page_only_if_it_is_included(string files, string page)
    {
        Assert.Contains($"the source of {page};", Assert.Throws<UserException>(() => Guard($"{files}|{page}")).Message);
        Assert.Empty(Guard($"Appfile.yaml=include: [{page}]").Warnings);
    }

    [Theory]
    [InlineData("public/index.html|api/db.php")]
    [InlineData("index.html|cgi-bin/a.php|a.php.html|a.php.txt")]
    [InlineData("index.html|node_modules/a/b.php")]
    [InlineData("index.html|api/db.php|Procfile=web: php -S 0:$PORT")]
    public void Other_code_does_not_stop_a_deploy(string files) => Assert.Empty(Guard(files).Warnings);

    [Fact]
    public void A_link_does_not_hide_a_server_page()
    {
        Write("public/index.html");
        File.CreateSymbolicLink(_scratch["public/up"], "..");
        Assert.Contains("api/db.php", Assert.Throws<UserException>(() => Guard("api/db.php")).Message);
    }

    [Theory]
    [InlineData("api/db.php", 1)]
    [InlineData("index.html", 0)]
    public async Task A_build_fails_if_it_copies_a_server_page_into_the_site(string file, int exitCode)
    {
        var check = Guard(Bundled).BuildScript.Replace(((LayerPlan)Plan(Bundled)).BuildScript, "");
        Write($"{NodeRecipe.SiteLink}/{file}");
        var run = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", check.Replace("/app", ".")]);
        Assert.Equal(exitCode, run.ExitCode);
    }

    [Theory]
    [InlineData("composer.json")]
    [InlineData("mix.exs|Procfile=web: mix phx.server")]
    public void A_language_without_a_recipe_needs_its_Dockerfile_unless_the_app_is_built_as_Node(string files)
    {
        var existing = Plan(Bundled).Flags;
        Assert.Contains("add a Dockerfile", Assert.Throws<InputException>(() => Plan(files)).Message);
        Assert.IsType<DockerfilePlan>(Plan("Dockerfile"));
        Assert.Equal("node:lts", FromOf(Plan(files, existing)));
        Assert.Equal("node:lts", FromOf(Plan("Procfile=web: node a.js")));
    }

    [Theory]
    [InlineData("""{"scripts": {"build": "x"}, "devDependencies": {"@sveltejs/kit": "2"}}""", "needs a server")]
    [InlineData("""{"scripts": {"start": "npx vite@5"}}""", "runs a development server")]
    public void A_project_without_a_server_for_production_is_rejected(string package, string message) =>
        Assert.Contains(message, Assert.Throws<InputException>(() => Plan($"package.json={package}")).Message);

    [Fact]
    public void An_env_file_may_have_the_quoting_and_comments_of_a_shell()
    {
        Write(".env=A='it'\\''s'\n\nB='a'\"'\"'\nb' # c\nC=y\t# note");
        Assert.Equal(["it's", "a'\nb", "y"], EnvFile.Read(_scratch[".env"]).Select(variable => variable.Value));
    }

    [Theory]
    [InlineData("web: cd Shop/bin/publish/; ./Shop --urls http://*:$PORT", true, "^$")]
    [InlineData("web: dotnet /app/Shop/bin/publish/Shop.dll", true, "^$")]
    [InlineData("release: ./Shop/bin/publish/efbundle", true, "does not write ./Shop/bin/publish/efbundle")]
    [InlineData("worker: Jobs/bin/publish/Jobs", false, "does not write Jobs/bin/publish/Jobs")]
    [InlineData("web: Shop/bin/publish/Shop|Shop/bin/publish/Shop", false, "does not write Shop/bin/publish/Shop")]
    public void A_path_in_bin_publish_is_built_or_draws_a_warning(string procfile, bool isLinked, string warning)
    {
        var plan = Assert.IsType<LayerPlan>(Plan($"Shop/Shop.csproj={WebSdk}|Procfile={procfile}"));
        Assert.Equal(isLinked, plan.BuildScript.EndsWith("ln -s /app/out ./Shop/bin/publish"));
        Assert.Matches(warning, string.Concat(plan.Warnings));
    }

    [Theory]
    [InlineData("go.mod|Procfile=web: nodemon --exec go run .", "^web: the base image has no nodemon")]
    [InlineData($"{Express}|Procfile=web: npm start\nrelease: java -jar a.jar", "^release: the base image has no java")]
    [InlineData($"{Express}|Procfile=web: npm start\nworker: python3 a.py", "^$")]
    [InlineData("""package.json={"scripts": {"start": "ng serve"}}|Procfile=web: npm start""", "development server")]
    [InlineData($"A.csproj={WebSdk} <Exec Command=\"dotnet ef migrations bundle", "runs dotnet ef")]
    public void A_command_that_is_unfit_for_the_image_draws_a_warning(string files, string warning) =>
        Assert.Matches(warning, string.Concat(Plan(files).Warnings));

    [Fact]
    public void Ignored_project_files_are_named()
    {
        var plan = Plan($"{Express}|package-lock.json|yarn.lock|app.json|Dockerfile|.nvmrc=system");
        Assert.Equal("Detected Node.js with npm: package.json, package-lock.json", plan.Report[0]);
        Assert.Matches("^ignoring Dockerfile;.*ignoring .nvmrc, app.json, yarn.lock;", string.Concat(plan.Warnings));
    }

    [Theory]
    [InlineData("index.html|index.php", "no start command was detected")]
    [InlineData("""requirements.txt|index.html|package.json={"scripts": {"build": "x"}}""", "no start command")]
    [InlineData("mix.exs|Procfile=web: mix phx.server", "no default image for this project (mix.exs)")]
    [InlineData("Appfile.yaml=from: BUSYBOX|Procfile=web: a", "Appfile.yaml: from: ")]
    [InlineData("Appfile.yaml=build: {dockerfile: missing}", "build.dockerfile is \"missing\"")]
    public void A_directory_without_a_method_is_rejected(string files, string message) =>
        Assert.Contains(message, Assert.Throws<InputException>(() => Plan(files)).Message);

    [Theory]
    [InlineData("Dockerfile|index.html")]
    [InlineData("Dockerfile|.dockerignore=Dockerfile|requirements.txt|app.py")]
    [InlineData($"{Express}|ci/Dockerfile|Appfile.yaml=build: {{dockerfile: ci/Dockerfile}}")]
    public void A_Dockerfile_is_built_on_request_or_as_the_last_resort(string files) =>
        Assert.Equal(AppVersion.EntryPoint, Assert.IsType<DockerfilePlan>(Plan(files)).Processes[Procfile.Web]);

    [Theory]
    [InlineData("Gemfile", "web: bundle exec puma")]
    [InlineData("pom.xml", "web: java -jar target/a.jar")]
    public void In_any_language_a_Dockerfile_is_built_if_the_recipe_lacks_a_program(string manifest, string web)
    {
        const string Redis = "\nredis: redis-server";
        Assert.Contains("has no redis-server", string.Concat(Plan($"{manifest}|Procfile={web}{Redis}").Warnings));
        Assert.IsType<DockerfilePlan>(Plan("Dockerfile"));
        Assert.IsType<LayerPlan>(Plan($"Procfile={web}"));
    }

    [Fact]
    public void A_solution_with_two_web_projects_is_told_how_to_choose()
    {
        var error = Assert.Throws<InputException>(() => Plan($"a/A.csproj={WebSdk}|b/B.csproj={WebSdk}"));
        Assert.Contains(".dockerignore line such as \"b/B.csproj\", to deploy A", error.Message);
        Assert.Contains("A.dll", Plan(".dockerignore=b/B.csproj").Processes[Procfile.Web]);
    }

    [Fact]
    public void An_app_keeps_its_Dockerfile_when_a_project_file_appears() =>
        Assert.IsType<DockerfilePlan>(Plan(Express, Plan("Dockerfile").Flags));

    [Fact]
    public void A_detected_image_is_detected_again_and_a_given_one_stays()
    {
        var detected = Plan("Procfile=web: busybox httpd").Flags;
        var given = Plan("Procfile=web: busybox httpd", from: "busybox").Flags;
        Assert.Equal("busybox", FromOf(Plan("Procfile=web: ./start", detected)));
        Assert.Equal("node:lts", FromOf(Plan(Express, detected)));
        Assert.Equal("node:lts", FromOf(Plan(Express, FlagsOfV03("busybox"))));
        Assert.Equal("busybox", FromOf(Plan(Express, given)));
    }

    [Theory]
    [InlineData($"web/A.csproj={WebSdk}|Procfile=web: dotnet out/A.dll", "own/runtime", "")]
    [InlineData("Gemfile|Dockerfile|Procfile=web: busybox httpd", "busybox", "")]
    [InlineData("requirements.txt|package.json|Procfile=web: npm start", "own/both", "requirements.txt")]
    [InlineData("go.mod|Appfile.yaml=build: {command: make}|Procfile=web: a", "node:lts-slim", "make")]
    public void An_app_of_the_last_release_keeps_its_image_and_build(string files, string image, string build)
    {
        var first = Assert.IsType<LayerPlan>(Plan(files, FlagsOfV03(image)));
        var second = Assert.IsType<LayerPlan>(Plan(files, first.Flags));
        Assert.All([first, second], plan =>
        {
            Assert.Equal(image, plan.From);
            Assert.Equal(build.Length == 0, plan.BuildScript.Length == 0);
            Assert.Contains(build, plan.BuildScript);
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Files_that_Git_ignores_stay_out_unless_there_is_a_dockerignore(bool isRepository)
    {
        Write(".gitignore=.env*\n!.env.example\n*.pem\n/dist\nsecrets/\nvendor|.env.local|.env.example|a/deploy.pem|"
            + "ca.pem=BEGIN CERTIFICATE|dist/app.js|secrets/token|test.key|vendor/x/key.pem");
        File.CreateSymbolicLink(_scratch["shared"], "../shared");
        if (isRepository) await BinaryProcess.RunAsync("git", _scratch.DirectoryPath, null, ["init", "-q"]);
        var request = new DeployRequest(_scratch.DirectoryPath);
        var all = AppFiles.List(request.Directory, Stop);

        var files = await FileSelection.SelectAsync(request, Stop);
        Assert.Equal([".env.example", ".gitignore", "shared", "test.key"], files.Paths.Except(["a"]));
        Assert.Matches(
            "ignores: .env.local, .*ca.pem, dist, secrets, vendor;.*: shared;", string.Concat(files.Warnings));
        Assert.Equal(all, (await FileSelection.SelectAsync(request with { IsCommit = true }, Stop)).Paths);
        Write(".dockerignore=.dockerignore");
        Assert.Equal(all, (await FileSelection.SelectAsync(request, Stop)).Paths);
    }

    [Fact]
    public async Task A_secret_that_only_a_submodule_ignores_stays_out()
    {
        Write(".env|theme/.gitignore=.env|theme/.env|theme/page.html");
        await BinaryProcess.RunAsync("git", _scratch.DirectoryPath, null, ["init", "-q"]);
        await BinaryProcess.RunAsync("git", _scratch["theme"], null, ["init", "-q"]);
        var files = await FileSelection.SelectAsync(new(_scratch.DirectoryPath), Stop);
        Assert.Equal([".env", "theme", "theme/.gitignore", "theme/page.html"], files.Paths);
    }

    [Fact]
    public void A_prebuilt_image_in_between_does_not_change_how_the_directory_is_built()
    {
        var byDockerfile = Plan("Dockerfile").Flags;
        Assert.IsType<DockerfilePlan>(Plan(Express, AfterImage(byDockerfile)));
        Assert.Equal("own/node", FromOf(Plan(Express, AfterImage(Plan(Express, from: "own/node").Flags))));
        Assert.Equal("own/node", FromOf(Plan(Express, AfterImage(FlagsOfV03("own/node")))));

        Dictionary<string, string> AfterImage(Dictionary<string, string> stored)
        {
            var request = new DeployRequest(_scratch.DirectoryPath) { Image = "shop:2" };
            var project = new Project(request.Directory, []);
            return new DeployPlanner(request, project, [], AppSettings.Empty) { Stored = stored }.Plan().Flags;
        }
    }

    [Fact]
    public void An_image_keeps_the_processes_and_settings_unless_its_directory_has_some()
    {
        Write("project/Procfile=web: serve\nworker: work|elsewhere/notes|project/Appfile.yaml={hosts: [a.example], "
            + "from: base, processes: {web: {volumes: {data: {path: /data}}}}, "
            + "schedules: {nightly: {schedule: '@daily', command: clean}}}");
        var first = AppDefinition.Read(new(_scratch["project"]));
        var current = new AppVersion("shop", "default", "shop:1", first.Processes, 80) { Settings = first.Settings };
        var request = new DeployRequest(_scratch["elsewhere"]) { Image = "shop:2" };

        Assert.True(AppDefinition.HasOnlyImage(request));
        var kept = AppDefinition.Read(request).InheritFrom(current);
        Assert.Equal(["worker"], kept.Processes.Keys);
        Assert.Equal(["processes", "schedules"], kept.Settings.Document.Select(section => section.Key));

        Write("elsewhere/Appfile.yaml");
        Assert.False(AppDefinition.HasOnlyImage(request));
    }

    [Theory]
    [InlineData("Appfile")]
    [InlineData("appfile.yml")]
    [InlineData("Appfile.json")]
    public void A_misspelled_Appfile_is_found_unless_the_real_one_exists(string name)
    {
        Write($"{name}|Appfile.rb");
        Assert.Equal([name], Appfile.MisspelledFilesIn(_scratch.DirectoryPath));
        Write("Appfile.yaml");
        Assert.Empty(Appfile.MisspelledFilesIn(_scratch.DirectoryPath));
    }

    private static string FromOf(DeployPlan plan) => Assert.IsType<LayerPlan>(plan).From;

    private static Dictionary<string, string> FlagsOfV03(string image) =>
        new() { ["controlplane.dev/deploy-from"] = image };

    private LayerPlan Guard(string files)
    {
        var plan = Assert.IsType<LayerPlan>(Plan(files));
        var root = _scratch.DirectoryPath;
        return ServedSources.Guard(plan, root, AppFiles.List(root, Stop), Appfile.Read(root, []));
    }

    private DeployPlan Plan(string files, Dictionary<string, string>? stored = null, string? from = null)
    {
        Write(files);
        var directory = _scratch.DirectoryPath;
        var processes = Procfile.Read(_scratch["Procfile"]);
        var settings = Appfile.Read(directory, processes.Keys);
        var project = new Project(directory, AppFiles.List(directory, Stop));
        var request = new DeployRequest(directory) { From = from };
        return new DeployPlanner(request, project, processes, settings) { Stored = stored ?? [] }.Plan();
    }

    private void Write(string files)
    {
        foreach (var file in files.Split('|').Select(one => one.Split('=', 2)))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(_scratch[file[0]])!);
            File.WriteAllText(_scratch[file[0]], file is [_, var content] ? content : "");
        }
    }
}
