using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string DatabasePod = "pod/shop-postgres-0";

    // A row is acknowledged once psql has exited with 0.
    private const string Writer = """
        n=0
        while sleep 0.3; do
          n=$((n + 1))
          if timeout 20 psql "$1&connect_timeout=2" -Xqc "insert into t values ($n)"; then echo $n >>acknowledged; fi
        done 2>writer.log
        """;

    private int _postgres;
    private string _size = "1Gi";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task No_ordinary_action_loses_an_acknowledged_row()
    {
        (_postgres, _) = await StartAsync();
        await SetUpBackupsAsync();

        // An undo needs three copies at once, and each grows with its WAL and with a backup that is under way.
        await OnBothAsync("mkdir -p volumes; mount -t tmpfs -o size=1g,mode=700 disk volumes");
        await DeployAsync(Settings());
        await SqlAsync("create table t (n int primary key)");
        await RunAsync("controlplane app db export postgres ../empty.dump; controlplane app db backup postgres");

        // The client is outside the cluster, so that no action stops it.
        await RunAsync("kubectl expose service shop-postgres --name outside --type NodePort; kubectl patch netpol "
            + """shop-postgres --type json -p '[{"op": "remove", "path": "/spec/ingress/0/from"}]'""");
        var port = await RunAsync("kubectl get service outside -o jsonpath={..nodePort}");

        // Only a node that has run an image serves node ports.
        var address = await RunAsync($"kubectl get {DatabasePod} -o jsonpath={{.status.hostIP}}");
        var url = (await RunAsync("controlplane app config get DATABASE_URL"))
            .Replace("shop-postgres.staging.svc:5432", $"{address}:{port}");
        await PrintsAsync($"psql '{url}&connect_timeout=2' -XAtc 'select 42'", "^42");
        Write("../acknowledged", "");
        await using var writer =
            BinaryProcess.Start("sh", _pool.Scratch.DirectoryPath, null, ["-c", Writer, "sh", url]);

        Func<Task>[] actions =
        [
            ScaleAsync, DeletePodAsync, DrainAndMoveAsync, FailDeployAsync, KillDeployAsync, FailImportAsync,
            FillVolumeAsync, KillHostAsync, ImportAndReturnAsync, RestoreAndReturnAsync,
        ];
        new Random(int.Parse(Environment.GetEnvironmentVariable("PROPERTY_SEED") ?? "1")).Shuffle(actions);
        await WaitForWritesAsync();
        foreach (var action in actions)
        {
            output.WriteLine($"== {action.Method.Name}");
            await action();
            await WaitForWritesAsync();
            await PrintsAsync("controlplane app db shell postgres -- -Atc 'select 42'", "^42");
            var acknowledged = Acknowledged();
            Assert.Empty(acknowledged.Except(await RowsAsync()));
        }

        await RetireHostAsync();
    }

    private async Task ScaleAsync()
    {
        await RunAsync("kubectl scale sts shop-postgres --replicas 2");

        // A second server that opens the files loses rows only in some runs, and crashes in others.
        var log = await PrintsAsync("kubectl logs shop-postgres-1", "another pod has this volume|LOG: ");
        Assert.DoesNotContain("LOG: ", log);
        await WaitForWritesAsync(count: 20);
        await RunAsync("kubectl scale sts shop-postgres --replicas 1; "
            + $"kubectl wait --for delete pod/shop-postgres-1 {TestTimeout.Flag}");
    }

    private Task DeletePodAsync() => RunAsync($"kubectl delete {DatabasePod} --force --grace-period 0");

    private async Task DrainAndMoveAsync()
    {
        var node = await NodeAsync();
        const string Flags = "--pod-selector controlplane.dev/database --delete-emptydir-data";
        var move = $"controlplane volume move -n staging shop.postgres-{_postgres}";
        Assert.Contains(move, await RunAsync($"kubectl drain {node} {Flags}", isAdmin: true));
        Assert.Matches("postgres +down", await RunAsync("controlplane app status"));
        Assert.Contains("Released", await RunAsync("controlplane app config set MAINTENANCE=1"));
        await RunAsync($"kubectl uncordon {node}", isAdmin: true);
        await WaitForWritesAsync();
        Assert.DoesNotContain("warning", await RunAsync(move, isAdmin: true));
        await PrintsAsync("kubectl get events | grep Pulled", "pod/volume-move-");
    }

    private async Task FailDeployAsync() =>
        Assert.Contains("previous settings", await DeployAsync(Settings(", image: tools"), 1));

    // The cluster finishes the restart.
    private async Task KillDeployAsync()
    {
        WriteApp(Settings(", parameters: {max_connections: 50}"));
        await RunAsync($"controlplane deploy & kubectl wait --for delete {DatabasePod} {TestTimeout.Flag}; kill -9 $!");
        await PrintsAsync("controlplane app db shell postgres -- -Atc 'show max_connections'", "^50");
    }

    private async Task FailImportAsync()
    {
        Write("../bad.sql", "create table a (); nonsense");
        await RunAsync("controlplane app db import postgres ../bad.sql", 1);
        Assert.Equal("0", await SqlAsync("select count(*) from pg_database where datname ~ $$import$$"));
    }

    // The disk grows only after the claim has, as it does under a project quota.
    private async Task FillVolumeAsync()
    {
        await BackUpAsync();
        var node = await NodeAsync();

        // Under pressure, the agent would free these.
        await _pool.OnAsync(node, "rm -rf volumes/.kept-*");
        await _pool.OnAsync(node, "mount -o remount,size=$(($(df -k --output=used volumes | tail -1) + 900))k volumes");
        Assert.Contains("raise databases.postgres.size", await RunAsync("controlplane app db backup postgres", 1));
        await _pool.OnAsync(node, "cat /dev/zero >volumes/.filler");
        await RunAsync("kubectl scale sts shop-postgres --replicas 0; "
            + $"kubectl wait --for delete {DatabasePod} {TestTimeout.Flag}");
        await _pool.OnAsync(node, "cat /dev/zero >>volumes/.filler");
        await RunAsync("kubectl scale sts shop-postgres --replicas 1");
        await PrintsAsync("controlplane app logs postgres", "No space left");
        _size = "2Gi";
        WriteApp(Settings());
        await RunAsync("controlplane deploy || true");
        Assert.Equal(_size,
            await RunAsync($"kubectl get pvc shop.postgres-{_postgres} -o jsonpath={{.spec..storage}}"));
        await _pool.OnAsync(node, "mount -o remount,size=1g volumes");
    }

    // As a power loss does, except that the page cache survives.
    private async Task KillHostAsync() => await _pool.OnAsync(await NodeAsync(),
        "kill -9 $(cat agent.pid) $(grep -lx postgres /proc/[0-9]*/comm | cut -d/ -f3)");

    private Task ImportAndReturnAsync() => ReplaceAndReturnAsync("controlplane app db import postgres ../empty.dump");

    private async Task RestoreAndReturnAsync()
    {
        await BackUpAsync();
        await WaitForWritesAsync();
        await ReplaceAndReturnAsync("controlplane app db restore postgres");
    }

    // After it, no backup of a new volume starts by itself.
    private Task BackUpAsync() => RunAsync("controlplane app db backup postgres");

    // The client writes to both sets of data, so this collects the rows of one and adds them to the other.
    private async Task ReplaceAndReturnAsync(string command)
    {
        var last = Acknowledged()[^1];
        var printed = await RunAsync(command);
        await WaitForWritesAsync();
        Assert.DoesNotContain(last, await RowsAsync());
        printed = await ReturnAsync(printed);
        await SqlAsync("alter table t add check (false) not valid");
        var rows = await RowsAsync();
        await ReturnAsync(printed);
        await SqlAsync($"insert into t select unnest(array[{string.Join(',', rows)}]) on conflict do nothing");
    }

    private async Task RetireHostAsync()
    {
        await BackUpAsync();
        var node = await NodeAsync();
        var volume = await RunAsync($"kubectl get pvc shop.postgres-{_postgres} -o jsonpath={{.spec.volumeName}}");
        Assert.DoesNotContain("snapshot", await _pool.OnAsync(node, $"ls volumes/{volume}"));
        var uninstall = $"'{BinaryProcess.BinaryPath}' uninstall --data . --delete-data 2>&1";
        Assert.Matches("(?s)nothing was deleted.*volume move -n staging shop.postgres.*--delete-claims.*code 1",
            await _pool.OnAsync(node, $"{uninstall}; echo code $?"));
        Assert.Contains("agent is using", await _pool.OnAsync(node, $"{uninstall} --delete-claims"));
        _pool.CutPower(node);
        await RunAsync($"kubectl delete node {node}", isAdmin: true);
        await PrintsAsync("controlplane doctor", $"postgres-{_postgres} is on a node that was deleted", isAdmin: true);
    }

    private string Settings(string more = "") => $"postgres: {{version: {_postgres}, size: {_size}{more}}}";

    private Task<string> NodeAsync() => RunAsync($"kubectl get {DatabasePod} -o jsonpath={{.spec.nodeName}}");

    private Task OnBothAsync(string script) =>
        Task.WhenAll(_pool.OnAsync("machine-1", script), _pool.OnAsync("machine-2", script));

    private string[] Acknowledged() => File.ReadAllLines(_pool.Scratch["acknowledged"]);

    private async Task<string[]> RowsAsync() => (await SqlAsync("select string_agg(n::text, $$ $$) from t")).Split();

    private Task WaitForWritesAsync(int count = 3)
    {
        var wanted = Acknowledged().Length + count;
        return Eventually.BecomesAsync(() => Task.FromResult(Acknowledged().Length), now => now >= wanted);
    }
}
