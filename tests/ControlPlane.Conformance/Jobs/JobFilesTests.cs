namespace ControlPlane.Conformance.Jobs;

/// <summary>What becomes of a task's files and processes. The second node runs containerd.</summary>
public sealed class JobFilesTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Run = "controlplane job run --from tools --cpus 10m";

    // Saves only on SIGTERM, and slowly. The shell of run.sh dies at once.
    private const string Training = """
        runs=0; [ ! -e checkpoints/runs ] || runs=$(cat checkpoints/runs)
        trap 'sleep 0.5; echo $((runs + 1)) >checkpoints/runs; echo saved; exit 0' TERM
        echo x >.history; echo directory >log; echo output >$OUTPUT_DIR/log; echo "run $runs as $(id -un)"
        [ $runs -lt 2 ] || exit 0
        sleep 1000 & wait
        """;

    private readonly ResearchCluster _cluster = new(output) { HasContainerd = true };

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    public async Task A_task_saves_under_a_shell_and_resumes_on_either_runtime_and_another_job_reads_its_files()
    {
        await _cluster.StartAsync(nodeCount: 2);
        _cluster.Write("model/run.sh", "sh train.sh; echo finished");
        _cluster.Write("model/train.sh", Training);
        _cluster.Write("model/checkpoints/README", "unchanged");
        await _cluster.OpenOnlyAsync(2);
        await using var client = _cluster.Start($"{Run} --name train --resume --gpus 1 -- sh run.sh");
        await client.WaitForLineAsync("run 0 as job");
        var early = await _cluster.RunAsync("controlplane job fetch train ../early; cat ../early/0.running-*/log");
        Assert.Contains("are running", early.Error);
        await using var next = _cluster.Start($"{Run} --input train:/in -- id");
        await next.WaitForLineAsync("once job train, its input, has succeeded");

        await _cluster.DrainAsync("train", from: 2, to: 1);
        await client.WaitForLineAsync("run 1 as job");
        await _cluster.RunAsync("controlplane job cancel train");
        Assert.Equal(1, await client.WaitForExitAsync());
        Assert.Contains("resumes from the files of its run", client.Output);
        Assert.Contains("canceled by ann", client.Output);
        Assert.Equal(1, await next.WaitForExitAsync());
        Assert.Contains("job train, its input, has failed", next.Output);

        await _cluster.OpenOnlyAsync(2);
        Assert.Equal("run 2 as job\nfinished", (await _cluster.RunAsync("controlplane job retry train")).Output.Trim());
        await _cluster.RunAsync("controlplane job fetch train");
        var result = _cluster.Scratch["model/results/train/0"];
        var files = Directory.GetFiles(result, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Select(file => $"{Path.GetRelativePath(result, file)}={File.ReadAllText(file).Trim()}");
        Assert.Equal([".history=x", "checkpoints/runs=2", "log=output", "log.from-directory=directory"], files.Skip(1));

        await _cluster.OpenOnlyAsync(1);
        var reader = await _cluster.RunAsync(
            $"{Run} --input train:/in -- sh -c 'cat /in/0/checkpoints/runs; echo 2>&- >/in/0/log || echo read-only'");
        Assert.Equal("2\nread-only", reader.Output.Trim());
        foreach (var node in (int[])[1, 2]) await EndAsBeforeAsync(node);
        await FillAsync();
    }

    private async Task EndAsBeforeAsync(int node)
    {
        await _cluster.OpenOnlyAsync(node);
        var terminal = _cluster.RunAsync(
            $"script -qefc \"{Run} -it -- sh -c ': </dev/tty && exit 4'\" /dev/null", exitCode: 4);
        var missing = _cluster.RunAsync($"{Run} -- missing", exitCode: 128);
        var killed = _cluster.RunAsync($"{Run} --gpus 1 -- sh -c 'kill -KILL $$'", exitCode: 137);
        var stubborn = _cluster.RunAsync($"{Run} --time 2s --grace 1s -- sh -c \"trap '' TERM; sleep 1000\"", 124);
        var signaled = _cluster.RunAsync(
            $"{Run} -- sh -c 'trap \"exit 5\" USR1; sleep 1000 & kill -WINCH $PPID; kill -USR1 $PPID; wait'", 5);
        await Task.WhenAll(terminal, missing, killed, stubborn, signaled);
        Assert.Contains("executable file not found in $PATH", (await missing).Error);
        Assert.Matches($@"\(node machine-{node}, GPU [a-d]{node}\)", (await killed).Error);
    }

    // The limit is 8 MiB.
    private async Task FillAsync()
    {
        await _cluster.OpenOnlyAsync(1);
        await _cluster.RunAsync(
            $"{Run} --name large -- sh -c 'head -c 9M /dev/zero >.huge; ln -s .huge last; id >~/cached'");
        await using var small = _cluster.Start($"{Run} --name small -- id");
        await small.WaitForLineAsync("have reached this node's limit");
        await _cluster.RunAsync("controlplane job run --kubeconfig ../kubeconfig -n shop --image tools -- id");
        await _cluster.OpenOnlyAsync(null);
        Assert.Equal(0, await small.WaitForExitAsync());
        var fetched = await _cluster.RunAsync("controlplane job fetch large; cd results/large/0; ls; wc -c <last");
        Assert.EndsWith($"large\nlast\n{9 << 20}", fetched.Output.Trim());
        var excessive = await _cluster.RunAsync($"! {Run} -- sh -c 'head -c 17M /dev/zero >huge; sleep 1000'");
        Assert.Contains("not kept: huge (", excessive.Error);
        Assert.Matches("small .* machine-2 +id", (await _cluster.RunAsync("controlplane job list --wide")).Output);
    }
}
