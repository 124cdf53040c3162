using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Apps;

/// <summary>An app's name, schedules and databases.</summary>
public sealed class AppServicesTests : IDisposable
{
    private const string Postgres = "databases: {postgres: {version: 17}}";

    private readonly string _root = Directory.CreateTempSubdirectory("app-").FullName;
    private readonly TestApi _api = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private AppStore Store => new(_api, "default", "shop");

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("databases: [postgres]", "databases is [\"postgres\"]; it must be a mapping")]
    [InlineData("databases: {mysql: {}}", "databases.mysql is unknown; use one of: postgres, redis")]
    [InlineData("databases: {postgres: }", "databases.postgres is null; it must be a mapping such as {version: 17}")]
    [InlineData("databases: {postgres: {}}", "databases.postgres.version is null; it must be a major version")]
    [InlineData("databases: {redis: {version: 7.2}}", "databases.redis.version is 7.2; it must be a major version")]
    [InlineData("databases: {redis: {version: 7, size: 0}}", "databases.redis.size is 0")]
    [InlineData("databases: {redis: {version: 7, backup: daily}}", "databases.redis.backup is \"daily\"")]
    [InlineData("databases: {redis: {version: 7, variable: PORT}}", "databases.redis.variable is taken")]
    [InlineData("databases: {redis: {version: 7, superuser: true}}", "databases.redis.superuser is unknown")]
    [InlineData("databases: {postgres: {version: 17, extensions: [a b]}}", "databases.postgres.extensions is")]
    [InlineData("databases: {postgres: {version: 17, extra: [import_1]}}", "databases.postgres.extra is")]
    [InlineData("databases: {postgres: {version: 17, parameters: {fsync: off}}}", "parameters.fsync is reserved")]
    [InlineData("databases: {postgres: {version: 17, parameters: {a: [1]}}}", "databases.postgres.parameters is")]
    [InlineData("databases: {postgres: {server: orders}}", "must be a name such as orders-postgres")]
    [InlineData("databases: {redis: {server: a-redis, version: 8}}", "databases.redis.version excludes server")]
    [InlineData("schedules: {a: {command: x}}", "schedules.a.schedule is null; it must be a cron expression")]
    [InlineData("schedules: {a: {command: x, schedule: 0 0 30 2 *}}", "schedules.a.schedule is \"0 0 30 2 *\"")]
    [InlineData("schedules: {a: {schedule: '@daily'}}", "schedules.a.command is null")]
    [InlineData("schedules: {a: {timeZone: 1}}", "schedules.a.timeZone is 1")]
    [InlineData("schedules: {web: {}}", "schedules.web has the name of a process")]
    [InlineData("schedules: {Clean_Up: {}}", "the name of schedules.Clean_Up must be")]
    public void An_invalid_field_is_named(string yaml, string message) =>
        Assert.Contains(message, Assert.Throws<UserException>(() => App(yaml)).Message);

    [Fact]
    public async Task A_subdirectory_belongs_to_its_project_unless_it_is_an_app()
    {
        var inner = Directory.CreateDirectory(Path.Combine(_root, "src", "blog")).FullName;
        Task<string> FindAsync(string? given = null) =>
            AppNameResolver.ForAppCommandAsync(given, inner, _api, "default", Stop);
        Assert.Equal("blog", await FindAsync());
        var app = App("name: shop");
        Assert.Equal("shop", await FindAsync());
        Assert.Equal("other", await FindAsync("other"));

        await CommitAsync(app with { Name = "blog" });
        Assert.Contains("add --app", (await Assert.ThrowsAsync<InputException>(() => FindAsync())).Message);
        App("");
        Assert.Equal("blog", await FindAsync());
    }

    [Fact]
    public async Task A_changed_name_stops_the_deploy_of_an_app_with_data()
    {
        var renamed = Store with { Name = "store" };
        await CommitAsync(App("name: shop"));
        await RenameGuard.RequireNoRenameAsync(renamed, _root, null, Stop);
        var flags = new Dictionary<string, string> { [DeployFlags.Origin] = "abc/api" };
        await CommitAsync(App($"name: shop\n{Postgres}") with { Flags = flags }, number: 2);
        await RenameGuard.RequireNoRenameAsync(Store, _root, "abc/api", Stop);
        await RenameGuard.RequireNoRenameAsync(renamed, "/home/unrelated", "abc/web", Stop);
        foreach (var (directory, origin) in ((string, string?)[])[(_root, null), ("/shop", null), ("/ci", "abc/api")])
        {
            var error = await Assert.ThrowsAsync<UserException>(
                () => RenameGuard.RequireNoRenameAsync(renamed, directory, origin, Stop));
            Assert.Contains("Set `name: shop`", error.Message);
        }
    }

    [Fact]
    public void A_change_of_hosts_that_the_next_deploy_would_undo_is_rejected()
    {
        AppDomains.RequireKeptByDeploy(App("name: shop") with { Hosts = ["a.test", "b.test"] });
        var declared = App("hosts: [a.test]");
        AppDomains.RequireKeptByDeploy(declared with { Hosts = ["a.test"] });
        var error = Assert.Throws<UserException>(
            () => AppDomains.RequireKeptByDeploy(declared with { Hosts = ["a.test", "b.test"] }));
        Assert.Contains("`hosts: [a.test, b.test]`", error.Message);
    }

    [Theory]
    [InlineData("", Postgres, 1)]
    [InlineData(Postgres, "", 0)]
    public void A_rollback_keeps_the_current_database_and_URL(string earlier, string current, int count)
    {
        var request = new ReleaseRequest(App(earlier), new JsonObject { ["DATABASE_URL"] = "old", ["A"] = "old" }, "");
        var config = new JsonObject { ["DATABASE_URL"] = "new", ["A"] = "new" };
        var rollback = DatabaseCarryOver.ForRollback(request, App(current), config);
        Assert.Equal("""{"DATABASE_URL":"new","A":"old"}""", rollback.Config.ToJsonString());
        Assert.Equal(count, AppDatabase.AllOf(rollback.Version).Count);
    }

    [Theory]
    [InlineData("", "OTHER", "17")]
    [InlineData("", "DATABASE_URL", "")]
    [InlineData("databases: {postgres: {version: 16}}", "DATABASE_URL", "16")]
    public void A_promotion_adds_a_database_only_if_the_target_has_none(string target, string variable, string versions)
    {
        var source = App(Postgres);
        var promoted = DatabaseCarryOver.ForPromotion(
            source, source, App(target), new() { [variable] = "eA==" }, TerminalWriter.Null);
        Assert.Equal(versions, string.Concat(AppDatabase.AllOf(promoted).Select(one => one.Version)));
    }

    [Fact]
    public void A_promotion_of_all_settings_changes_the_targets_database()
    {
        var source = App(Postgres);
        var target = App("databases: {postgres: {version: 16}}");
        var promoted = DatabaseCarryOver.ForPromotion(source, source, target, [], TerminalWriter.Null, copiesAll: true);
        Assert.Equal("17", $"{Assert.Single(AppDatabase.AllOf(promoted)).Version}");
    }

    [Fact]
    public void A_promoted_database_has_the_image_of_its_own_namespace()
    {
        var source = App("databases: {redis: {version: 8, image: 'controlplane.internal/default/redis:8'}}");
        var promoted = DatabaseCarryOver.ForPromotion(
            source with { Namespace = "live" }, source, null, [], TerminalWriter.Null);
        Assert.Equal("controlplane.internal/live/redis:8", AppDatabase.AllOf(promoted)[0].Settings.Image);
    }

    [Theory]
    [InlineData("database: <%= name %>_cache", "cache queue")]
    [InlineData("url: <%= ENV['DATABASE_URL'] %>", "")]
    public void A_new_database_has_the_further_ones_of_Rails(string line, string expected)
    {
        File.WriteAllText(Path.Combine(Directory.CreateDirectory($"{_root}/config").FullName, "database.yml"),
            $"production:\r\n  primary: &p\n#   url: x\n\n  cache:\n    {line}\n  queue: # jobs\ntest:\n  cable:\n");
        var database = AppDatabase.AllOf(App(Postgres))[0];
        Assert.Equal(expected, string.Join(' ', database.On(database.Objects.NewClaim()).Extra));
        Assert.Empty(database.On([]).Extra);
    }

    [Fact]
    public void A_databases_setting_overwrites_a_users_edit_only_when_it_changes()
    {
        var set = AppDatabase.AllOf(App(Postgres))[0].Objects.StatefulSetOf(null);
        var container = set.Items("spec", "template", "spec", "containers").Single();
        Assert.Equal("postgres:17", container.Text("image"));
        container["image"] = "postgres:17.2";
        AppDatabase.AllOf(App("databases: {postgres: {version: '17', memory: 1Gi}}"))[0].Objects.StatefulSetOf(set);
        Assert.Equal("postgres:17.2", container.Text("image"));
        Assert.Equal("1Gi", container.Text("resources", "limits", "memory"));
    }

    [Theory]
    [InlineData("", "is empty")]
    [InlineData("SET row_security = off;\nDROP DATABASE app;\n", "without --create")]
    [InlineData("\\connect app\ncreate table a ();", "without --create")]
    [InlineData("REDIS0010", "is not a dump of postgres")]
    [InlineData("VALKEY080", "is not a dump of postgres")]
    [InlineData("--\n-- PostgreSQL database dump\n--\ncreate table a ();", "is truncated")]
    [InlineData("--\n-- PostgreSQL database cluster dump\n", "is from pg_dumpall")]
    public void A_dump_that_would_lose_data_is_rejected(string content, string message)
    {
        var path = Path.Combine(_root, "dump");
        File.WriteAllBytes(path, Encoding.UTF8.GetBytes(content));
        var error = Assert.Throws<UserException>(() => DatabaseDump.Open(path, DatabaseEngine.Postgres));
        Assert.Contains(message, error.Message);
    }

    private Task CommitAsync(AppVersion app, int number = 1) => AppRig.RecordAsync(_api, new(number, app, "", ""));

    private AppVersion App(string yaml)
    {
        File.WriteAllText(Path.Combine(_root, Appfile.FileName), yaml);
        return new("shop", "default", "image", new Dictionary<string, string> { ["web"] = "serve" }, 8080)
        {
            Settings = Appfile.Read(_root, ["web"]),
        };
    }
}
