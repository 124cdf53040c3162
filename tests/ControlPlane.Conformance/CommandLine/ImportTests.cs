using System.Formats.Tar;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Runs an imported Compose app in containers, from an image that has no <c>sh</c> and no <c>cp</c>.</summary>
public sealed class ImportTests
{
    // The dependents come first, and each dependency is slower than what waits for it.
    private const string Compose = """
        x-app: &app
          image: app
          pull_policy: never
          entrypoint: [busybox, sh, -c]
          stop_grace_period: 1s
          environment: [VERSION]
        services:
          api:
            <<: *app
            user: "1000"
            command: ['echo api $$VERSION | busybox tee -a /state/seed >>/shared/log;
              >/dev/shm/up; busybox sleep 999']
            volumes: [shared_data:/shared, /state, "blank:/blank:nocopy", "chowned:/chowned", "open:/open"]
            healthcheck: &up {test: [CMD, busybox, ls, /dev/shm/up], interval: 1s}
            depends_on: {migrate: {condition: service_completed_successfully}}
          migrate:
            <<: *app
            command: ['busybox sleep 1; busybox chown 1000 /a; echo migrate $$VERSION >>/shared/log']
            volumes: [shared_data:/shared, "chowned:/a"]
            depends_on: {db: {condition: service_healthy}}
          db:
            <<: *app
            restart: on-failure
            command: ['busybox sleep 3; echo db $$VERSION >>/shared/log; >/dev/shm/up; busybox sleep 999']
            volumes: [shared_data:/shared]
            healthcheck: *up
        volumes: {shared_data: , blank: , chowned: , open: }
        """;

    private const string Database = """
        x-postgres: &postgres
          image: postgres
          pull_policy: never
          user: "65534"
          entrypoint: [sh, -ec]
          stop_grace_period: 1s
          environment: {PATH: "/bin:/usr/lib/postgresql/${MAJOR}/bin", PGDATA: /data/db, PGDATABASE: postgres}
        services:
          shop_db:
            <<: *postgres
            command: ['[ -d $$PGDATA ] || initdb --no-sync; echo host all all all trust >$$PGDATA/pg_hba.conf;
              rm -f $$PGDATA/postmaster.pid; exec postgres -h 0.0.0.0 -k ""']
            volumes: ["./data:/data"]
            networks: {default: {aliases: [db.shop.test]}}
          client:
            <<: *postgres
            command: [exec sleep 999]
            hostname: mail.shop.test
            volumes: ["./conf:/etc/shop", "./fixed:/fixed:ro"]
        """;

    [SlowFact]
    public async Task A_Compose_app_starts_in_order_and_keeps_its_data_in_every_version()
    {
        Assert.SkipWhen(TestImage.FindBinary("busybox") is null, "busybox is not installed");
        using var scratch = new Scratch();
        await File.WriteAllTextAsync(scratch["compose.yaml"], Compose);
        var files = TestImage.Layer(TestImage.DirectoryEntry("shared"), OwnedByUser("shared/log"),
            TestImage.DirectoryEntry("state"), OwnedByUser("state/seed"), TestImage.Text("blank/hidden", "x"),
            TestImage.DirectoryEntry("open"), new PaxTarEntry(TarEntryType.Directory, "chowned") { Uid = 999 });
        TestImage.Of([], [TestImage.Binaries("busybox"), files]).Save(scratch["app.tar"], "app:latest");
        var environment = new Dictionary<string, string> { ["CONTROLPLANE_RUNTIME"] = "images" };
        await using var dev = BinaryProcess.Start(BinaryProcess.BinaryPath, scratch.DirectoryPath, environment,
            ["dev", "--data", "data", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0"]);
        await dev.WaitForLineAsync("Ready: ");
        await RunAsync("image", "load", "--data", "data", "app.tar");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["data/kubeconfig"], scratch);

        var log = "from the image\n";
        var state = "from the image\n";
        // The last one returns to the first, whose Job must run again.
        foreach (var version in (string[])["1", "2", "1"])
        {
            environment["VERSION"] = version;
            await kubectl.OkWithInputAsync(await RunAsync("import", "compose.yaml"), "apply", "-f", "-");
            var rollout = await kubectl.RunAsync(["rollout", "status", "deploy/api"], null);
            if (rollout.ExitCode != 0) Assert.Fail(await kubectl.OkAsync("get", "pods,events"));
            log = $"{log}db {version}\nmigrate {version}\napi {version}\n";
            state = $"{state}api {version}\n";
            Assert.Equal(log + state, await ExecAsync("cat", "/shared/log", "/state/seed"));
        }

        Assert.Empty(await ExecAsync("ls", "/blank"));
        await ExecAsync("touch", "/chowned/mine", "/open/mine");
        Assert.Matches(@"\Ajob.batch/migrate-\w+\n\z", await kubectl.OkAsync("get", "jobs", "-o", "name"));

        var (major, postgres) = DatabaseImages.BuildPostgres();
        postgres.Save(scratch["postgres.tar"], "postgres:latest");
        await RunAsync("image", "load", "--data", "data", "postgres.tar");
        environment["MAJOR"] = $"{major}";
        foreach (var directory in (string[])["conf/sub", "fixed"])
        {
            Directory.CreateDirectory(scratch[$"shop/{directory}"]);
            await File.WriteAllTextAsync(scratch[$"shop/{directory}/a b"], $"{directory}\n");
        }

        await File.WriteAllTextAsync(scratch["shop/compose.yaml"], Database);
        await kubectl.OkWithInputAsync(await RunAsync("import", "shop/compose.yaml"), "apply", "-f", "-");
        await QueryAsync("shop_db", "CREATE TABLE orders AS SELECT 42");
        await kubectl.OkAsync("delete", "pods", "-l", "app.kubernetes.io/name in (shop-db, client)");
        Assert.Equal("42\n", await QueryAsync("db.shop.test", "TABLE orders"));
        Assert.Equal("conf/sub\nfixed\nmail.shop.test\n", await kubectl.OkAsync("exec", "deployment/client", "--",
            "sh", "-ec", ": > /etc/shop/new; cat '/etc/shop/sub/a b' '/fixed/a b' /proc/sys/kernel/hostname"));

        async Task<string> QueryAsync(string host, string sql)
        {
            string[] client = ["exec", "deployment/client", "--"];
            await Eventually.BecomesAsync(
                () => kubectl.RunAsync([.. client, "pg_isready", "-h", host]), run => run.ExitCode == 0);
            return await kubectl.OkAsync([.. client, "psql", "-h", host, "-Atc", sql]);
        }

        async Task<string> RunAsync(params string[] arguments)
        {
            var result = await BinaryProcess.RunAsync(
                BinaryProcess.BinaryPath, scratch.DirectoryPath, environment, arguments);
            Assert.True(result.ExitCode == 0, result.ToString());
            return result.Output;
        }

        Task<string> ExecAsync(params string[] command) =>
            kubectl.OkAsync(["exec", "deployment/api", "--", "busybox", .. command]);
    }

    private static TarEntry OwnedByUser(string name)
    {
        var entry = TestImage.Text(name, "from the image\n");
        entry.Uid = 1000;
        return entry;
    }
}
