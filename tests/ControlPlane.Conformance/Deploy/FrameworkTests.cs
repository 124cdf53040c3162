using System.Formats.Tar;
using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Deploys what each framework's generator writes, twice, without a Procfile or an Appfile.yaml.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "apps")]
public sealed class FrameworkTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly AppCluster _app = new(output);

    // A deploy runs the framework's whole build.
    static FrameworkTests() => TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [SlowFact]
    public async Task Django_serves_its_page_and_static_files_with_the_listed_packages()
    {
        await DjangoProject.GenerateAsync(_app.Directory);
        var wheels = TestImage.Layer(Wheel("1.0.0"), Wheel("1.1.0"), Wheel("1.2.0"));
        _app.Registry.Add(DjangoProject.ImageName, await DjangoProject.BuildImageAsync(_app.Scratch, wheels));
        await _app.StartAsync();
        DjangoProject.SetPage(_app.Directory, "print('unbuffered') or __import__('pick').VERSION");

        _app.Write("requirements.txt", "django\npick==1.0.0\n");
        Assert.Contains("Detected Django with pip: requirements.txt, manage.py", await _app.DeployAsync());
        Assert.Equal("1.0.0", await _app.FetchAsync("/"));
        Assert.Contains("body {", await _app.FetchAsync(DjangoProject.AdminStyle));
        await Eventually.BecomesAsync(() => _app.RunAsync(0, "app", "logs", "-a", "shop"),
            log => log.Contains("unbuffered"));

        // setuptools rejects two top-level packages, and the build does not get the config that the settings read.
        File.Delete(_app.Scratch["shop/requirements.txt"]);
        _app.Write("pyproject.toml", "[project]\nname = 'shop'\nversion = '1'\ndependencies = ['django', 'pick<1.2']");
        _app.Write("templates/unused.html", "");
        File.AppendAllText(_app.Scratch["shop/shop/settings.py"], "import os; SECRET_KEY = os.environ['SECRET_KEY']");
        await _app.RunAsync(0, "app", "config", "set", "-a", "shop", "SECRET_KEY=secret");
        Assert.Matches("(?s)only its dependencies.*collectstatic failed: KeyError", await _app.DeployAsync());
        Assert.Equal("1.1.0", await _app.FetchAsync("/"));
        Assert.Contains("body {", await _app.FetchAsync(DjangoProject.AdminStyle));
    }

    [SlowFact]
    public async Task Rails_installs_its_gems_and_serves_its_page_and_precompiled_assets()
    {
        // The official image has these libraries from buildpack-deps, and no gems but Ruby's own.
        var image = new DebianImage("ruby", "bundler", "libsqlite3-0", "libxml2", "libxslt1.1", "tzdata");
        await _app.StartAsync();
        var ruby = await (image with { Variables = [$"BUNDLE_MIRROR__ALL=http://{_app.RegistryAddress}/v2/rubygems/"] })
            .BuildAsync(_app.Scratch);

        // Debian's sassc needs libsass, which the official image lacks.
        await _app.ShellAsync($"""
            rails new shop --quiet --skip-bundle --skip-javascript --skip-spring --skip-system-test
            cd shop; sed -i /sass-rails/d Gemfile
            bundle install --local --quiet; bin/rails generate controller pages home --no-helper
            ruby '{AppContext.BaseDirectory}/Deploy/pack-gems.rb' ../rubygems >/dev/null
            """);
        foreach (var file in Directory.GetFiles(_app.Scratch["rubygems"], "*", SearchOption.AllDirectories))
        {
            _app.Registry.Add(Path.GetRelativePath(_app.Scratch.DirectoryPath, file), File.ReadAllBytes(file));
        }

        var version = File.ReadAllText(_app.Scratch["shop/.ruby-version"]).Trim().Replace("ruby-", "");
        _app.Registry.Add($"library/ruby:{version}", ruby);
        await _app.RunAsync(0, "app", "config", "set", "-a", "shop", $"SECRET_KEY_BASE={new string('a', 64)}");
        foreach (var color in (string[])["red", "tan"])
        {
            _app.Write("app/views/pages/home.html.erb", $"<%= Rails.env %> in {color}");
            _app.Write("app/assets/stylesheets/pages.css", $"h1 {{ color: {color} }}");
            Assert.Matches("(?s)Detected Rails.*Git ignores: [^;]*config/master.key", await _app.DeployAsync());
            var page = await _app.FetchAsync("/pages/home");
            Assert.Contains($"production in {color}", page);
            Assert.Matches($"color: ?{color}", await _app.FetchAsync(Regex.Match(page, "/assets/[^\"]+css").Value));
        }

        // The second build took the gem from its cache.
        Assert.Single(_app.Registry.Requests, path => path.Contains("/gems/railties-"));
    }

    [SlowFact]
    public async Task An_ASP_NET_solution_serves_its_page_and_static_files()
    {
        var dotnet = new FileInfo("/usr/bin/dotnet").ResolveLinkTarget(returnFinalTarget: true);
        Assert.SkipWhen(dotnet is null, "/usr/bin/dotnet is not a link to an SDK");
        var root = Path.GetDirectoryName(dotnet.FullName)!;
        string[] variables =
        [
            "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1", "DOTNET_CLI_TELEMETRY_OPTOUT=1", "DOTNET_NOLOGO=1",
            "DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1",
        ];
        string[] trees = [root, "/usr/bin/dotnet"];
        var image = new DebianImage("libstdc++6", "openssl") { Trees = trees, Variables = variables };
        var offline = TestImage.Text(
            "nuget.config", "<configuration><packageSources><clear/></packageSources></configuration>");
        _app.Registry.Add("dotnet/sdk:11.0", await image.BuildAsync(_app.Scratch, TestImage.Layer(offline)));
        await _app.StartAsync();
        await _app.ShellAsync("""
            mkdir shop; cd shop; dotnet new sln --no-update-check
            dotnet new webapp -o src/Shop.Web --no-restore --no-update-check
            dotnet new classlib -o src/Shop.Core --no-restore --no-update-check
            dotnet sln add src/*/*.csproj; dotnet add src/Shop.Web reference src/Shop.Core
            """);
        foreach (var color in (string[])["red", "tan"])
        {
            _app.Write("src/Shop.Web/Pages/Color.cshtml", $"@page\n@nameof(Shop.Core.Class1) in {color}");
            _app.Write("src/Shop.Web/wwwroot/css/site.css", $"h1 {{ color: {color} }}");
            Assert.Contains("Detected ASP.NET: src/Shop.Web/Shop.Web.csproj", await _app.DeployAsync());
            Assert.Contains($"Class1 in {color}", await _app.FetchAsync("/Color"));
            Assert.Equal($"h1 {{ color: {color} }}", await _app.FetchAsync("/css/site.css"));
            _app.Write("Procfile", "web: cd src/Shop.Web/bin/publish/; dotnet Shop.Web.dll --urls http://*:$PORT");
        }
    }

    [SlowFact]
    public async Task A_Go_module_is_started_by_default_and_by_its_name()
    {
        var image = new DebianImage("golang-go") { Variables = ["CGO_ENABLED=0", "GOPROXY=off"] };
        _app.Registry.Add("library/golang:1", await image.BuildAsync(_app.Scratch));
        await _app.StartAsync();
        _app.Write("static/site.css", "h1 {}");
        await _app.ShellAsync("cd shop; /usr/bin/go mod init example.com/store/v2");
        foreach (var color in (string[])["red", "tan"])
        {
            _app.Write("main.go", $$"""
                package main
                import ("net/http"; "os")
                func main() {
                    http.Handle("/static/", http.FileServer(http.Dir(".")))
                    http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{{color}}")) })
                    panic(http.ListenAndServe(":"+os.Getenv("PORT"), nil))
                }
                """);
            Assert.Contains("Detected Go: go.mod", await _app.DeployAsync());
            Assert.Equal(color, await _app.FetchAsync("/"));
            Assert.Equal("h1 {}", await _app.FetchAsync("/static/site.css"));
            _app.Write("Procfile", "web: store");
        }
    }

    [SlowFact]
    public async Task A_uv_project_gets_the_locked_wheel_of_its_private_index_and_no_other()
    {
        var uv = (await _app.ShellAsync("command -v uv || true")).Trim();
        Assert.SkipWhen(uv == "", "uv is not installed");
        var tool = PythonPackages.Of("uv", "1", [("uv-1.data/scripts/uv", File.ReadAllBytes(uv))]);
        var image = await DjangoProject.BuildImageAsync(_app.Scratch, TestImage.Layer(tool.ToEntry()));
        _app.Registry.Add(DjangoProject.ImageName, image);
        await _app.StartAsync();
        await DjangoProject.GenerateAsync(_app.Directory);
        DjangoProject.SetPage(_app.Directory, "__import__('billing').ORIGIN");
        string[] others = ["django", "asgiref", "pytz", "sqlparse"];
        foreach (var name in others) Publish("public", PythonPackages.OfDebian(name));
        Publish("public", PythonPackages.OfModule("billing", "1.0", "ORIGIN = 'public'"));
        Publish("private", PythonPackages.OfModule("billing", "1.0", "ORIGIN = 'private'"));
        var project = $$"""
            [project]
            name = 'shop'
            version = '1'
            dependencies = ['billing', 'django', 'asgiref', 'pytz', 'sqlparse']
            [tool.uv]
            sources = {billing = {index = 'private'} }
            index = [
              {name = 'private', url = 'http://{{_app.RegistryAddress}}/v2/private/simple', explicit = true},
              {name = 'public', url = 'http://{{_app.RegistryAddress}}/v2/public/simple', default = true},
            ]
            """;
        _app.Write("pyproject.toml", project);
        await _app.ShellAsync("cd shop; rm requirements.txt; uv lock --no-cache --python /usr/bin/python3");
        Assert.Contains("Detected Django with uv", await _app.DeployAsync());
        Assert.Equal("private", await _app.FetchAsync("/"));
        Assert.Contains("body {", await _app.FetchAsync(DjangoProject.AdminStyle));

        // Without Django's static files, a job's build reads only the lock.
        var jobs = await _app.ShellAsync("""
            mkdir model; cp shop/pyproject.toml shop/uv.lock model; cd model
            for n in 1 2; do "$CLI" job run --cpus 10m -- python3 -c "import billing; print(billing.ORIGIN, $n)"; done
            """);
        Assert.StartsWith("private 1\nprivate 2", jobs);
        Assert.Contains("Reusing the installed packages", jobs);
        _app.Write("../model/Procfile", "worker: python3 -c 'import billing, signal; signal.pause()'");
        Assert.Contains("build: running", await _app.RunAsync(0, "deploy", "model"));
        _app.Write("../model/edit.py", "");
        Assert.DoesNotContain("build: running", await _app.RunAsync(0, "deploy", "model"));
        Assert.Contains("build: running", await _app.RunAsync(0, "deploy", "model", "--rebuild"));

        _app.Write("pyproject.toml", project.Replace(", 'pytz'", ""));
        Assert.Contains("needs to be updated", await _app.RunAsync(1, "deploy", "shop"));
        _app.Write("pyproject.toml", project);
        _app.Write("Appfile.yaml", "build: {cache: 0}");
        Publish("private", PythonPackages.OfModule("billing", "1.0", "ORIGIN = 'changed'"));
        Assert.Contains("Hash mismatch", await _app.RunAsync(1, "deploy", "shop"));

        void Publish(string index, PythonWheel wheel) => wheel.Publish(_app.Registry, index);
    }

    private static TarEntry Wheel(string version) =>
        PythonPackages.OfModule("pick", version, $"VERSION = '{version}'").ToEntry();
}
