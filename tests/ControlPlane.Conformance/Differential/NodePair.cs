using ControlPlane.Agent.Linux;
using ControlPlane.Client.Configuration;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Differential;

/// <summary>One cluster of a <see cref="NodePair"/>.</summary>
/// <param name="Out">The directory that its node sees as <c>/run/out</c>.</param>
internal sealed record PairedNode(JsonCluster Api, string KubeConfig, string Out);

/// <summary>
/// Two clusters with one node named <c>node</c>: the real kubelet with containerd, kube-apiserver and the volume
/// controllers, and our agent and server. Each node has its own <c>/var/lib/kubelet</c>; see <c>node.sh</c>.
/// </summary>
internal sealed class NodePair : IAsyncDisposable
{
    /// <summary>The name of the <see cref="HostImage"/> on both nodes.</summary>
    public const string Image = "localhost/host:1";

    /// <summary>What each pod's spec needs, since the real cluster has no scheduler and no pod network.</summary>
    public const string PodFields =
        "nodeName: node, hostNetwork: true, automountServiceAccountToken: false, terminationGracePeriodSeconds: 1";

    private readonly ServerPair _servers = new();
    private readonly Scratch _scratch = new();
    private readonly Stack<BinaryProcess> _processes = [];

    /// <summary>Starts both clusters, and runs a scenario on both at once. Skips the test without the tools.</summary>
    public async Task<(T Real, T Ours)> RunAsync<T>(Func<PairedNode, Task<T>> scenario)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can run a kubelet");
        foreach (var tool in (string[])["containerd", "socat", "ip"])
        {
            Assert.SkipWhen(TestImage.FindBinary(tool) is null, $"{tool} is not installed");
        }

        var kubelet = KubernetesTools.Require("kubelet");
        HostImage.Build().Save(_scratch["image.tar"], Image);
        await _servers.StartAsync();
        var real = _servers.WriteRealKubeConfig();
        Start(KubernetesTools.Require("kube-controller-manager"), "controllers", $"--kubeconfig={real}",
            "--controllers=persistentvolume-binder-controller,persistentvolume-attach-detach-controller",
            "--secure-port=0", "--leader-elect=false", "--flex-volume-plugin-dir=flexvolume",
            "--pvclaimbinder-sync-period=2s");
        var both = await Task.WhenAll(RunAsync("kubelet", kubelet, real, scenario),
            RunAsync("agent", BinaryProcess.BinaryPath, _servers.KubeConfig, scenario));
        return (both[0], both[1]);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _processes)
        {
            process.KillTree();
            await process.WaitForExitAsync();
            await process.DisposeAsync();
        }

        await _servers.DisposeAsync();
        await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null,
            ["-c", "for own in $(cat */cgroups); do find $own -type d -delete; done"]);
        RecursiveDelete.Delete(_scratch.DirectoryPath);
    }

    private async Task<T> RunAsync<T>(string kind, string binary, string config, Func<PairedNode, Task<T>> scenario)
    {
        var output = Directory.CreateDirectory(_scratch[$"{kind}/out"]).FullName;
        var port = KubeConfig.Load(config).Resolve(null).Servers[0].Port;
        Start("socat", kind, "UNIX-LISTEN:api.sock,fork", $"TCP:127.0.0.1:{port}");
        var node = Start("unshare", kind, "--net", "--ipc", "--uts", "--pid", "--fork", "--mount-proc", "--kill-child",
            "sh", "-e", $"{AppContext.BaseDirectory}/Differential/node.sh", kind, binary, config, $"{port}");
        using var api = new JsonCluster(config);
        try
        {
            await node.WaitForLineAsync(kind == "agent" ? "Ready: " : "Successfully registered");
            return await scenario(new(api, config, output));
        }
        catch (Exception failure)
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"{kind}: {failure.Message}\n{node.Output}");
            throw;
        }
    }

    private BinaryProcess Start(string program, string directory, params string[] arguments)
    {
        _processes.Push(BinaryProcess.Start(program, _scratch[directory], null, arguments));
        return _processes.Peek();
    }
}
