using System.Security.Cryptography;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Operations;

public sealed partial class BackupDrillTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly Scratch _scratch = new();
    private readonly Stack<BinaryProcess> _processes = [];
    private readonly Dictionary<string, string> _environment = new()
    {
        ["PATH"] = $"{Path.GetDirectoryName(BinaryProcess.BinaryPath)}:{Environment.GetEnvironmentVariable("PATH")}",
        ["CONTROLPLANE_RUNTIME"] = "auto",
        ["no_proxy"] = "*",
    };

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes.Values.Where(node => !node.HasExited)) node.KillHard();
        foreach (var process in _processes)
        {
            if (TestContext.Current.TestState?.Result == TestResult.Failed) output.WriteLine(process.Output);
            await process.DisposeAsync();
        }

        _scratch.Dispose();
    }

    [SlowFact]
    public async Task The_commands_of_the_guide_back_up_and_restore_a_server()
    {
        Assert.SkipWhen(TestImage.FindBinary("age") is null, "age is not installed");
        var setup = Manual("Set up backups").Split('\n');
        await RunAsync($"{setup[0]}; controlplane backup keygen volumes.key");
        var server = Start($"{Manual("Use server flags instead")} --listen 127.0.0.1:0");
        await server.WaitForLineAsync("Ready: ");
        await server.WaitForLineAsync("wrote backup");
        _environment["KUBECONFIG"] = "s1/kubeconfig";
        await FailsAsync("controlplane backup now", "backups are not set up");
        await FailsAsync(setup[1], "give its value as --volume-key-file");
        await FailsAsync($"{setup[1]} --volume-key-file backup.key", "must not be on a server");
        await FailsAsync($"{setup[1].Replace("backups", "backup.pub/backups")} --volume-key-file volumes.key",
            "cannot write a backup");
        await RunAsync($"{setup[1]} --retention 1; controlplane backup setup --rotate-volume-key");
        var printed = await RunAsync(string.Join('\n',
            Manual("Check backups"), Recovery("Restore a backup"), Manual("Open a backup")));
        await PrintsAsync("ls backups | wc -l; grep -cxFf volumes.key opened/pki/volume-backup.keys", "1\n1");
        await RunAsync("controlplane backup disable");
        Assert.Contains("intervalSeconds: \"43200\"", printed);
        Assert.Contains("restored to n1/store", printed);
        await RunAsync("cmp s1/pki/ca.key n1/pki/ca.key; cmp s1/pki/encryption.keys n1/pki/encryption.keys");

        Assert.Contains("@daily", await RunAsync("controlplane install --print server -- --backup-schedule @daily"));

        const string Restore = "! controlplane backup restore --identity backup.key --name a --initial-cluster a=h:1";
        await RunAsync("head -c -1 $(ls backups/* | head -1) > cut");
        Assert.Contains("corrupt or incomplete", await RunAsync($"{Restore} cut --data empty 2>&1; rmdir empty"));
        Assert.Contains("never overwrites", await RunAsync($"{Restore} cut --data n1 2>&1"));
    }

    [SlowFact]
    public async Task A_restore_is_held_repeats_no_Job_and_keeps_a_later_revocation_and_rotation()
    {
        var listen = $"--listen 127.0.0.1:{Scratch.FreePorts(1)[0]}";
        var server = await StartServerAsync("s1", "s1", listen);
        _environment["KUBECONFIG"] = "s1/kubeconfig";
        await RunAsync($$"""
            for user in ann bob; do controlplane user add $user --role view -n default; done
            echo '{apiVersion: batch/v1, kind: Job, metadata: {name: bill}, spec: {template:
              {spec: {restartPolicy: Never, containers: [{name: c, image: i}]} } } }' | controlplane apply -f -
            {{Manual("Set up backups")}}
            controlplane keys rotate encryption; controlplane user revoke bob
            """);
        var restore = "controlplane backup restore backups --identity backup.key --data n1 --name n1 "
            + $"--initial-cluster n1=127.0.0.1:{Scratch.FreePorts(1)[0]}";
        await Eventually.BecomesAsync(() => RunAsync($"{restore} --dry-run"),
            printed => printed.Contains("leaves out user bob") && printed.Contains("a rotation after the backup"));
        server.KillHard();
        await server.WaitForExitAsync();

        await RunAsync("for file in $(find backups -path '*/credentials/*'); do echo junk > $file.junk; done");
        await FailsAsync(restore, "the record of later revocations cannot be read");
        await RunAsync("rmdir n1 && find backups -name '*.junk' -delete");

        await RunAsync($"{restore}; cmp s1/pki/encryption.keys n1/pki/encryption.keys");
        await StartServerAsync("n1", "n1", listen);
        await RunAsync("controlplane get pods --kubeconfig ann.kubeconfig");
        await RunAsync("! controlplane get pods --kubeconfig bob.kubeconfig");
        await FailsAsync("controlplane backup resume --powered-off", "has only just stopped");
        Assert.Contains("default/bill", await RunAsync("controlplane backup resume --force"));
        await RunAsync("controlplane backup now");
        await FailsAsync(restore.Replace("n1", "n2"), "several clusters");
    }

    // Uses fixed ports: .ci/long.d/backups runs it in its own network namespace.
    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    public async Task All_servers_are_restored_from_S3_on_new_addresses_while_pods_keep_running()
    {
        Assert.SkipWhen(Environment.GetEnvironmentVariable("BACKUP_DRILL_ISOLATED") is null, "run .ci/long backups");
        await StartS3Async();
        var recipient = (await RunAsync("controlplane backup keygen backup.key")).Trim();
        await RunAsync("controlplane init --data seed --hosts 198.18.1.1,198.18.1.2,198.18.1.3");
        await RunAsync("for n in 1 2 3; do cp -a seed old$n; mv old$n/pki/encryption.keys old$n.keys; done");
        var servers = await StartServersAsync("old", 1, name => $"--initial-cluster {MembersOf("old", 1)} "
            + $"--encryption-key-file {name}.keys --backup-to s3://backups/drill --backup-recipient {recipient} "
            + "--backup-schedule '@every 5s' --backup-retention 2");
        const string Agent = "controlplane agent --name n --data agent --node-ip 198.18.1.9 --server";
        var agent = Start($"{Agent} https://198.18.1.1:6443 --token-file seed/join-token");

        // The agent never sees the second image, which is larger than a part of an S3 upload.
        BusyBoxImage.Build().Save(_scratch["a.tar"], "a");
        var filler = TestImage.Layer(TestImage.Text("filler", RandomNumberGenerator.GetHexString(40 << 20)));
        TestImage.Of([], [TestImage.Binaries("busybox"), filler]).Save(_scratch["b.tar"], "b");
        await RunAsync("controlplane image push a.tar; controlplane image push b.tar");
        await ApplyAsync("kind: Secret, metadata: {name: db}, stringData: {PASSWORD: swordfish}");
        await RunPodAsync("a");
        var before = await ContainerOfAsync("a");

        // Wait for a backup that started after all of that, and for the retention to act.
        var seen = (await ListAsync()).ToHashSet();
        await Eventually.BecomesAsync(() => ListAsync(), backups => backups.Length == 2 && !seen.Overlaps(backups));
        foreach (var process in servers.Append(agent)) process.KillHard();
        foreach (var process in servers.Append(agent)) await process.WaitForExitAsync();
        await RunAsync("rm -r seed old*; for n in 1 2 3; do ip address delete 198.18.1.$n/32 dev lo; done");

        await RunAsync($"for n in 1 2 3; do controlplane backup restore {(await ListAsync())[^1]} --data new$n "
            + $"--identity backup.key --name new$n --initial-cluster {MembersOf("new", 2)}; done");
        await StartServersAsync("new", 2, _ => "");
        Start($"{Agent} https://198.18.2.1:6443");
        await RunAsync("controlplane backup resume --powered-off");
        await RunPodAsync("b");
        Assert.Equal(before, await ContainerOfAsync("a"));
        Assert.DoesNotContain("198.18.1.", await RunAsync("controlplane get endpoints kubernetes -o yaml"));
        Assert.Contains("check the location and the AWS_* variables",
            await RunAsync("! AWS_SECRET_ACCESS_KEY=wrong controlplane backup list s3://backups/drill 2>&1"));
        await RunAsync("controlplane delete pods a b");
        await Eventually.BecomesAsync(() => RunAsync("ls agent/pods"), left => left == "");
    }

    private static string Manual(string heading, string page = "docs/operations/backup.md") => Regex.Match(
        Repository.Read(page), $"(?ms)^##+ {heading}$.*?^```sh\n(.*?)\n```").Groups[1].Value.Replace("/mnt/", "")
        is [_, ..] block ? block : throw new ArgumentException($"{page} has no commands under {heading}");

    private static string Recovery(string heading) => Manual(heading, "docs/operations/recovery.md");

    private static string MembersOf(string prefix, int subnet) =>
        string.Join(',', Enumerable.Range(1, 3).Select(number => $"{prefix}{number}=198.18.{subnet}.{number}:7000"));

    private async Task<List<BinaryProcess>> StartServersAsync(string prefix, int subnet, Func<string, string> flagsOf)
    {
        await RunAsync($"for n in 1 2 3 9; do ip address add 198.18.{subnet}.$n/32 dev lo; done");
        var servers = Enumerable.Range(1, 3).Select(number => Start(
            $"controlplane server --name {prefix}{number} --data {prefix}{number} {flagsOf($"{prefix}{number}")} "
            + $"--listen 198.18.{subnet}.{number}:6443 --peer-listen 198.18.{subnet}.{number}:7000")).ToList();
        foreach (var server in servers) await server.WaitForLineAsync("Ready: ");
        _environment["KUBECONFIG"] = $"{prefix}1/kubeconfig";
        return servers;
    }

    private async Task StartS3Async()
    {
        await RunAsync("ip link set lo up");
        _processes.Push(await SeaweedFs.StartAsync(_scratch));
        foreach (var (name, value) in SeaweedFs.Variables) _environment[name] = value;
    }

    private async Task<string[]> ListAsync(string location = "s3://backups/drill", string key = "backup.key")
    {
        var list = await RunAsync($"controlplane backup list {location} --identity {key} -o json");
        return [.. JsonNode.Parse(list).Items("items").Select(item => item.Text("backup"))];
    }

    private async Task RunPodAsync(string name)
    {
        await ApplyAsync($$$"""
            kind: Pod, metadata: {name: {{{name}}} }, spec: {terminationGracePeriodSeconds: 1, containers: [{name: c,
              image: controlplane.internal/default/{{{name}}}, envFrom: [{secretRef: {name: db}}],
              command: [busybox, sh, -c, "echo $PASSWORD; exec busybox sleep 999"]}]}
            """);
        await Eventually.BecomesAsync(() => RunAsync($"controlplane logs {name} || controlplane get events"),
            log => log == "swordfish\n");
    }

    // The status, and the PID of the oldest pod's process.
    private async Task<string> ContainerOfAsync(string pod)
    {
        var status = JsonNode.Parse(await RunAsync($"controlplane get pod {pod} -o json"))
            .Items("status", "containerStatuses").Single();
        return $"{status["state"]} {status["restartCount"]} {await RunAsync("pgrep -ofx 'busybox sleep 999'")}";
    }

    private Task<string> ApplyAsync(string members) =>
        RunAsync($"echo '{{apiVersion: v1, {members} }}' | controlplane apply -f -");

    private BinaryProcess Start(string command)
    {
        _processes.Push(BinaryProcess.Start("bash", _scratch.DirectoryPath, _environment, ["-c", $"exec {command}"]));
        return _processes.Peek();
    }

    private async Task<string> RunAsync(string script)
    {
        var result = await BinaryProcess.RunAsync(
            "bash", _scratch.DirectoryPath, _environment, ["-eo", "pipefail", "-c", script]);
        Assert.True(result.ExitCode == 0, $"{script}: {result}");
        return result.Output;
    }
}
