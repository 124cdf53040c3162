using System.Diagnostics;
using System.Formats.Tar;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Jobs;

[Trait("Runs", "Alone")]
public sealed class JobDrillTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Training = """
        import os, time, torch
        torch.distributed.init_process_group("gloo")
        rank = torch.distributed.get_rank()
        torch.manual_seed(rank)
        model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(1, 1, bias=False))
        optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
        first = 0
        if os.path.exists("/checkpoints/last"):
            first, weights = torch.load("/checkpoints/last")
            model.load_state_dict(weights)
        print(f"rank {rank} starts at step {first}")
        for step in range(first, 60):
            if step == 50 and first == 0:
                if rank == 0:
                    torch.save((step, model.state_dict()), "/checkpoints/last")
                    print("checkpoint saved")
                while True:
                    torch.distributed.barrier()
                    time.sleep(0.05)
            optimizer.zero_grad()
            ((model(torch.ones(1)) - (2 + 2 * rank)) ** 2).sum().backward()
            optimizer.step()
        print(f"rank {rank} has learned {model.module.weight.item():.2f}")
        """;

    private readonly ResearchCluster _cluster = new(output) { Pool = new MachinePool { NodeGracePeriod = "30s" } };

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_team_deploys_and_runs_a_job_while_another_fills_the_registry_and_the_nodes_results()
    {
        _cluster.Pool.ServerFlags = " --registry-quota 50Mi";
        var link = TestImage.Layer(TestImage.Link(TarEntryType.SymbolicLink, "bin", "usr/bin"));
        var shell = TestImage.Of([], [TestImage.Binaries("sh", "cat", "sleep", "wc"), link]);
        _cluster.Pool.Registry.Add("library/shell", shell);
        await _cluster.StartAsync(nodeCount: 1);
        var flood = await _cluster.RunAsync("""
            for run in 1 2 3 4 5 6 7 8; do
              head -c 10M /dev/urandom >data; [ $run = 1 ] || detach=--detach
              controlplane job run --from shell --cpus 10m $detach -- 'cat data >/output/a'
            done
            """, exitCode: 1);
        Assert.Contains("half of the registry", flood.Error);
        await using var waiting = _cluster.Start("controlplane job run --image tools --cpus 10m -- id");
        await waiting.WaitForLineAsync("have reached this node's limit");

        _cluster.Write("store/Procfile", "worker: sleep 1000");
        var other = await _cluster.RunAsync("""
            cd ..; controlplane user add bob --role edit -n shop --kubeconfig kubeconfig
            export KUBECONFIG=$PWD/bob.kubeconfig; cd store; head -c 6M /dev/urandom >assets
            controlplane deploy --from shell
            controlplane job run --name report --from shell --cpus 10m -- 'wc -c <assets >size'
            controlplane job fetch report; cat results/report/0/size
            """);
        Assert.EndsWith($"{6 << 20}", other.Output.Trim());
        Assert.False(waiting.HasExited);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_job_ends_with_rank_0_and_a_sweep_avoids_a_bad_GPU_until_that_is_withdrawn()
    {
        const string run = "controlplane job run --image tools --cpus 10m --gpus 1";
        await _cluster.StartAsync(nodeCount: 2);
        var gang = await _cluster.RunAsync($"""
            {run} --name ray --nodes 2 --end-with-rank-0 --volume images:/data -- sh -c 'id -u >/output/user
              if [ $NODE_RANK = 1 ]; then id >/data/joined; sleep 1000; fi; until [ -e /data/joined ]; do sleep 1; done'
            controlplane job fetch ray; cat results/ray/0/user; controlplane job list
            """);
        Assert.Matches("1000\n(.*\n)+ray +ann +Succeeded", gang.Output);

        // Another node does better once its tasks have outlasted the failures by a second. The sleep bounds how many
        // tasks fail until then, however fast the host starts them.
        const string task = "'sleep 1; [ $DEVICES != a1 ]; until [ -e /data/go ]; do sleep 1; done'";
        await using var sweep = _cluster.Start($"{run} --name lr --array 0-23 --volume images:/data -- sh -ec {task}");
        await sweep.WaitForLineAsync("the job now avoids machine-1");
        _cluster.Write("images/go", "");
        Assert.Equal(1, await sweep.WaitForExitAsync());
        output.WriteLine(sweep.Output);
        Assert.InRange(Regex.Count(sweep.Output, @"exited with code 1 \(node machine-1, GPU a1\)"), 3, 8);

        await _cluster.OpenOnlyAsync(1);
        await _cluster.Admin.PatchAsync(
            "/api/v1/nodes/machine-1", "metadata: {annotations: {controlplane.dev/withdrawn-devices: a1}}");
        await _cluster.Admin.UntilAsync(
            "/api/v1/nodes/machine-1", node => node.Text("status", "allocatable", "nvidia.com/gpu") == "3");
        await _cluster.RunAsync("controlplane job retry lr");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_job_explains_itself_after_its_pod_is_gone_and_as_one_run_of_a_CronJob()
    {
        const string run = "controlplane job run --from tools --cpus 10m";
        await _cluster.StartAsync(nodeCount: 1);
        _cluster.Write("model/run.sh", "[ -e step ] && exit 0; id >step; head -c 3M /dev/zero >weights; exit 3");
        await _cluster.RunAsync($"{run} --name train --resume -- sh run.sh", exitCode: 3);
        var pods = await _cluster.Admin.UntilAsync("/api/v1/namespaces/research/pods", _ => true);
        var pod = $"/api/v1/namespaces/research/pods/{pods.Items("items").Single().Text("metadata", "name")}";
        await _cluster.Admin.DeleteAsync(pod);
        await _cluster.Admin.UntilAsync(pod, left => left is null);
        var later = await _cluster.RunAsync("controlplane job list; controlplane job logs -f train", exitCode: 3);
        Assert.Contains("task 0 exited with code 3 (node machine-1)", later.Output);
        var resumed = await _cluster.RunAsync("controlplane job retry train; controlplane job fetch train");
        Assert.Contains("it resumes from the files of its run", resumed.Error);
        var weights = await _cluster.RunAsync("find results/train -name weights -printf %s");
        Assert.Equal($"{3 << 20}", weights.Output.Trim());

        var printed = await _cluster.RunAsync($"{run} --name nightly -o json -- sh -c 'hostname >/output/host'");
        var job = JsonNode.Parse(printed.Output).Items("items").Single();
        var template = $"{{metadata: {{labels: {job.At("metadata", "labels")}}}, spec: {job.At("spec")}}}";
        await _cluster.Admin.CreateAsync("/apis/batch/v1/namespaces/research/cronjobs",
            $"{{metadata: {{name: nightly}}, spec: {{schedule: '@every 5s', jobTemplate: {template}}}}}");
        await _cluster.Admin.UntilAsync(
            "/apis/batch/v1/namespaces/research/jobs?labelSelector=controlplane.dev/job=nightly",
            list => list.Items("items").Count(one => one.Number("status", "succeeded") == 1) >= 2);
        await _cluster.Admin.PatchAsync("/apis/batch/v1/namespaces/research/cronjobs/nightly", "spec: {suspend: true}");
        var runs = Regex.Matches((await _cluster.RunAsync("controlplane job list")).Output, @"nightly-\d+");
        foreach (var name in (string[])[runs[^2].Value, runs[^1].Value])
        {
            await _cluster.RunAsync(
                $"controlplane job logs -f {name}; controlplane job fetch {name}; grep {name} results/{name}/0/host");
        }

        Assert.Contains("Fetched 1 of 1", (await _cluster.RunAsync("controlplane job fetch nightly")).Output);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_shell_ends_once_its_terminal_is_gone_and_its_log_can_be_followed_before_it_has_a_node()
    {
        await _cluster.StartAsync(nodeCount: 1);
        await _cluster.OpenOnlyAsync(0);
        await using var shell = _cluster.Start(
            "script -qefc 'controlplane job run --name shell --image tools -it -- sh' /dev/null");
        var pods = await _cluster.Admin.UntilAsync("/api/v1/namespaces/research/pods", all => all.Items("items").Any());
        var pod = pods.Items("items").Single();
        var name = pod.Text("metadata", "name");
        Assert.Equal("900", pod.Text("metadata", "annotations", JobMarkers.UnattachedSeconds));
        await using var log = _cluster.Start($"controlplane logs -f {name}");
        await log.WaitForLineAsync($"Waiting for pod/{name} to start");
        await _cluster.OpenOnlyAsync(1);
        await shell.WaitForLineAsync("press Enter");
        shell.WriteLine("trap 'exit' TERM; echo $((6 * 7))");
        await log.WaitForLineAsync("42");

        // Long enough for two checks of the agent.
        await _cluster.Admin.PatchAsync($"/api/v1/namespaces/research/pods/{name}",
            $"metadata: {{annotations: {{{JobMarkers.UnattachedSeconds}: '1'}}}}");
        shell.WriteLine("sleep 12; echo $((7 * 7)); sleep 1000");
        await log.WaitForLineAsync("49");
        shell.KillTree();
        var ended = await _cluster.RunAsync("controlplane job logs -f shell || controlplane job list");
        Assert.Contains("nobody was attached for 1 s", ended.Output);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task An_edit_of_a_package_beside_data_stores_under_1_MiB_and_needs_no_outside_registry()
    {
        await _cluster.StartAsync(nodeCount: 1);
        var bytes = new byte[2 << 20];
        new Random(1).NextBytes(bytes);
        await _cluster.AddPythonAsync(PythonPackages.Of("large", "1", [("large.py", []), ("large.bin", bytes)]));
        _cluster.Write("model/setup.py", "import setuptools\n"
            + "setuptools.setup(name='fit', version='1', package_dir={'': 'src'}, install_requires=['large'])");
        _cluster.Write("model/src/fit/__init__.py", "import large; print('edit 0')");
        await _cluster.RunAsync(
            "mkdir data; head -c 20M /dev/urandom | split -b 20k -a 3 - data/; touch -d 2020-1-1 data/*");
        const string run = "controlplane job run -- python -c 'import fit, os; print(len(os.listdir(\"data\")))'";
        Assert.Equal("edit 0\n1024", (await _cluster.RunAsync(run)).Output.Trim());
        var before = _cluster.RegistryBytes;
        _cluster.Write("model/src/fit/__init__.py", "import large; print('edit 1')");
        var second = await _cluster.RunAsync($"CONTROLPLANE_REGISTRIES=docker.io=http://127.0.0.1:1 {run}");
        Assert.Equal("edit 1\n1024", second.Output.Trim());
        Assert.InRange(_cluster.RegistryBytes - before, 1, 1 << 20);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task PyTorch_trains_on_two_nodes_and_resumes_after_a_preemption()
    {
        _cluster.AddPyTorch();
        await _cluster.StartAsync(nodeCount: 2);
        _cluster.Write("model/ddp.py", Training);
        await using var client = _cluster.Start("controlplane job run --name ddp --from pytorch --nodes 2 --gpus 1 "
            + "--volume checkpoints:/checkpoints -- torchrun ddp.py");
        await client.WaitForLineAsync("checkpoint saved");
        await _cluster.PreemptAsync(await _cluster.RunningTaskAsync("ddp", 1));
        var exitCode = await client.WaitForExitAsync();
        output.WriteLine(client.Output);
        Assert.Equal(0, exitCode);
        Assert.Equal(2, Regex.Count(client.Output, "starts at step 50"));

        // The mean of the ranks' targets, which ten steps alone would not reach.
        Assert.Equal(2, Regex.Count(client.Output, @"has learned 3\.00"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task An_edit_beside_500_MB_of_dependencies_starts_no_build_and_stores_under_1_MiB()
    {
        await _cluster.StartAsync(nodeCount: 1);
        var weights = new byte[500_000_000];
        new Random(1).NextBytes(weights);
        await _cluster.AddPythonAsync(PythonPackages.Of("large", "1", [("large.py", []), ("large.bin", weights)]));
        _cluster.Write("model/requirements.txt", "large\n");
        Assert.Contains("build: running", (await _cluster.RunAsync("controlplane job run -- python -m large")).Error);
        var before = _cluster.RegistryBytes;
        Assert.True(before > weights.Length);
        for (var edit = 1; edit <= 5; edit++)
        {
            _cluster.Write("model/train.py", $"import large; print('edit {edit}')");
            var clock = Stopwatch.StartNew();
            await using var client = _cluster.Start("controlplane job run -- python train.py");
            await client.WaitForLineAsync($"edit {edit}");
            var addedBytes = _cluster.RegistryBytes - before;
            output.WriteLine($"first output after {clock.ElapsedMilliseconds} ms; {addedBytes} bytes added");
            Assert.Equal(0, await client.WaitForExitAsync());
            Assert.DoesNotContain("build:", client.Output);
        }

        Assert.InRange(_cluster.RegistryBytes - before, 1, 1 << 20);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task Tasks_wait_at_the_limit_of_results_and_run_again_once_a_lost_node_is_fenced()
    {
        const string run = "controlplane job run --image tools --cpus 10m";
        await _cluster.StartAsync(nodeCount: 2);
        await _cluster.Admin.PatchAsync("/api/v1/nodes/machine-2", "spec: {unschedulable: true}");
        var flood = await _cluster.RunAsync($"{run} -- sh -c 'head -c 20M /dev/zero >/output/a; sleep 1000'", 137);
        Assert.Contains("twice this node's limit", flood.Error);
        await _cluster.RunAsync($"{run} --name large -- sh -c 'head -c 9M /dev/urandom >/output/a'");
        await using var small = _cluster.Start($"{run} --name small --array 4,6 -- sh -c 'id -u >/output/a'");
        await small.WaitForLineAsync("have reached this node's limit");
        await _cluster.RunAsync("controlplane job fetch large; controlplane job delete large");
        Assert.Equal(9 << 20, new FileInfo(_cluster.Scratch["model/results/large/0/a"]).Length);
        Assert.Equal(0, await small.WaitForExitAsync());

        await using var client = _cluster.Start(
            $"{run} --name long --volume images:/data -- sh -c 'until [ -e /data/go ]; do sleep 1; done'");
        Assert.Equal("machine-1", (await _cluster.RunningTaskAsync("long", 0)).Text("spec", "nodeName"));
        await _cluster.Admin.PatchAsync("/api/v1/nodes/machine-2", "spec: {unschedulable: false}");
        _cluster.Pool.CutPower("machine-1");
        await client.WaitForLineAsync("node machine-1 does not respond; task 0 waits");
        _cluster.Write("images/go", "");
        Assert.Contains("fences or deletes it", (await _cluster.RunAsync("controlplane job list")).Output);
        Assert.Contains("cannot fetch tasks 4,6", (await _cluster.RunAsync("controlplane job fetch small", 1)).Error);
        await _cluster.RunAsync("controlplane job retry small", 1);

        await _cluster.Admin.PatchAsync("/api/v1/nodes/machine-1",
            "spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}");
        Assert.Equal(0, await client.WaitForExitAsync());
        var again = await _cluster.RunAsync("controlplane job retry small; controlplane job fetch small");
        Assert.Contains("Fetched 2 of 2", again.Output);
    }
}
