using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Jobs;

/// <summary>Three servers, and no shared volume. The nodes run containerd 2.</summary>
[Trait("Runs", "Alone")]
public sealed class JobResumeTests(ITestOutputHelper output) : IAsyncDisposable
{
    // Learns the weight 3. It stays short of that, so the result shows the number of steps.
    private const string Training = """
        import os, signal, time, torch
        model = torch.nn.Linear(1, 1, bias=False)
        torch.nn.init.zeros_(model.weight)
        optimizer = torch.optim.SGD(model.parameters(), lr=0.0001)
        step, stopping = 0, []
        signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
        if os.path.exists("checkpoints/last.pt"):
            step, weights = torch.load("checkpoints/last.pt")
            model.load_state_dict(weights)
        print("loaded step", step)
        first = step
        while step < int(os.environ["STEPS"]) and not stopping:
            optimizer.zero_grad()
            ((model(torch.ones(1)) - 3) ** 2).sum().backward()
            optimizer.step()
            step += 1
            time.sleep(0.1)
            if step == first + 3:
                print("training")
        time.sleep(1)
        os.makedirs("checkpoints", exist_ok=True)
        torch.save((step, model.state_dict()), "checkpoints/last.pt")
        print("saved step", step)
        """;

    private const string Evaluation = """
        import torch
        step, weights = torch.load("/model/0/checkpoints/last.pt")
        assert abs(weights["weight"].item() - 3 * (1 - 0.9998 ** step)) < 1e-4
        print("evaluated step", step)
        """;

    private const string Run = "controlplane job run --from pytorch --cpus 10m";
    private const string Secrets = "/api/v1/namespaces/research/secrets";

    private readonly ResearchCluster _cluster = new(output) { Pool = new(), HasOnlyContainerd2 = true };

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_PyTorch_script_under_bash_loses_no_step_to_a_timeout_a_preemption_a_drain_or_an_election()
    {
        // Three servers and two nodes each store the image.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));
        _cluster.AddPyTorch();
        _cluster.Pool.ServerCount = 3;
        await _cluster.StartAsync(nodeCount: 2);
        _cluster.Write("model/run.sh", "set -e\npython3 train.py\necho finished\n");
        _cluster.Write("model/train.py", Training);
        _cluster.Write("model/evaluate.py", Evaluation);
        await _cluster.Admin.CreateAsync(Secrets, "{metadata: {name: settings}, stringData: {STEPS: '1000000'}}");

        // The time limit would also count the pull of the image. Rank 0 often ends before rank 1 has the image.
        await using var pull = _cluster.Start($"{Run} --nodes 2 -- bash -c :");
        Assert.Equal(0, await pull.WaitForExitAsync());
        await _cluster.OpenOnlyAsync(1);
        var first = await _cluster.RunAsync(
            $"{Run} --name train --resume --gpus 1 --time 1m --secret settings -- bash run.sh", exitCode: 124);

        await using var client = _cluster.Start("controlplane job retry train --time 1h");
        await UntilTrainingAsync(client, runCount: 1);
        await _cluster.PreemptAsync(await _cluster.RunningTaskAsync("train", 0));
        await UntilTrainingAsync(client, runCount: 2);
        await _cluster.DrainAsync("train", from: 1, to: 2);
        await UntilTrainingAsync(client, runCount: 3);

        // The leader dies while the task saves, and its last run only has to save again.
        await _cluster.Admin.PatchAsync($"{Secrets}/settings", "stringData: {STEPS: '1'}");
        var leader = _cluster.Pool.Servers[await _cluster.Pool.LeaderAsync()];
        await _cluster.DrainAsync("train", from: 2, to: 1);
        leader.KillHard();
        var exitCode = await client.WaitForExitAsync();
        output.WriteLine(client.Output);
        Assert.Equal(0, exitCode);

        var saved = StepsIn(first.Output + client.Output, "saved");
        var loaded = StepsIn(first.Output + client.Output, "loaded");
        Assert.Equal(5, saved.Count);
        Assert.Equal([0, .. saved.SkipLast(1)], loaded);
        Assert.Equal(loaded.Distinct().Order(), loaded);
        await _cluster.RunAsync("controlplane job fetch train; grep -q data.pkl results/train/0/checkpoints/last.pt");

        await _cluster.OpenOnlyAsync(2);
        var evaluation = await _cluster.RunAsync($"{Run} --input train:/model -- python3 evaluate.py");
        Assert.Equal([saved[^1]], StepsIn(evaluation.Output, "evaluated"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_task_resumes_from_an_older_run_if_the_last_was_evicted_for_its_size()
    {
        await _cluster.StartAsync(nodeCount: 1);
        _cluster.Write("model/run.sh", """
            if [ -e /data/large ]; then head -c 17M /dev/zero >model; sleep 1000; fi
            if [ -e model ]; then cat model; else echo first >model; exit 3; fi
            """);
        const string run = "controlplane job run --from tools --cpus 10m --volume images:/data:ro";
        await _cluster.RunAsync($"{run} --name train --resume -- sh run.sh", exitCode: 3);
        var large = await _cluster.RunAsync("touch ../images/large; ! controlplane job retry train");
        Assert.Contains("not kept: model", large.Error);
        var resumed = await _cluster.RunAsync("rm ../images/large; controlplane job retry train");
        Assert.Equal("first", resumed.Output.Trim());
    }

    private static List<int> StepsIn(string log, string verb) =>
        [.. Regex.Matches(log, $@"{verb} step (\d+)").Select(match => int.Parse(match.Groups[1].Value))];

    private async Task UntilTrainingAsync(BinaryProcess client, int runCount)
    {
        await Eventually.UntilAsync(() => client.HasExited || Count() >= runCount, () => client.Output);
        output.WriteLine($"{DateTime.UtcNow:T} {client.Output}");
        Assert.Equal(runCount, Count());

        int Count() => Regex.Count(client.Output, "(?m)^training$");
    }
}
