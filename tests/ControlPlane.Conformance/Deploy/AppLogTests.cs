using System.Formats.Tar;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Reads an app's log as a user with <c>edit</c>.</summary>
public sealed class AppLogTests(ITestOutputHelper output) : IAsyncDisposable
{
    // Each run has a name, numbers its lines, and states the last number when it is stopped.
    private const string Counter = """
        run=$(cat /proc/sys/kernel/random/uuid); n=0
        trap 'echo "$run last $n"; exit 0' TERM
        while :; do
          echo "$run line $((n += 1))"
          if [ -e /data/crash ]; then echo "$run last $n"; exit 3; fi
          sleep 0.2
        done
        """;

    private readonly MachinePool _pool = new() { NodeGracePeriod = "300s" };

    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    [SlowFact]
    public async Task The_log_has_builds_migrations_releases_and_exits_of_pods_that_are_gone()
    {
        var kubectl = await StartAsync(1);
        Write("Procfile", "worker: sh count.sh\nrelease: echo migrating");
        Write("Appfile.yaml",
            "{from: ../base.tar, build: {command: echo compiling}, processes: {run: {memory: 32Mi}}}");
        Assert.Contains("compiling", await RunAsync("deploy shop"));
        var job = Regex.Match(await RunAsync("app run -a shop --detach -- echo it's $HOME"), "job/[-a-z0-9]+").Value;
        await RunAsync("app run -a shop --detach -- busybox dd if=/dev/zero of=/dev/null bs=200M count=1");
        Write("Procfile", "worker: sh count.sh\nrelease: echo migrating 0");
        await RunAsync("deploy shop");
        await kubectl.OkAsync("wait", "--for=condition=Complete", job);
        await kubectl.OkAsync("delete", job, "--cascade=foreground");
        Assert.Contains("add --all", await RunAsync($"logs {job}", 1));
        Assert.Matches(@"\| it's \$HOME\n.* \* Container run exited with code 0", await RunAsync($"logs {job} --all"));
        Assert.Equal("", await RunAsync($"logs {job} --grep absent"));
        Assert.Contains("not found", await RunAsync("logs job/misspelled --all", 1));
        Assert.Contains("| migrating 0\n", await RunAsync("app logs -a shop --tail 1"));

        // The server closes a tail's request while the agent ends it, which must not cut the agent's stream.
        for (var round = 0; round < 30; round++)
        {
            Assert.DoesNotContain("MissingNode",
                await kubectl.OkAsync("get", "--raw", "/controlplane/v1/log-history?namespace=team&tailLines=1"));
        }

        Assert.DoesNotContain("('Aborted')", _pool.Output);

        Write("Procfile", "worker: sh count.sh\nrelease: sleep 1000");
        await using var interrupted = Start("deploy shop");
        await interrupted.WaitForLineAsync("release: running");
        interrupted.Interrupt();
        await interrupted.WaitForLineAsync("The cluster continues the release");
        await interrupted.WaitForExitAsync();

        var log = await UntilLoggedAsync("ran out of memory (OOMKilled, limit 32Mi) and exited with code 137");
        Assert.Matches(@"(?s)shop-build-\w+ \| compiling.*\| migrating\n.*line 1\n.*deploy \* Released v1 by dana: "
            + "Deploy.*Released v2", log);

        // A release is listed at the end of its second, in which the next can already have stopped the worker.
        Assert.Matches("(?s)migrating 0.*Container worker was stopped and exited with code 0.*Released v2", log);
        Assert.Equal(2, CountWholeRuns(log));
        Assert.Matches(@"^shop-release-\w+ \| 2\S+Z migrating 0\n$",
            await RunAsync("app logs -a shop release --timestamps --tail 1 --grep MIGRATING~0"));
        Assert.Equal("", await RunAsync("app logs -a shop --until 1h"));
        Assert.Contains("worker", await RunAsync("app logs -a shop wroker", 1));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "logs")]
    public async Task Lines_appear_once_and_in_order_through_releases_crashes_and_reboots()
    {
        var kubectl = await StartAsync(3);
        Write("Procfile", "worker: sh count.sh");
        Write("Appfile.yaml", "{from: ../base.tar, processes: {worker: {replicas: 3}}}");
        await RunAsync("deploy shop");
        await using var follower = Start("app logs -a shop -f --since 1h");
        await RunAsync("app config set -a shop A=1");
        await _pool.OnAsync("machine-1", "kill -9 $(cat agent.pid)");
        await RunAsync("app config set -a shop A=2");
        await kubectl.OkAsync("patch", "deployment/shop-worker", "-p", """
            {"spec": {"template": {"spec": {"volumes": [{"name": "data", "emptyDir": {}}],
              "containers": [{"name": "worker", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}}}}
            """);
        await kubectl.OkAsync("rollout", "status", "deployment/shop-worker");
        await _pool.OnAsync("machine-3", "for data in pods/*/volumes/data; do touch $data/crash; done");

        _pool.CutPower("machine-2");
        var partial = await UntilLoggedAsync("warning: the log history of node machine-2 is missing");
        await _pool.BootAsync(2, "usual");
        await UntilLoggedAsync("was lost without an exit code");
        var log = await UntilLoggedAsync("Container worker exited with code 3", times: 4);
        Assert.DoesNotContain("warning", log);

        // Twelve pods, three restarts after a crash, and one after the reboot.
        Assert.InRange(CountWholeRuns(log), 16, 20);
        Assert.InRange(CountWholeRuns(partial), 6, CountWholeRuns(log) - 3);
        await follower.WaitForLineAsync("was lost without an exit code");
        Assert.InRange(CountWholeRuns(follower.Output), 12, 20);
        var times = Regex.Matches(await RunAsync("app logs -a shop --since 1h --timestamps"), @"[|*] (\S+Z) ")
            .Select(match => match.Groups[1].Value).ToList();
        Assert.Equal(times.Order(StringComparer.Ordinal), times);
        Assert.Equal(3, Regex.Count(log, "Released v"));

        // A host that is off while the namespace is replaced.
        _pool.CutPower("machine-2");
        var admin = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await kubectl.OkAsync("delete", "deployments,replicasets,pods", "--all", "--force");
        await admin.OkAsync("delete", "namespace", "team");
        await admin.OkAsync("create", "namespace", "team");
        Assert.True(Directory.Exists(_pool.Scratch["machine-2/history/team"]));
        await _pool.BootAsync(2, "usual");
        var response = await Eventually.BecomesAsync(
            () => admin.OkAsync("get", "--raw", "/controlplane/v1/log-history?namespace=team"),
            lines => !lines.Contains("MissingNode"));
        Assert.DoesNotContain("shop", response);
        await Eventually.UntilAsync(
            () => !"123".Any(number => Directory.Exists(_pool.Scratch[$"machine-{number}/history/team"])),
            () => "the logs are erased");
    }

    private static int CountWholeRuns(string log)
    {
        var counts = new Dictionary<string, int>();
        foreach (var line in Regex.Matches(log, @"\| (\S+) (line|last) (\d+)\n").Select(match => match.Groups))
        {
            var run = line[1].Value;
            if (line[2].Value == "line") counts[run] = counts.GetValueOrDefault(run) + 1;
            Assert.Equal((run, $"{counts[run]}"), (run, line[3].Value));
        }

        return counts.Count;
    }

    private Task<string> UntilLoggedAsync(string text, int times = 1) => Eventually.BecomesAsync(
        () => RunAsync("app logs -a shop --since 1h"), log => Regex.Count(log, Regex.Escape(text)) >= times);

    private async Task<Kubectl> StartAsync(int nodes)
    {
        var shell = TestImage.Link(TarEntryType.SymbolicLink, "bin/sh", TestImage.FindBinary("dash")!);
        var programs = TestImage.Binaries("busybox", "dash", "tar", "tee", "mkfifo", "mkdir", "sleep", "cat", "echo");
        TestImage.Of([], [programs, TestImage.Layer(shell)], TestImage.Gzip).Save(_pool.Scratch["base.tar"], "base");
        Directory.CreateDirectory(_pool.Scratch["shop"]);
        Write("count.sh", Counter);
        await _pool.StartAsync([.. Enumerable.Repeat("usual", nodes)]);
        var admin = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await admin.OkAsync("create", "namespace", "team");
        await RunAsync($"user add dana --role edit -n team -o dana --kubeconfig {_pool.KubeConfig}");
        return await Kubectl.FindAsync(Kubectl.Newest, _pool.Scratch["dana"], _pool.Scratch);
    }

    private void Write(string file, string content) => File.WriteAllText(_pool.Scratch[$"shop/{file}"], content);

    private BinaryProcess Start(string command) =>
        BinaryProcess.Start(_pool.Scratch.DirectoryPath, [.. command.Split(' '), "--kubeconfig", "dana"]);

    /// <param name="command">A tilde is a space within an argument.</param>
    private async Task<string> RunAsync(string command, int exitCode = 0)
    {
        string[] arguments = [.. command.Split(' ').Select(word => word.Replace('~', ' '))];
        var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _pool.Scratch.DirectoryPath,
            new Dictionary<string, string> { ["KUBECONFIG"] = "dana" }, arguments);
        output.WriteLine($"{command}: {Regex.Replace($"{result}", @"(?m)^.* line \d+\n", "")}");
        Assert.Equal(exitCode, result.ExitCode);
        return result.Output + result.Error;
    }
}
