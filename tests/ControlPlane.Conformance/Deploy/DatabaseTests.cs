using System.Text.RegularExpressions;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Runs as a user with <c>edit</c>, in namespaces with a quota and <c>restricted</c>.</summary>
public sealed partial class DatabaseTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly MachinePool _pool = new() { NodeGracePeriod = "120s" };

    private string Mirrors => $"docker.io=http://{_pool.RegistryAddress}";

    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task No_mistake_loses_the_data_of_a_database()
    {
        var (postgres, redis) = await StartAsync();

        // The first attempt pins no version, because it never had data.
        var image = $"image: 'postgres:{postgres}'";
        Assert.Contains("the image has", await DeployAsync($"postgres: {{version: {postgres + 1}, {image}}}", 1));
        var both = $"postgres: {{version: {postgres}}}, redis: {{version: {redis}}}";
        Assert.Contains("warning: postgres is not backed up: volume backups are off", await DeployAsync(both));
        await SqlAsync("create table t as select generate_series(1, 50000) n");

        // Larger than any buffer, for the steps of an import that exit before the end of their input.
        await SqlAsync("create table wide as select md5(n::text) from generate_series(1, 1000000) n");
        await RedisAsync("set k one");
        await RunAsync("controlplane app db export postgres ../p.dump; controlplane app db export redis ../r.rdb");
        await SqlAsync("delete from t where n > 2; create table later ()");
        await RedisAsync("set k two");

        await RunAsync("head -c 30000 ../p.dump >../cut.dump; head -c 90 ../r.rdb >../cut.rdb");
        await RunAsync("echo 'select 1' >../none.sql; echo 'create table a (); nonsense' >../bad.sql");
        await RunAsync("yes ';select 1' | head -c 20M >>../bad.sql");
        foreach (var bad in (string[])
            ["postgres ../cut.dump", "postgres ../none.sql", "postgres ../bad.sql", "redis ../cut.rdb"])
        {
            Assert.Contains("the data is unchanged", await RunAsync($"controlplane app db import {bad}", 1));
        }

        Assert.Contains("previous settings",
            await DeployAsync($"postgres: {{version: {postgres}, image: 'redis:{redis}'}}", 1));
        Assert.Contains("the data is of version", await DeployAsync($"postgres: {{version: {postgres + 1}}}", 1));
        Assert.Contains("no longer in Appfile.yaml", await DeployAsync(""));
        Assert.Equal("2", await SqlAsync("select count(*) from t"));
        Assert.Equal("two", await RedisAsync("get k"));
        await DeployAsync(both);

        // The policy admits only this app.
        const string Connect = "busybox nc -w 3 shop-redis 6379 -e busybox true";
        await RunAsync($"controlplane app run '{Connect}'");
        await RunAsync("mkdir ../other; cp Procfile ../other; controlplane deploy ../other --from ../base.tar");
        Assert.Contains("timed out", await RunAsync($"controlplane app run -a other '{Connect}'", 1));

        // The way to a new major version.
        await RunAsync("controlplane app db destroy postgres --confirm shop");
        await DeployAsync(both);
        var kept = await Eventually.BecomesAsync(
            () => RunAsync($"controlplane backup histories 2>&1 | awk '/^kept.*-{postgres} / {{ print $1 }}'"),
            id => id != "");
        await RunAsync($"controlplane app db restore postgres --history {kept}");
        Assert.Equal("2", await SqlAsync("select count(*) from t"));
        Assert.Contains("add --confirm shop", await RunAsync("controlplane app db destroy redis --confirm other", 2));
        await RunAsync("controlplane app db import postgres ../p.dump; controlplane app db import redis ../r.rdb");
        Assert.Equal("50000|", await SqlAsync("select count(*), to_regclass($$later$$) from t"));
        Assert.Equal("one", await RedisAsync("get k"));

        await SetUpBackupsAsync();
        await RunAsync("controlplane app db backup redis");
        await RedisAsync("flushall");
        var backup = await RunAsync("controlplane get volumebackups | grep -m1 'redis.*Succeeded' | cut -d' ' -f1");
        Assert.Contains("choose one of a postgres",
            await RunAsync($"controlplane app db restore postgres --backup {backup}", 1));
        await RunAsync("controlplane app db restore redis");
        Assert.Equal("one", await RedisAsync("get k"));

        await RunAsync("controlplane app destroy --confirm shop");
        await Eventually.BecomesAsync(
            () => RunAsync("controlplane get statefulsets,pods,pvc,secrets,services,networkpolicies"),
            left => !left.Contains("shop"));
    }

    private async Task<(int Postgres, int Redis)> StartAsync(int machineCount = 2)
    {
        var versions = DatabaseImages.AddTo(_pool.Registry);
        await StartClusterAsync(machineCount);
        return versions;
    }

    private async Task StartClusterAsync(int machineCount)
    {
        await _pool.StartAsync([.. Enumerable.Repeat("usual", machineCount)]);
        Directory.CreateDirectory(_pool.Scratch["checkout"]);
        Directory.CreateDirectory(_pool.Scratch["bin"]);
        foreach (var name in (string[])["controlplane", "git-remote-controlplane"])
        {
            File.CreateSymbolicLink(_pool.Scratch[$"bin/{name}"], BinaryProcess.BinaryPath);
        }

        var tools = Environment.GetEnvironmentVariable("KUBE_BIN");
        Assert.SkipWhen(tools is null, "needs KUBE_BIN");
        File.CreateSymbolicLink(_pool.Scratch["bin/kubectl"], $"{tools}/kubectl");
        var admin = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await admin.OkAsync("label", "node", "machine-1", "controlplane.dev/ingress=true");
        foreach (var name in (string[])["production", "staging"])
        {
            await admin.OkAsync("create", "namespace", name);
            await admin.OkAsync("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted");
            await admin.OkAsync("create", "quota", "team", "-n", name, "--hard=requests.cpu=1,requests.memory=2Gi");
            await RunAsync($"controlplane user add dana --role edit -n {name} -o ../{name}.kubeconfig", isAdmin: true);
        }
    }

    private void WriteApp(string databases)
    {
        if (!File.Exists(_pool.Scratch["base.tar"])) BusyBoxImage.Build().Save(_pool.Scratch["base.tar"], "base");
        Write("Procfile", "worker: trap exit TERM; sleep 10000 & wait");
        Write("Appfile.yaml", $"name: shop\nfrom: ../base.tar\ndatabases: {{{databases}}}");
    }

    private Task<string> DeployAsync(string databases, int exitCode = 0)
    {
        WriteApp(databases);
        return RunAsync("controlplane deploy", exitCode);
    }

    // Runs the command that an import or a restore has printed.
    private Task<string> ReturnAsync(string printed) =>
        RunAsync(Assert.Single(Regex.Matches(printed, "To return to it, run: (.*)")).Groups[1].Value);

    private Task<string> PrintsAsync(string script, string pattern, bool isAdmin = false) => Eventually.BecomesAsync(
        () => RunAsync($"({script}) || sleep 1", isAdmin: isAdmin), text => Regex.IsMatch(text, pattern));

    private Task<string> SetUpBackupsAsync() => RunAsync("mkdir ../backups; controlplane backup setup "
        + $"{_pool.Scratch["backups"]} --recipient $(controlplane backup keygen ../backup.key)", isAdmin: true);

    private Task<string> SqlAsync(string sql, string flags = "") =>
        RunAsync($"controlplane app db shell postgres {flags} -- -qAtc '{sql}'");

    private Task<string> RedisAsync(string command) => RunAsync($"controlplane app db shell redis -- {command}");

    private void Write(string file, string content) => File.WriteAllText(_pool.Scratch[$"checkout/{file}"], content);

    // Runs in the project's directory, and returns the trimmed output and errors.
    private async Task<string> RunAsync(string script, int exitCode = 0, bool isAdmin = false)
    {
        var environment = new Dictionary<string, string>
        {
            ["KUBECONFIG"] = isAdmin ? _pool.KubeConfig : _pool.Scratch["staging.kubeconfig"],
            ["PATH"] = $"{_pool.Scratch["bin"]}:{Environment.GetEnvironmentVariable("PATH")}",
        };
        var result = await BinaryProcess.RunAsync(
            "sh", _pool.Scratch["checkout"], environment, ["-ec", $"exec </dev/null; {script}"]);
        output.WriteLine($"{DateTime.UtcNow:mm:ss} {script}: {result}");
        Assert.Equal(exitCode, result.ExitCode);
        return (result.Output + result.Error).Trim();
    }
}
