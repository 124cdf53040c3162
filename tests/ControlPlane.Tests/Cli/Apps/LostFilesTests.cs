using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Recipes;
using ControlPlane.Cli.Apps;
using ControlPlane.Databases.Objects;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Apps;

public sealed class LostFilesTests : IDisposable
{
    private const string Settings = """
        DATABASES = {
            'default': {
                'ENGINE': 'django.db.backends.sqlite3',
                'NAME': BASE_DIR / 'db.sqlite3',
            }
        }

        """;

    private readonly Scratch _scratch = new();
    private readonly HashSet<string> _files = [];

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("package.json", """{"dependencies": {"better-sqlite3": "^11"}}""", "/data")]
    [InlineData("go.mod", "require github.com/mattn/go-sqlite3 v1.14.22", "/data")]
    [InlineData("pom.xml", "<artifactId>sqlite-jdbc</artifactId>", "/data")]
    [InlineData("src/Web/Web.csproj", """<PackageReference Include="Microsoft.Data.Sqlite" />""", "/data")]
    [InlineData("config.py", "URI = 'sqlite:///' + os.path.join(basedir, 'app.db')", "/data")]
    [InlineData("config/database.yml", "a:\nproduction:\n  primary:\n    database: storage/p.sqlite3", "/app/storage")]
    public void The_printed_lines_or_a_database_server_end_the_warning(string file, string content, string path)
    {
        Append(file, content);
        var lines = Describe();
        Assert.Contains(file, lines[0]);
        Assert.Contains(lines, line => line.Contains($"{{path: {path}}}"));
        Assert.Empty(Describe(url: "postgres://db/app"));
        Assert.NotEmpty(Describe(url: "sqlite:///app.db"));

        Follow(lines);
        Assert.Empty(Describe());
    }

    [Theory]
    [InlineData("tests/test_app.py", "engine('sqlite:///test.db')")]
    [InlineData("app.py", "sqlite3.connect(':memory:'); engine('sqlite:///:memory:')")]
    [InlineData("package.json", """{"description": "Like sqlite3, but remote"}""")]
    public void A_database_of_tests_or_in_memory_draws_no_warning(string file, string content)
    {
        Append(file, content);
        Assert.Empty(Describe());
    }

    [Fact]
    public void Django_is_warned_until_its_settings_use_the_volume()
    {
        Append("manage.py", "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')");
        Append("shop/settings.py", Settings);
        Assert.NotEmpty(Describe(url: "postgres://db/app"));
        var lines = Describe();
        Follow([.. lines.TakeWhile(line => !line.Contains("settings.py"))]);
        Append("Procfile", "release: python3 manage.py migrate\n");

        var rest = Describe();
        Assert.DoesNotContain(rest, line => line.Contains(Appfile.FileName));
        Follow(rest);
        Assert.Empty(Describe());
    }

    [Fact]
    public void Uploads_beside_a_database_server_draw_a_warning()
    {
        Append("manage.py", "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')");
        Append("shop/settings.py", $"{Settings}DATABASES['default'] = dj_database_url.config()\n");
        Assert.Empty(Describe(url: "postgres://db/app"));
        Append("shop/models.py", "photo = models.ImageField()");
        Assert.Contains("erases the uploads", Describe(url: "postgres://db/app")[0]);
    }

    [Fact]
    public void Every_volume_of_an_image_gets_a_valid_entry()
    {
        string[] volumes = ["/store", "/var/lib/store", "/tmp", "/odd: {name} #1", "/\u00e9"];
        Follow(Describe(volumes: volumes));
        var paths = Appfile.Read(_scratch.DirectoryPath, ["web"]).Of("web").Volumes.Select(one => one.MountPath);
        Assert.Equal(volumes.Except(["/tmp"]), paths);
        Assert.Empty(Describe(volumes: volumes));
    }

    private void Append(string file, string content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_scratch[file])!);
        File.AppendAllText(_scratch[file], content);
        _files.Add(file);
    }

    private void Follow(List<string> lines)
    {
        var file = "";
        foreach (var line in lines)
        {
            if (line.StartsWith("  Append to ")) file = line["  Append to ".Length..^1];
            if (line.StartsWith("    ")) Append(file, $"{line[4..]}\n");
        }
    }

    private List<string> Describe(string url = "", string[]? volumes = null)
    {
        var processes = Procfile.Read(_scratch["Procfile"]);
        processes["web"] = "serve";
        var app = new AppVersion("shop", "ns", "image", processes, 8080)
        {
            Settings = Appfile.Read(_scratch.DirectoryPath, processes.Keys),
        };
        var config = new JsonObject { ["DATABASE_URL"] = DatabaseCredentials.Encode(url) };
        var project = new Project(_scratch.DirectoryPath, [.. _files]);
        return new LostFiles(project, app, config) { ImageVolumes = volumes ?? [] }.Describe();
    }
}
