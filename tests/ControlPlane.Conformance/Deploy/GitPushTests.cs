using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed class GitPushTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly MachinePool _pool = new();
    private readonly Dictionary<string, string> _environment = new()
    {
        ["GIT_CONFIG_GLOBAL"] = "/dev/null",
        ["GIT_AUTHOR_NAME"] = "test",
        ["GIT_AUTHOR_EMAIL"] = "test@example.com",
        ["GIT_COMMITTER_NAME"] = "test",
        ["GIT_COMMITTER_EMAIL"] = "test@example.com",
    };

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(_pool.Output);
        await _pool.DisposeAsync();
    }

    [SlowFact]
    public async Task CI_deploys_the_pushed_commit_with_a_credential_from_the_namespaces_admin()
    {
        await _pool.StartAsync("usual");
        await CommitAsync();
        await BecomeCiAsync();
        await CliAsync(0, "app remote -a shop");
        await CliAsync(0, "app remote -a shop");
        Assert.Contains("git remote remove controlplane", await CliAsync(1, "app remote -a other"));

        await GitAsync(0, "checkout --detach");
        File.WriteAllText(_pool.Scratch["shop/page"], "uncommitted");
        var push = $"push -o from={_pool.Scratch["base.tar"]} controlplane";
        Assert.Contains("Released v1", await GitAsync(0, $"{push} HEAD:main"));
        Assert.Contains("committed+theme", await CliAsync(0, "app run -a shop -- cat page theme/style"));
        var commit = (await GitAsync(0, "rev-parse --short HEAD")).Trim();
        Assert.Contains($"Deploy {commit} first", await CliAsync(0, "app releases -a shop"));
        Assert.Equal(" M page\n", await GitAsync(0, "status --short"));

        Assert.Contains("only main or master is deployed", await GitAsync(1, $"{push} HEAD:refs/heads/topic"));
        Assert.Contains("one of: from, host", await GitAsync(1, $"{push} -o color=red HEAD:main"));
        File.WriteAllText(_pool.Scratch["shop/Procfile"], "worker: echo no database; exit 3");
        await GitAsync(0, "commit -am second");
        await GitAsync(0, $"{push} --dry-run HEAD:main");
        Assert.Matches(@"(?s)no database.*\[remote rejected\]", await GitAsync(1, $"{push} HEAD:main"));
        var releases = await CliAsync(0, "app releases -a shop");
        Assert.DoesNotMatch("(?m)^2 ", releases);
        Assert.Matches("second by .* failed: worker failed", releases);

        Assert.Contains("Released v1", await CliAsync(0, "app promote -a shop --to production"));
        Assert.Contains("forbidden", await CliAsync(1, "get secrets -n default"));
        await CliAsync(0, $"delete serviceaccount shop-ci -n production --kubeconfig {_pool.KubeConfig}");
        await Eventually.BecomesAsync(
            () => RunAsync(BinaryProcess.BinaryPath, "app list", "shop"), result => result.ExitCode == 1);
    }

    [SlowFact]
    public async Task Of_two_racing_pushes_of_a_subdirectory_one_is_rejected_until_it_is_forced()
    {
        _pool.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _pool.StartAsync("usual");
        _environment["KUBECONFIG"] = _pool.KubeConfig;
        _environment["CONTROLPLANE_REGISTRIES"] = $"docker.io=http://{_pool.RegistryAddress}";
        const string Script = """
            git init -q shop; cd shop; git lfs install --local; git lfs track '*.bin'
            mkdir -p apps/api; cd apps/api
            printf 'release: cat large.bin\nworker: busybox sleep 1000' >Procfile
            echo 'processes: {worker: {replicas: 0}}' >Appfile.yaml
            echo old >large.bin; git add ../..; git commit -qm zeroth
            echo content >large.bin; git commit -qam first; git tag -am one v1
            "$0" app remote
            git clone -q ../.. ../../../other; git commit -q --allow-empty -m fix
            cd ../../../other/apps/api; git lfs install --local; git lfs fetch --all
            "$0" app remote; git commit -q --allow-empty -m readme
            """;
        TextOf(0, await BinaryProcess.RunAsync(
            "sh", _pool.Scratch.DirectoryPath, _environment, ["-ec", Script, BinaryProcess.BinaryPath]));

        const string Push = "push --follow-tags controlplane HEAD:main";
        var results = await Task.WhenAll(RunAsync("git", Push, "shop"), RunAsync("git", Push, "other"));
        var loser = results[0].ExitCode == 0 ? 1 : 0;
        Assert.Matches("(?s)  content.*Released v1", TextOf(0, results[1 - loser]));
        Assert.Contains("does not contain the commit of v1", TextOf(1, results[loser]));
        Assert.Contains("Released v2", await GitAsync(0, $"{Push} --force", loser == 0 ? "shop" : "other"));
        Assert.Contains("no directory \"web\"", await GitAsync(1, $"{Push} -o dir=web"));
    }

    private async Task CommitAsync()
    {
        BusyBoxImage.Build().Save(_pool.Scratch["base.tar"], "busybox");
        Directory.CreateDirectory(_pool.Scratch["shop/theme"]);
        File.WriteAllText(_pool.Scratch["shop/theme/style"], "+theme");
        File.WriteAllText(_pool.Scratch["shop/page"], "committed");
        File.WriteAllText(_pool.Scratch["shop/Procfile"], "worker: sleep 1000");
        File.WriteAllText(_pool.Scratch["shop/.gitattributes"], "page export-ignore");
        foreach (var directory in (string[])["shop/theme", "shop"])
        {
            await GitAsync(0, "init", directory);
            await GitAsync(0, "add .", directory);
            await GitAsync(0, "commit -m first", directory);
        }
    }

    private async Task BecomeCiAsync()
    {
        using var admin = new JsonCluster(_pool.KubeConfig);
        _environment["KUBECONFIG"] = _pool.KubeConfig;
        var lead = _pool.Scratch["lead.kubeconfig"];
        foreach (var name in (string[])["staging", "production"])
        {
            await admin.CreateAsync("/api/v1/namespaces", $"metadata: {{name: {name}}}");
            File.Delete(lead);
            await CliAsync(0, $"user add lead --role admin -n {name} -o {lead}");
        }

        _environment["KUBECONFIG"] = lead;
        var issued = await RunAsync(
            BinaryProcess.BinaryPath, "app credential -a shop -n staging --promote-to production", "shop");
        Assert.Contains("the role edit in staging and production", issued.Error);
        _environment["KUBECONFIG"] = _pool.Scratch["ci.kubeconfig"];
        File.WriteAllText(_environment["KUBECONFIG"], issued.Output);
    }

    private async Task<string> CliAsync(int exitCode, string words) =>
        TextOf(exitCode, await RunAsync(BinaryProcess.BinaryPath, words, "shop"));

    private async Task<string> GitAsync(int exitCode, string words, string directory = "shop") =>
        TextOf(exitCode, await RunAsync("git", words, directory));

    private Task<Finished> RunAsync(string program, string words, string directory) =>
        BinaryProcess.RunAsync(program, _pool.Scratch[directory], _environment, words.Split(' '));

    private string TextOf(int exitCode, Finished result)
    {
        output.WriteLine($"{result}");
        Assert.Equal(exitCode, result.ExitCode);
        return result.Output + result.Error;
    }
}
