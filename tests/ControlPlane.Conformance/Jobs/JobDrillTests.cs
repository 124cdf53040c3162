using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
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
    public async Task A_sweep_finishes_by_itself_although_a_node_loses_power()
    {
        await _cluster.StartAsync(nodeCount: 2);
        await using var client = _cluster.Start("controlplane job run --name lr --image tools --array 0-7 --gpus 1 "
            + "--cpus 10m --lost-after 1s --volume images:/data:ro -- 'until [ -e /data/go ]; do sleep 1; done'");
        foreach (var index in Enumerable.Range(0, 8)) await _cluster.RunningTaskAsync("lr", index);
        _cluster.Pool.CutPower("machine-1");
        _cluster.Write("images/go", "");
        Assert.Equal(0, await client.WaitForExitAsync());
        Assert.Contains("was interrupted", client.Output);
        Assert.Contains("Fetched 8 of 8", (await _cluster.RunAsync("controlplane job fetch lr")).Output);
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
        var before = BlobBytes();
        _cluster.Write("model/src/fit/__init__.py", "import large; print('edit 1')");
        var second = await _cluster.RunAsync($"CONTROLPLANE_REGISTRIES=docker.io=http://127.0.0.1:1 {run}");
        Assert.Equal("edit 1\n1024", second.Output.Trim());
        Assert.InRange(BlobBytes() - before, 1, 1 << 20);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task PyTorch_trains_on_two_nodes_and_resumes_after_a_preemption()
    {
        var layer = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_PYTORCH");
        Assert.SkipWhen(layer is null, "run .ci/long jobs, which downloads PyTorch");
        await _cluster.StartAsync(nodeCount: 2);

        // The packages are only unpacked, so no alternative is linked.
        const string root = "/usr/lib/x86_64-linux-gnu";
        var libraries = $"LD_LIBRARY_PATH={root}/openblas-pthread:{root}/blas:{root}/lapack";

        // On Python 3.11, PyTorch 1.13 cannot parse its own defaults of these two. No process has the local rank 9.
        var variables = new JsonArray("PATH=/usr/bin", libraries, "PET_REDIRECTS=9:1", "PET_TEE=9:1");
        var program = new JsonObject { ["Env"] = variables };
        _cluster.Pool.Registry.Add("library/pytorch", TestImage.Of(program, [File.ReadAllBytes(layer)]));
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
        var before = BlobBytes();
        Assert.True(before > weights.Length);
        for (var edit = 1; edit <= 5; edit++)
        {
            _cluster.Write("model/train.py", $"import large; print('edit {edit}')");
            var clock = Stopwatch.StartNew();
            await using var client = _cluster.Start("controlplane job run -- python train.py");
            await client.WaitForLineAsync($"edit {edit}");
            output.WriteLine($"first output after {clock.ElapsedMilliseconds} ms; {BlobBytes() - before} bytes added");
            Assert.Equal(0, await client.WaitForExitAsync());
            Assert.DoesNotContain("build:", client.Output);
        }

        Assert.InRange(BlobBytes() - before, 1, 1 << 20);
    }

    private long BlobBytes() => new DirectoryInfo(_cluster.Scratch["server/registry"])
        .GetFiles("*", SearchOption.AllDirectories).Sum(file => file.Length);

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
