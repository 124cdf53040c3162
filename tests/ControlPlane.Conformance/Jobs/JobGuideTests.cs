using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Jobs;

/// <summary>Runs every command of <c>docs/guides/jobs.md</c>.</summary>
public sealed class JobGuideTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Sweep = """
        import os, signal, sys, time
        index = int(os.environ["JOB_COMPLETION_INDEX"])
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
        print("item", index)
        while index in (0, 100) and not os.path.exists("/data/go"):
            time.sleep(0.2)
        is_bad = index in (17, 58, 140) and not os.path.exists("/data/repaired")
        with open(os.environ["OUTPUT_DIR"] + "/score", "w") as score:
            score.write("none" if is_bad else str(index * index))
        sys.exit(3 if is_bad else 0)
        """;

    // Only the rendezvous. JobDrillTests runs the real one.
    private const string Torchrun = """
        #!python
        import os, socket, sys, time
        names = ("NODE_RANK", "NNODES", "NPROC_PER_NODE", "MASTER_ADDR", "MASTER_PORT")
        rank, nodes, processes, host, port = (os.environ["PET_" + name] for name in names)
        socket.gethostbyname(host)
        peer = None
        if rank == "0":
            server = socket.create_server(("", int(port)))
            peer = server.accept()
        while peer is None:
            try:
                peer = socket.create_connection((host, int(port)), 2)
            except OSError:
                time.sleep(0.2)
        with open("/dev/shm/batch", "wb") as batch:
            batch.write(bytes(70 << 20))
        print(f"rank {rank} of {nodes} has {processes} processes")
        while not os.path.exists("/checkpoints/finish"):
            if rank == "1" and os.path.exists("/checkpoints/crash"):
                sys.exit(5)
            time.sleep(0.2)
        """;

    private readonly ResearchCluster _cluster = new(output) { Pool = new() };
    private readonly Queue<string> _blocks = new(ResearchCluster.GuideBlocks("sh"));

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    public async Task A_researcher_follows_the_guide_through_bugs_a_preemption_and_an_election()
    {
        _cluster.Pool.ServerCount = 3;
        await _cluster.StartAsync(nodeCount: 3);
        await _cluster.AddPythonAsync(PythonPackages.Of("trainer", "1",
            [("trainer.py", []), ("trainer-1.data/scripts/torchrun", Encoding.UTF8.GetBytes(Torchrun))]));
        await _cluster.AddTeamAsync("vision", "{limit: {nvidia.com/gpu: 3}}");
        await _cluster.RunAsync("controlplane job run --kubeconfig ../kubeconfig -n vision --image tools --array 0-19 "
            + "--gpus 1 --cpus 10m --detach -- sleep 1000");
        await Task.WhenAll(TrainAsync(), FailAsync());
        await SweepAsync();
        await RunGangAsync();
        await OpenShellAsync();
        await _cluster.RunAsync(_blocks.Dequeue());
        var stored = Directory.GetDirectories(_cluster.Scratch.DirectoryPath, "machine-?")
            .Select(node => $"{node}/results/research").Where(Directory.Exists).SelectMany(Directory.GetDirectories);
        Assert.InRange(stored.Count(), 1, 20);
        Assert.Empty(_blocks);
    }

    private async Task TrainAsync()
    {
        _cluster.Write("model/requirements.txt", "trainer\n");
        _cluster.Write("model/train.py", """
            import os, trainer
            print(len(os.environ["DEVICES"].split(",")), "GPUs")
            os.chdir(os.environ["OUTPUT_DIR"])
            os.symlink("/etc/passwd", "link")
            with open("weights", "w") as weights:
                weights.write("trained")
            """);
        var first = await _cluster.RunAsync(_blocks.Dequeue());
        Assert.StartsWith("2 GPUs\nFetched 1 of 1", first.Output);
        Assert.Contains("build: running", first.Error);
        Assert.Equal("trained", Read("train/0/weights"));
        Assert.False(Path.Exists(_cluster.Scratch["model/results/train/0/link"]));
        var viewer = await _cluster.RunAsync("controlplane job fetch train --kubeconfig ../vic.kubeconfig", 1);
        Assert.Contains("pods/exec", viewer.Error);

        _cluster.Write("model/train.py", "import os, trainer; print('edited', os.path.exists('results/train/0'))");
        var second = await _cluster.RunAsync(_blocks.Dequeue());
        Assert.Contains("edited False", second.Output);
        Assert.DoesNotContain("build:", second.Error);
    }

    private async Task FailAsync()
    {
        const string run = "controlplane job run --image tools";
        Assert.Contains("the largest has 4", (await _cluster.RunAsync($"{run} --gpus 5 -- id", 1)).Error);
        var slow = await _cluster.RunAsync($"{run} --time 1s -- sleep 1000", 124);
        Assert.Contains("task 0 exceeded its time limit of 1 s", slow.Error);
        await _cluster.Admin.CreateAsync(
            "/api/v1/namespaces/research/secrets", "{metadata: {name: hub}, stringData: {TOKEN: t}}");
        var bug = await _cluster.RunAsync(
            $"{run} --secret hub --env 'A=$(USER)$$' -- sh -c 'printf %s \"$A $TOKEN\"; exit 7'", 7);
        Assert.Equal("$(USER)$$ t", bug.Output.Trim());

        await using var client = _cluster.Start($"{run} --name endless -- sh -c 'echo started; sleep 1000'");
        await client.WaitForLineAsync("started");
        client.Terminate();
        Assert.Equal(130, await client.WaitForExitAsync());
        Assert.Contains("job endless goes on", client.Output);
        var canceled = await _cluster.RunAsync("controlplane job cancel endless; controlplane job list");
        Assert.Matches("endless +ann +Canceled", canceled.Output);
    }

    private async Task SweepAsync()
    {
        _cluster.Write("model/sweep.py", Sweep);
        Assert.Contains("of 12 GPUs", (await _cluster.RunAsync(_blocks.Dequeue())).Error);
        await using var follower = _cluster.Start("controlplane job logs -f lr");
        await follower.WaitForLineAsync("| item 0");
        await _cluster.PreemptAsync(await _cluster.RunningTaskAsync("lr", 0));
        _cluster.Pool.Servers[await _cluster.Pool.LeaderAsync()].KillHard();
        _cluster.Write("images/go", "");
        Assert.Equal(3, await follower.WaitForExitAsync());
        output.WriteLine(Regex.Replace(follower.Output, @".*\| item.*\n", ""));
        Assert.Contains("Job lr failed: tasks 17,58,140\n", follower.Output);
        Assert.Equal(Enumerable.Range(0, 200), ItemsIn(follower.Output).Distinct());
        var failed = await _cluster.RunAsync("""
            controlplane job list; controlplane job fetch lr ../failed --index 58; cat ../failed/58.failed-*/score
            """);
        Assert.Matches("lr +ann +Failed +197/200 +3 .* exited with code 3", failed.Output);
        Assert.EndsWith("none", failed.Output.Trim());

        _cluster.Write("images/repaired", "");
        _cluster.Write("model/sweep.py", "a retry does not see this edit");
        var retried = await _cluster.RunAsync(_blocks.Dequeue());
        Assert.StartsWith("item 17\n", retried.Output);
        Assert.Equal([17, 58, 140], ItemsIn(retried.Output));
        Assert.All(Enumerable.Range(0, 200), index => Assert.Equal($"{index * index}", Read($"lr/{index}/score")));

        static IEnumerable<int> ItemsIn(string log) =>
            Regex.Matches(log, @"\| item (\d+)").Select(match => int.Parse(match.Groups[1].Value)).Order();
    }

    private async Task RunGangAsync()
    {
        await using var client = _cluster.Start(_blocks.Dequeue());
        await client.WaitForLineAsync("rank 0 of 2 has 2 processes");
        var master = await _cluster.RunningTaskAsync("ddp", 0);
        var worker = await _cluster.RunningTaskAsync("ddp", 1);
        Assert.NotEqual(master.Text("spec", "nodeName"), worker.Text("spec", "nodeName"));
        var outsider = await _cluster.RunAsync("controlplane job run --cpus 10m -- python -c \"import socket; "
            + $"socket.create_connection(('{master.Text("status", "podIP")}', 29500), 1)\"", 1);
        Assert.Contains("timed out", outsider.Output);

        _cluster.Write("checkpoints/crash", "");
        Assert.Equal(5, await client.WaitForExitAsync());
        _cluster.Write("checkpoints/finish", "");
        Assert.Equal(2, Regex.Count((await _cluster.RunAsync("controlplane job retry ddp")).Output, "rank . of 2"));
    }

    private async Task OpenShellAsync()
    {
        var port = Scratch.FreePorts(1)[0];
        var command = _blocks.Dequeue().Replace("8888", $"{port}:8888");
        await using var shell = _cluster.Start($"script -qefc '{command}' /dev/null");
        await shell.WaitForLineAsync("press Enter");
        shell.WriteLine("python -m http.server --bind 127.0.0.1 8888 &");
        await shell.WaitForLineAsync("Serving HTTP");
        var page = await _cluster.RunAsync($"curl -sS --noproxy '*' http://127.0.0.1:{port}/requirements.txt");
        Assert.Equal("trainer", page.Output.Trim());
        shell.WriteLine("kill %1; exit 4");
        Assert.Equal(4, await shell.WaitForExitAsync());
    }

    private string Read(string result) => File.ReadAllText(_cluster.Scratch[$"model/results/{result}"]);
}
