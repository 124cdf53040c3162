using System.Formats.Tar;
using System.Text.Json.Nodes;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>A host with only a mock of NVIDIA's driver. GPUs 0 to 3 have the minor numbers 2, 0, 3 and 1.</summary>
public sealed class GpuHostTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Machine = "machine-1", Pods = "/api/v1/namespaces/team/pods";
    private const string Whole = "nvidia.com/gpu: 1", Half = "controlplane.dev/gpu-milli: 500";
    private const int VersionMismatch = 18, GpuIsLost = 15, DrainAndReset = 4;

    private readonly MachinePool _pool = new() { NodeGracePeriod = "20s" };
    private JsonCluster _admin = null!;
    private MockDriver _driver = null!;

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(_pool.Output);
        _admin?.Dispose();
        await _pool.DisposeAsync();
    }

    [SlowFact]
    public async Task Pods_get_only_their_GPUs_and_use_and_failures_are_reported()
    {
        await StartAsync();
        await StartTaskAsync();
        await AssertOthersGetOnlyTheirOwnAsync();
        await AssertUseAndExcessAreShownAsync();
        await AssertFailureMovesTheTaskAsync();
        await AssertReuseWaitsForProcessesAsync();
        await AssertPodsOutlastHangUpdateAndRebootAsync();
    }

    private async Task StartAsync()
    {
        _driver = new(_pool.Scratch);
        await _driver.InstallAsync("580.1");

        // Links at the places where the driver's files would go.
        _pool.Registry.Add("library/linked", TestImage.Of(new(),
        [
            TestImage.Binaries("sh", "cat", "sleep"),
            TestImage.Layer(TestImage.Text("etc/target", "kept"),
                TestImage.Link(TarEntryType.SymbolicLink, "usr/bin/nvidia-smi", "/etc/target"),
                TestImage.Link(TarEntryType.SymbolicLink, "dev/gpu-driver", "/etc")),
        ]));
        await _pool.StartAsync("nvidia");
        _admin = new(_pool.KubeConfig);
        await _admin.CreateAsync("/api/v1/namespaces",
            "metadata: {name: team, labels: {pod-security.kubernetes.io/enforce: restricted}}");
        var node = await UntilNodeAsync(4, node => node.Text("metadata", "labels", "nvidia.com/gpu.memory") == "81920");
        Assert.Equal("NVIDIA-Mock-80GB", node.Text("metadata", "labels", "nvidia.com/gpu.product"));
        await _admin.UntilAsync("/apis/controlplane.dev/v1/queues/default",
            queue => queue.Text("status", "pool", "total", "nvidia.com/gpu") == "4");
    }

    private async Task StartTaskAsync()
    {
        Assert.Contains("use one of: NVIDIA-Mock-80GB",
            await RunAsync(["job", "run", "--image=tools", "--gpus=1", "--gpu-model=H200", "--", "id"], null));
        await RunAsync(["job", "run", "--name=train", "--image=tools", "--gpus=1", "--gpu-model=NVIDIA Mock 80GB",
            "--cpus=10m", "--grace=1s", "--detach", "--", "sh", "-c", """
            echo $(id -u) $CUDA_VISIBLE_DEVICES $(nvidia-smi) / $(LD_LIBRARY_PATH= /usr/bin/nvidia-smi)
            MOCK_MIB=20480 MOCK_BUSY=90 sleep 1000; exit 1
            """]);
        const string Seen = @"driver 580\.1: nvidia2 nvidiactl nvidia-uvm";
        Assert.Matches($@"^[1-9]\d* 0 {Seen} / {Seen}$", await LogAsync(await TaskAsync()));
    }

    private async Task AssertOthersGetOnlyTheirOwnAsync()
    {
        const string Report = "echo [$CUDA_VISIBLE_DEVICES] $(nvidia-smi || echo /dev/nvidia*)";
        await CreateAsync("none", "", Report);
        await CreateAsync("pair", "nvidia.com/gpu: 2", $"{Report} $(cat /etc/target)", image: "linked");
        Assert.Contains("[] /dev/nvidia*", await LogAsync($"{Pods}/none", until: "[]"));
        Assert.Equal("[0,1] driver 580.1: nvidia0 nvidia3 nvidiactl nvidia-uvm kept", await LogAsync($"{Pods}/pair"));
        await UntilFinishedAsync("pair");
        foreach (var (name, limit, expected) in new[] { ("blind", "", "[]"), ("seeing", Whole, "[GPU-mock1]") })
        {
            await _admin.CreateAsync("/api/v1/namespaces/default/pods", $$"""
                metadata: {name: {{name}}, annotations: {controlplane.dev/runtime: process} }
                spec:
                  restartPolicy: Never
                  containers:
                  - name: main
                    image: none
                    command: [sh, -c, 'echo [${CUDA_VISIBLE_DEVICES-unset}]']
                    env: [{name: CUDA_VISIBLE_DEVICES, value: '0'}]
                    resources: {limits: { {{limit}} } }
                """);
            Assert.Equal(expected, await LogAsync($"/api/v1/namespaces/default/pods/{name}"));
        }
    }

    private async Task AssertUseAndExcessAreShownAsync()
    {
        await CreateAsync("greedy", Half, "MOCK_MIB=70000 MOCK_BUSY=20 exec sleep 1000");
        await UntilEventAsync("greedy", "GpuMemoryExceeded", "uses 70000 MiB of GPU");
        await CreateAsync("neighbor", Half, "echo CUDA out of memory; exit 1");
        await UntilEventAsync("neighbor", "GpuMemoryTaken", "pod team/greedy uses 70000 MiB");

        await _admin.UntilAsync(await TaskAsync(),
            pod => MessageOf(pod, "controlplane.dev/GpuUse") == "1 GPU held, 90% busy, 20480 of 81920 MiB used");
        Assert.Matches(@"GPU-BUSY +GPU-MEMORY.*\ntrain .* 90% +25%", await RunAsync(["job", "list"]));
        var metrics = await _admin.ReadTextAsync($"/api/v1/nodes/{Machine}/proxy/metrics");
        Assert.Matches("""controlplane_gpu_utilization_ratio\{.*GPU-mock0.*\} 0\.9""", metrics);
        Assert.Matches("""controlplane_pod_gpu_held_ratio\{.*greedy.*\} 0\.5""", metrics);
        Assert.Matches("""controlplane_pod_gpu_utilization_ratio\{.*greedy.*\} 0\.2""", metrics);
        await _admin.DeleteAsync($"{Pods}/greedy");
        await _admin.UntilAsync($"{Pods}/greedy", pod => pod is null);

        // The neighbor's own error has withdrawn nothing.
        await UntilNodeAsync(4);
    }

    private async Task AssertFailureMovesTheTaskAsync()
    {
        // As with a real GPU, the program fails before the next probe.
        var first = await TaskAsync();
        _driver.Set("error-0", GpuIsLost);
        await _pool.OnAsync(Machine, "kill -9 $(grep -las 'MOCK_MIB=20480$' -z /proc/*/environ | cut -d/ -f3)");
        var failed = await _admin.UntilAsync(first, pod => pod.Text("status", "phase") == "Failed");
        Assert.Contains("GPU 0 (GPU-mock0) is lost", MessageOf(failed, "DisruptionTarget"));
        Assert.Matches("driver 580.1: nvidia[031] nvidiactl", await LogAsync(await TaskAsync()));
        var job = JsonNode.Parse(await RunAsync(["job", "list", "-o=json"])).Items("items").Single();
        Assert.Equal(("Running", ""), (job.Text("state"), job.Text("failedIndexes")));
        Assert.Equal(2, (await TasksAsync(_ => true)).Count);

        await UntilNodeAsync(3, node => MessageOf(node, "GpuUnavailable").Contains("GPU-mock0"));
        Assert.Contains("GPU 0 (GPU-mock0) is lost", await RunAsync(["doctor"], exitCode: null));
        await RunAsync(["job", "cancel", "train"]);
    }

    private async Task AssertReuseWaitsForProcessesAsync()
    {
        _driver.Set("error-0", 0);
        _driver.Set("recovery-1", DrainAndReset);
        _driver.Set("leftover-3", 4_000_000);
        await CreateAsync("three", "nvidia.com/gpu: 3", "nvidia-smi");
        await UntilEventAsync("three", "FailedAllocateDevices", "have not left its GPU");
        _driver.Set("leftover-3", 0);
        Assert.Equal("driver 580.1: nvidia1 nvidia2 nvidia3 nvidiactl nvidia-uvm", await LogAsync($"{Pods}/three"));
        _driver.Set("recovery-1", 0);
        await UntilFinishedAsync("three");
    }

    private async Task AssertPodsOutlastHangUpdateAndRebootAsync()
    {
        await CreateAsync("service", Whole, "nvidia-smi; exec sleep 1000", restartPolicy: "Always");
        Assert.Equal("driver 580.1: nvidia2 nvidiactl nvidia-uvm", await LogAsync($"{Pods}/service"));

        _driver.Set("hang", 1);
        await CreateAsync("waiting", Whole, "nvidia-smi");
        await Eventually.UntilAsync(() => _driver.IsHanging, () => "no probe has begun");
        await CreateAsync("meanwhile", "", "echo started");
        await UntilFinishedAsync("meanwhile");

        await _driver.InstallAsync("590.2");
        _driver.Set("init", VersionMismatch);
        _driver.Set("hang", 0);
        await UntilEventAsync("waiting", "FailedAllocateDevices", "do not match the loaded kernel module");
        await UntilNodeAsync(0, node => MessageOf(node, "GpuUnavailable").Contains("reboot the host"));
        var service = await _admin.FindAsync($"{Pods}/service");
        Assert.Equal(0, service.Items("status", "containerStatuses").Single().Number("restartCount"));

        _pool.CutPower(Machine);
        _driver.Set("init", 0);
        _driver.Set("shift", 1);
        await _pool.BootAsync(1, "nvidia");
        await UntilFinishedAsync("waiting");
        await _admin.UntilAsync($"{Pods}/service", pod => pod.Items("status", "containerStatuses")
            .Any(one => one.Number("restartCount") > 0 && one.At("state", "running") is not null));
        Assert.Equal("driver 590.2: nvidia0 nvidiactl nvidia-uvm", await LogAsync($"{Pods}/service", until: "590.2"));
        Assert.Equal("driver 590.2: nvidia3 nvidiactl nvidia-uvm", await LogAsync($"{Pods}/waiting"));
    }

    private static string MessageOf(JsonObject? item, string condition) =>
        item.Items("status", "conditions").FirstOrDefault(one => one.Text("type") == condition).Text("message");

    private Task<JsonObject?> UntilNodeAsync(int gpus, Func<JsonObject?, bool>? holds = null) =>
        _admin.UntilAsync($"/api/v1/nodes/{Machine}",
            node => node.Text("status", "allocatable", "nvidia.com/gpu") == $"{gpus}" && holds?.Invoke(node) != false);

    private Task<JsonObject?> UntilFinishedAsync(string pod) =>
        _admin.UntilAsync($"{Pods}/{pod}", now => now.Text("status", "phase") == "Succeeded");

    private Task<JsonObject?> UntilEventAsync(string pod, string reason, string part) => _admin.UntilAsync(
        $"/api/v1/namespaces/team/events?fieldSelector=involvedObject.name={pod}",
        list => list.Items("items").Any(one => one.Text("reason") == reason && one.Text("message").Contains(part)));

    private async Task<List<JsonObject>> TasksAsync(Func<JsonObject, bool> wanted)
    {
        var list = await _admin.UntilAsync(
            $"{Pods}?labelSelector=controlplane.dev/job=train", now => now.Items("items").Any(wanted));
        return [.. list.Items("items").Where(wanted)];
    }

    /// <returns>The path of the job's running task.</returns>
    private async Task<string> TaskAsync()
    {
        var running = await TasksAsync(pod => pod.Text("status", "phase") == "Running");
        return $"{Pods}/{running.Single().Text("metadata", "name")}";
    }

    private async Task<string> LogAsync(string pod, string until = "\n")
    {
        await _admin.UntilAsync(pod, now => now.Text("status", "phase") is not ("" or "Pending"));
        var log = await Eventually.BecomesAsync(() => _admin.ReadTextAsync($"{pod}/log"), text => text.Contains(until));
        output.WriteLine($"{DateTime.UtcNow:T} {pod}: {log}");
        return log.Trim();
    }

    private Task<JsonObject> CreateAsync(
        string name, string limit, string script, string image = "tools", string restartPolicy = "Never") =>
        _admin.CreateAsync(Pods, $$"""
            metadata: {name: {{name}} }
            spec:
              restartPolicy: {{restartPolicy}}
              terminationGracePeriodSeconds: 0
              containers:
              - name: main
                image: {{image}}
                command: [sh, -c, '{{script.Replace("$", "$$")}}']
                resources: {limits: { {{limit}} } }
                securityContext:
                  runAsUser: 1000
                  runAsNonRoot: true
                  readOnlyRootFilesystem: true
                  allowPrivilegeEscalation: false
                  capabilities: {drop: [ALL]}
                  seccompProfile: {type: RuntimeDefault}
            """);

    /// <param name="exitCode">Null for any.</param>
    private async Task<string> RunAsync(string[] arguments, int? exitCode = 0)
    {
        var environment = new Dictionary<string, string>
        {
            ["KUBECONFIG"] = _pool.KubeConfig,
            ["CONTROLPLANE_REGISTRIES"] = $"docker.io=http://{_pool.RegistryAddress}",
        };
        string[] words = arguments is ["job", var verb, .. var rest] ? ["job", verb, "-n", "team", .. rest] : arguments;
        var result = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, _pool.Scratch.DirectoryPath, environment, words);
        output.WriteLine($"{DateTime.UtcNow:T} {string.Join(' ', words)}: {result}");
        Assert.Equal(exitCode ?? result.ExitCode, result.ExitCode);
        return exitCode == 0 ? result.Output : result.Output + result.Error;
    }
}
