using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Hosts from <c>setup</c> with an app, its database, a volume and backups, for a page's commands.</summary>
public abstract class ShopHosts(ITestOutputHelper output, string manualPage) : RentedHosts(output)
{
    protected const string Sql = "controlplane app db shell -a shop postgres -- -Atc";
    protected const string InWorker = "kubectl exec deployment/shop-worker -- sh -c";

    /// <summary>The server on which the administrator works.</summary>
    protected int AdminHost { get; set; } = 1;

    protected string Backups => Hosts.Scratch["backups"];

    protected int PostgresVersion { get; private set; }

    protected int RedisVersion { get; private set; }

    /// <summary>Precedes every script of <see cref="RunAsync"/>.</summary>
    protected string Variables { get; set; } = "";

    /// <summary>Returns the commands under a heading. The count fails the test if a block is added.</summary>
    protected string[] BlocksOf(string heading, int count)
    {
        var section = Repository.Read(manualPage).Split($"# {heading}\n")[1].Split("\n## ")[0];
        string[] blocks = [.. Regex.Matches(section, "(?s)```sh\n(.*?)\n```").Select(one => one.Groups[1].Value)];
        Assert.Equal(count, blocks.Length);
        return blocks;
    }

    /// <summary>Starts the servers and a spare host. The whole app runs on the last server.</summary>
    /// <param name="binary">What the hosts have as <c>controlplane</c>, or null for this build.</param>
    protected async Task StartAsync(int serverCount, string? binary = null)
    {
        await BootAsync(serverCount + 1);
        for (var host = 1; binary is not null && host <= serverCount; host++) await UseBinaryAsync(host, binary);
        await Hosts.OkAsync(1, "controlplane setup");
        for (var host = 2; host <= serverCount; host++) await JoinAsync(host, "10.0.0.1", isServer: true);
        await SetUpBackupsAsync(Backups);
        await DeployShopAsync($"host-{serverCount}");
    }

    /// <summary>Starts blank hosts that have kubectl, and can pull the databases' images.</summary>
    protected async Task BootAsync(int hostCount)
    {
        await Hosts.StartAsync(hostCount);
        Directory.CreateDirectory(Backups);
        (PostgresVersion, RedisVersion) = DatabaseImages.AddTo(Hub);
        await ServeImagesAsync(hostCount);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, kubeconfig: "", Hosts.Scratch);
        for (var host = 1; host <= hostCount; host++)
        {
            await Hosts.OkAsync(host, $"ln -s {kubectl.BinaryPath} /run/bin/kubectl");
        }
    }

    protected Task<string> SetUpBackupsAsync(string location) =>
        RunAsync($"controlplane backup setup {location} --recipient $(controlplane backup keygen backup.key)");

    /// <summary>Deploys the app on one node, and backs up its volume and its database before the first order.</summary>
    protected async Task DeployShopAsync(string node)
    {
        await RunAsync($$"""
            mkdir shop
            cat > shop/Procfile <<'END'
            web: echo ${PAGE:-good} > index.html; exec busybox httpd -f -p $PORT
            worker: sleep 100000
            END
            cat > shop/Appfile.yaml <<END
            databases: {postgres: {version: {{PostgresVersion}} } }
            processes: {worker: {volumes: {uploads: {path: /uploads} } } }
            END
            kubectl cordon -l kubernetes.io/hostname; kubectl uncordon {{node}}
            env $(cat /etc/default/controlplane-agent) controlplane deploy shop --from busybox --host shop.test
            kubectl uncordon -l kubernetes.io/hostname
            {{InWorker}} 'echo sunset > /uploads/photo'
            controlplane volume backup shop.volume-uploads
            controlplane app db backup -a shop postgres
            {{Sql}} 'create table orders as select 42 as id'
            """);
    }

    /// <summary>Puts a binary on the PATH, as a script that also works when it is copied.</summary>
    protected Task<string> UseBinaryAsync(int host, string binary) => Hosts.OkAsync(host, $"""
        printf '#!/bin/sh\nexec "%s" "$@"\n' '{binary}' > wrapper; chmod +x wrapper; mv wrapper /run/bin/controlplane
        """);

    protected Task<string> ShutDownAsync(int host) =>
        Hosts.OkAsync(host, $"touch /run/shutdown; systemctl stop {Agent}; systemctl stop {Server}; rm /run/shutdown");

    /// <summary>Starts a host's daemons with another boot ID.</summary>
    protected Task<string> BootAgainAsync(int host) => Hosts.OkAsync(host, $"""
        boot=$(mktemp -p /run); cat /proc/sys/kernel/random/uuid > $boot
        mount --bind $boot /proc/sys/kernel/random/boot_id
        systemctl start {Server}; systemctl start {Agent}
        """);

    /// <summary>Waits until three hosts have finished their upgrade by themselves.</summary>
    protected async Task UntilUpgradedAsync()
    {
        for (var host = 1; host <= 3; host++) await UntilAsync(host, "ls /etc/systemd/system | grep -c upgrade", "^0");
        var nodes = await RunAsync("controlplane get nodes");
        Assert.Equal(3, Regex.Count(nodes, $@"host-\d +Ready .* v{Regex.Escape(Product.Version)}\n"));
    }

    protected async Task AssertDataAsync()
    {
        await UntilAsync(AdminHost, $"{Admin}{Sql} 'table orders'", "^42\n$");
        await UntilAsync(AdminHost, $"{Admin}{InWorker} 'cat /uploads/photo'", "(?m)^sunset$");
    }

    protected Task<string> UntilServingAsync(string page) =>
        UntilAsync(AdminHost, $"curl -sm 3 -H 'Host: shop.test' 10.0.0.{AdminHost}", $"^{page}\n$");

    /// <summary>Creates <c>orders-postgres</c> from a manifest, and waits until it is ready.</summary>
    protected Task<string> ApplyOrdersAsync(string team, string fields) => RunAsync($$"""
        kubectl apply -n {{team}} -f - <<END
        {apiVersion: controlplane.dev/v1, kind: DatabaseServer, metadata: {name: orders-postgres},
         spec: {engine: postgres, {{fields}} } }
        END
        kubectl wait -n {{team}} --for condition=Ready databaseserver/orders-postgres {{TestTimeout.Flag}}
        """);

    /// <summary>Waits until a database can be restored to any time from now on.</summary>
    protected Task<string> UntilArchivingAsync(string team, string claim) => UntilAsync(
        AdminHost, $"{Admin}sleep 1; controlplane backup histories -n {team}", $"{claim} .*any time");

    /// <summary>Ends the WAL segment of a database's primary, and waits until the leader has stored it.</summary>
    protected async Task WaitForArchiveAsync(string app = "shop", string team = "default")
    {
        var sql = $"controlplane app db shell -n {team} -a {app} postgres -- -U controlplane -Atc";

        // A segment without a record would not end.
        var segment = (await RunAsync($"{sql} 'select txid_current()' -c 'select pg_walfile_name(pg_switch_wal())'"))
            .Trim().Split('\n')[^1];
        var isArchived = $"select last_archived_wal >= '{segment}' from pg_stat_archiver";
        await UntilAsync(AdminHost, $"{Admin}{sql} \"{isArchived}\"", "^t");
        var pod = await RunAsync(
            $"kubectl get -n {team} databaseserver {app}-postgres -o jsonpath={{.status.primary}}");
        var waiting = $"sleep 1; find /data -name '{segment}.gz'; echo shipped";
        await UntilAsync(AdminHost, $"{Admin}kubectl exec -n {team} {pod} -- sh -c \"{waiting}\"", "^shipped");
    }

    protected async Task<string> RunAsync(string script) =>
        Log(script, await Hosts.OkAsync(AdminHost, Admin + Variables + script));

    protected async Task<string> FailsAsync(string script) =>
        Log(script, await Hosts.FailsAsync(AdminHost, Admin + Variables + script));

    private static string Log(string script, string printed)
    {
        TestContext.Current.TestOutputHelper!.WriteLine($"{DateTime.UtcNow:mm:ss} $ {script}\n{printed}");
        return printed;
    }
}
