using ControlPlane.Agent.Devices;
using ControlPlane.Harness;
using ControlPlane.Harness.Devices;
using ControlPlane.Harness.Images;
using Grpc.Core;

namespace ControlPlane.Conformance.Machines;

public sealed class DevicePluginTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Machine = "machine-1";

    private readonly MachinePool _pool = new();
    private Kubectl _kubectl = null!;

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(_pool.Output);
        await _pool.DisposeAsync();
    }

    [SlowFact]
    public async Task Gpus_are_packed_kept_across_a_restart_and_reused_beside_a_plugin_that_hangs()
    {
        await StartAsync("standard-paths");
        var directory = _pool.PathOn(Machine, "/var/lib/kubelet/device-plugins");
        await using var gpus = new TestDevicePlugin(directory, "nvidia.com/gpu", "a", "b", "c");
        await using var hanging = new TestDevicePlugin(directory, "example.com/slow", "s");
        await using var invalid = new TestDevicePlugin(directory, "cpu");
        hanging.OnAllocate = _ => new TaskCompletionSource().Task;
        await Task.WhenAll(gpus.StartAsync(), hanging.StartAsync());
        Assert.Contains("\"cpu\" is invalid", (await Assert.ThrowsAsync<RpcException>(invalid.StartAsync)).Message);
        await CreateAsync("stuck", "example.com/slow: 1");
        Assert.Equal("c /dev/c", await RunAsync("whole", "nvidia.com/gpu: 1"));
        Assert.Equal("b /dev/b", await RunAsync("half", "controlplane.dev/gpu-milli: 500"));

        await _pool.OnAsync(Machine, "agent=$(cat agent.pid); cd /var/lib/kubelet/device-plugins; "
            + "rm kubelet.sock; kill -9 $agent; while [ -e gpu.sock ]; do sleep .1; done");
        await gpus.StartAsync();
        Assert.Equal("a /dev/a", await RunAsync("second", "nvidia.com/gpu: 1"));
        Assert.Equal("b /dev/b", await RunAsync("other-half", "controlplane.dev/gpu-milli: 500"));
        Assert.Contains("example.com/slow is not registered", await _kubectl.OkAsync("describe", "pod", "stuck"));

        await _kubectl.OkAsync("delete", "pods", "--all");
        gpus.SetUnhealthy("c");
        await UntilAllocatableAsync(2);
        Assert.Equal("a,b /dev/a /dev/b", await RunAsync("pair", "nvidia.com/gpu: 2"));
        await _kubectl.OkAsync("delete", "pod", "pair");
        Assert.Equal("all", await AskForAllGpusAsync("privileged"));
        Assert.Equal("void", await AskForAllGpusAsync("baseline"));
        await AssertNeedsNvidiaRuntimeAsync(gpus, "nvidia.com/gpu: 1");
        await gpus.DisposeAsync();
        await UntilAllocatableAsync(0);

        Task UntilAllocatableAsync(int count) => _kubectl.OkAsync(
            "wait", $"node/{Machine}", $@"--for=jsonpath={{.status.allocatable.nvidia\.com/gpu}}={count}");
    }

    [SlowFact]
    public async Task On_containerd_a_failed_allocation_is_retried_and_a_cdi_device_is_added()
    {
        Assert.SkipWhen(TestImage.FindBinary("containerd") is null, "containerd is not installed");
        await StartAsync("containerd");
        File.WriteAllText($"{Directory.CreateDirectory(_pool.PathOn(Machine, "/run/cdi")).FullName}/a.yaml", """
            cdiVersion: 0.5.0
            kind: example.com/part
            devices: [{name: z, containerEdits: {deviceNodes: [{path: /dev/z, hostPath: /dev/zero}]}}]
            """);
        await using var plugin =
            new TestDevicePlugin(_pool.Scratch[$"{Machine}/kubelet/device-plugins"], "example.com/w", "a");
        plugin.OnAllocate = grant =>
        {
            grant.CdiDevices.Add(new CdiDevice { Name = "example.com/part=z" });
            return plugin.Calls.Count("Allocate a".Equals) > 1
                ? Task.CompletedTask : throw new RpcException(new(StatusCode.Internal, "warming up"));
        };
        await plugin.StartAsync();

        Assert.Equal("a /dev/a /dev/z", await RunAsync("user", "example.com/w: 1"));
        Assert.Matches("FailedAllocateDevices.*warming up", await _kubectl.OkAsync("describe", "pod", "user"));
        await _kubectl.OkAsync("delete", "pod", "user");
        await AssertNeedsNvidiaRuntimeAsync(plugin, "example.com/w: 1");
    }

    /// <summary>Has a plug-in respond as NVIDIA's does by default.</summary>
    private async Task AssertNeedsNvidiaRuntimeAsync(TestDevicePlugin plugin, string limit)
    {
        plugin.OnAllocate = grant =>
        {
            grant.Nodes.Clear();
            grant.Variables["NVIDIA_VISIBLE_DEVICES"] = "GPU-1";
            return Task.CompletedTask;
        };
        await CreateAsync("cuda", limit);
        var description = await Eventually.BecomesAsync(() => _kubectl.OkAsync("describe", "pod", "cuda"),
            text => text.Contains("FailedAllocateDevices"));
        Assert.Matches("(?s)Status: +Pending.*FailedAllocateDevices.*--runtime oci", description);
    }

    /// <returns>The variable that NVIDIA's runtime would read, in a namespace with this Pod Security level.</returns>
    private async Task<string> AskForAllGpusAsync(string level)
    {
        await _kubectl.OkAsync(
            "label", "namespace", "default", $"pod-security.kubernetes.io/enforce={level}", "--overwrite");
        await _kubectl.OkAsync("run", level, "--image=tools", "--env=NVIDIA_VISIBLE_DEVICES=all",
            """--overrides={"spec":{"terminationGracePeriodSeconds":1}}""");
        await _kubectl.OkAsync("wait", $"pod/{level}", "--for=condition=Ready");
        return (await _kubectl.OkAsync("exec", level, "--", "sh", "-c", "echo $NVIDIA_VISIBLE_DEVICES")).Trim();
    }

    private async Task StartAsync(string kind)
    {
        await _pool.StartAsync(kind);
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
    }

    private Task<string> CreateAsync(string name, string limit) => _kubectl.OkWithInputAsync($$"""
        apiVersion: v1
        kind: Pod
        metadata: {name: {{name}} }
        spec:
          terminationGracePeriodSeconds: 1
          containers: [{name: main, image: tools, resources: {limits: { {{limit}} } } }]
        """, "create", "-f", "-");

    /// <returns>The pod's variables, and the devices that it can read.</returns>
    private async Task<string> RunAsync(string name, string limit)
    {
        await CreateAsync(name, limit);
        await _kubectl.OkAsync("wait", $"pod/{name}", "--for=condition=Ready");
        return (await _kubectl.OkAsync("exec", name, "--", "sh", "-c", "echo $DEVICES $CUDA_VISIBLE_DEVICES "
            + "$(for path in /dev/?; do [ $(head -c1 $path | wc -c) = 1 ] && echo $path; done)")).Trim();
    }
}
