using ControlPlane.Agent.Linux;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>A containerd with its own socket and directories.</summary>
internal sealed class TestContainerd(BinaryProcess process, string directory) : IAsyncDisposable
{
    public static string? Missing => TestImage.FindBinary("containerd") is not null && File.Exists("/usr/lib/cni/ptp")
        ? null : "containerd or containernetworking-plugins is not installed";

    public string Socket => $"{directory}/socket";

    /// <param name="pause">The image of pod sandboxes.</param>
    public static async Task<TestContainerd> StartAsync(string pause)
    {
        var directory = Directory.CreateTempSubdirectory("containerd-").FullName;
        await File.WriteAllTextAsync($"{directory}/network.template",
            Repository.Read("manifests/containerd/network.template").Replace("/run/cni", $"{directory}/ipam"));
        await File.WriteAllTextAsync($"{directory}/config.toml", $"""
            version = 2
            root = "{directory}/root"
            state = "{directory}/state"
            disabled_plugins = ["io.containerd.internal.v1.opt"]
            [grpc]
              address = "{directory}/socket"
            [plugins."io.containerd.grpc.v1.cri"]
              sandbox_image = "{pause}"
              restrict_oom_score_adj = true
              disable_apparmor = true
              netns_mounts_under_state_dir = true
              stats_collect_period = 1
            [plugins."io.containerd.grpc.v1.cri".cni]
              bin_dir = "/usr/lib/cni"
              conf_dir = "{directory}/net.d"
              conf_template = "{directory}/network.template"
            [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
              runtime_type = "io.containerd.runc.v2"
            [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
              Root = "{directory}/runc"
            """);
        var process = BinaryProcess.Start("containerd", directory, null, ["--config", $"{directory}/config.toml"]);
        await process.WaitForLineAsync("successfully booted");
        return new(process, directory);
    }

    public async ValueTask DisposeAsync()
    {
        await process.DisposeAsync();
        MountTable.UnmountBelow(directory);
        RecursiveDelete.Delete(directory);
    }
}
