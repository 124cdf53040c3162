using System.Diagnostics;
using ControlPlane.Agent.History;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>What finished pods and their logs cost a node.</summary>
public sealed class LogRetentionTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly MachinePool _pool = new() { NodeGracePeriod = "300s" };
    private Kubectl _kubectl = null!;

    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "logs")]
    public async Task A_team_that_writes_more_than_the_disk_holds_displaces_no_other_log_or_pod()
    {
        await StartAsync("small-disk");
        await _kubectl.OkAsync("create", "namespace", "loud");
        await RunJobAsync("default", "quiet", "echo evidence");
        await _kubectl.OkAsync("delete", "job/quiet", "--cascade=foreground");
        await _kubectl.OkAsync(
            "run", "bystander", "--image=tools", "--", "sh", "-c", "head -c 50M /dev/zero >/f; sleep 999");

        for (var round = 0; round < 6; round++)
        {
            await RunJobAsync(
                "loud", $"flood-{round}", "head -c 30M /dev/zero >/scratch/f; seq -f %0999g 60000; sleep 1", count: 2);
            output.WriteLine(await _pool.OnAsync("machine-1", "df -m . | tail -1"));
        }

        Assert.Equal("", await _pool.OnAsync("machine-1", "find pods -path '*/volumes/scratch/f'"));
        Assert.Contains("| evidence", await RunAsync("logs job/quiet --all"));
        Assert.Contains("deleted old logs to free space", await RunAsync("logs job/flood-0 -n loud --grep exited"));
        Assert.Equal("Running", await _kubectl.OkAsync("get", "pod/bystander", "-o=jsonpath={.status.phase}"));
        Assert.DoesNotContain("evicting", _pool.Output);
        Assert.DoesNotContain("disk-pressure", await _kubectl.OkAsync("get", "nodes", "-o=jsonpath={..taints}"));

        await RunAsync("feature disable log-retention");
        await Eventually.BecomesAsync(() => _pool.OnAsync("machine-1", "ls history"), names => names == "");
        await RunJobAsync("default", "later", "echo present");
        Assert.Contains("| present", await RunAsync("logs job/later --all"));
        Assert.Equal("", await _pool.OnAsync("machine-1", "ls history"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "logs")]
    [Trait("Runs", "Alone")]
    public async Task A_search_of_a_gigabyte_has_bounded_memory_can_be_canceled_and_delays_no_pod()
    {
        await StartAsync("long-history");
        await RunJobAsync("default", "first", "true");
        var start = await StoreGigabyteAsync();
        var idleStart = await TimeAsync(() => RunJobAsync("default", "idle", "true"));
        var before = await PeakMebibytesAsync();
        foreach (var logs in (int[])[5, 10, 20])
        {
            var command = $"logs big --grep needle --until {start.AddMinutes(logs).UtcDateTime:s}Z";
            var forward = await TimeAsync(async () => Assert.Equal(logs, (await RunAsync(command)).Count('\n')));
            var backward = await TimeAsync(() => RunAsync($"{command} --tail 100"));
            output.WriteLine($"{logs * 50} MB: {forward:F1} s; with --tail: {backward:F1} s");
        }

        // A string outside ASCII is the slowest to search for.
        var searches = Enumerable.Range(0, 8).Select(_ => BinaryProcess.Start(
            _pool.Scratch.DirectoryPath, "logs", "big", "--grep", "ошибка", "--kubeconfig", _pool.KubeConfig)).ToList();
        await Eventually.BecomesAsync(OpenLogsAsync, count => count >= 8);
        var busyStart = await TimeAsync(() => RunJobAsync("default", "busy", "true"));
        Assert.DoesNotContain(searches, search => search.HasExited);
        searches.ForEach(search => search.KillHard());

        // Searches that were not canceled would also end, but later.
        await Eventually.Within(TimeSpan.FromSeconds(5)).BecomesAsync(OpenLogsAsync, count => count == 0);
        foreach (var search in searches) await search.DisposeAsync();

        var growth = await PeakMebibytesAsync() - before;
        output.WriteLine($"a Job: {idleStart:F1} s, or {busyStart:F1} s beside 8 searches; memory: +{growth} MiB");
        Assert.InRange(busyStart, 0, idleStart + 3);
        Assert.InRange(growth, 0, 100);
    }

    private static async Task<double> TimeAsync(Func<Task> action)
    {
        var clock = Stopwatch.StartNew();
        await action();
        return clock.Elapsed.TotalSeconds;
    }

    // One log of 50 MB for each minute, with a chunk for each line of 100 bytes. Returns the time of the first.
    private async Task<DateTimeOffset> StoreGigabyteAsync()
    {
        var now = DateTimeOffset.FromUnixTimeSeconds(TimeProvider.System.GetUtcNow().ToUnixTimeSeconds());
        var start = now.AddHours(-1);
        var store = new HistoryStore(_pool.Scratch["machine-1"]);
        var text = "GET /orders/1234 200 rendered in 12 ms for a signed-in user".PadRight(99, '.');
        for (var index = 0; index < 20; index++)
        {
            var from = start.AddMinutes(index);
            var stem = _pool.Scratch[$"run-{index}"];
            var lines = Enumerable.Range(0, 500_000).Select(line => (from.AddTicks(line), line == 7 ? "needle" : text));
            var to = LogFiles.Append(stem, lines, from);
            store.Add(
                new($"{index}", "default", now) { Pod = "big", Owners = ["Pod/big"], From = from, To = to }, stem);
        }

        await _pool.OnAsync("machine-1", "kill -9 $(cat agent.pid)");
        await Eventually.BecomesAsync(
            () => _kubectl.OkAsync("get", "--raw", $"{HistoryQuery.Path}?namespace=default&owner=Pod/big&tailLines=1"),
            lines => lines.Contains("orders"));
        return start;
    }

    private async Task<int> OpenLogsAsync() =>
        int.Parse(await _pool.OnAsync("machine-1", "ls -l /proc/$(cat agent.pid)/fd | grep -c 'history/.*log$'"));

    private async Task<int> PeakMebibytesAsync() =>
        int.Parse(await _pool.OnAsync("machine-1", "grep VmHWM /proc/$(cat agent.pid)/status | tr -cd 0-9")) >> 10;

    private async Task StartAsync(string kind)
    {
        await _pool.StartAsync(kind);
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
    }

    private async Task RunJobAsync(string team, string name, string script, int count = 1)
    {
        await File.WriteAllTextAsync(_pool.Scratch["job.yaml"], $$"""
            apiVersion: batch/v1
            kind: Job
            metadata: {name: {{name}}, namespace: {{team}} }
            spec:
              completions: {{count}}
              template:
                spec:
                  restartPolicy: Never
                  volumes: [{name: scratch, emptyDir: {} }]
                  containers:
                  - name: main
                    image: tools
                    command: [sh, -ec, "{{script}}"]
                    volumeMounts: [{name: scratch, mountPath: /scratch}]
            """, TestContext.Current.CancellationToken);
        await _kubectl.OkAsync("create", "-f", _pool.Scratch["job.yaml"]);
        await _kubectl.OkAsync("wait", "--for=condition=Complete", $"job/{name}", "-n", team);
    }

    private async Task<string> RunAsync(string command)
    {
        var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _pool.Scratch.DirectoryPath, null,
            [.. command.Split(' '), "--kubeconfig", _pool.KubeConfig]);
        Assert.True(result.ExitCode == 0, $"{command}: {result}");
        return result.Output + result.Error;
    }
}
