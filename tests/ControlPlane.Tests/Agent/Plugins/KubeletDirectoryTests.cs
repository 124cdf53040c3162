using System.Text.Json.Nodes;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Plugins;

public sealed class KubeletDirectoryTests : IDisposable
{
    private readonly Scratch _scratch = new();

    private string Standard => _scratch["standard"];

    [Fact]
    public void The_first_agent_keeps_the_standard_directory_until_it_releases_it_or_its_data_is_deleted()
    {
        Directory.CreateDirectory(Standard);
        Assert.Equal(Standard, Acquire("a").Root);
        Assert.Equal((UnixFileMode)0x1c0, File.GetUnixFileMode(Standard));
        Assert.Equal(_scratch["b/kubelet"], Acquire("b").Root);
        Assert.Equal(Standard, Acquire("a").Root);
        Assert.Contains($"--data {_scratch["a"]}", Assert.Throws<IOException>(() => Acquire("b", Standard)).Message);

        Directory.CreateDirectory(_scratch["b/kubelet/plugins/driver"]);
        Acquire("a").Release();
        Assert.Equal(_scratch["b/kubelet"], Acquire("b").Root);
        Assert.Equal(Standard, Acquire("c").Root);
        Directory.Delete(_scratch["c"], recursive: true);
        Assert.Equal(Standard, Acquire("b", Standard).Root);
    }

    [Fact]
    public void An_agent_without_plugins_returns_to_the_standard_directory_and_never_falls_back_from_its_own()
    {
        var dev = Acquire("dev");
        Assert.Contains($"--data {_scratch["dev"]}", Acquire("a").FallbackReason);
        File.WriteAllText(_scratch["a/kubelet/device-plugins/kubelet.sock"], "");
        dev.Release();
        Assert.Equal(Standard, Acquire("a").Root);

        Directory.Delete($"{Standard}/pods");
        File.WriteAllText($"{Standard}/pods", "");
        Assert.Contains($"{Standard}/pods", Assert.Throws<IOException>(() => Acquire("a")).Message);
    }

    [Fact]
    public void The_directory_cannot_change_while_a_volume_is_mounted()
    {
        Acquire("a");
        File.WriteAllText($"{Directory.CreateDirectory(_scratch["a/mounts"]).FullName}/v.json", "");
        Assert.Contains($"--kubelet-dir {Standard},", Assert.Throws<IOException>(() => Acquire("a", "new")).Message);
        Assert.Equal(Standard, Acquire("a").Root);
        File.Delete(_scratch["a/mounts/v.json"]);
        Assert.Equal(_scratch["a/new"], Acquire("a", "new").Root);
    }

    [Fact]
    public void The_directory_of_a_kubelet_is_left_alone()
    {
        File.WriteAllText($"{Directory.CreateDirectory(Standard).FullName}/cpu_manager_state", "");
        Assert.Equal(_scratch["a/kubelet"], Acquire("a").Root);
        Assert.Single(Directory.GetFileSystemEntries(Standard));
    }

    [Theory]
    [InlineData("/var/lib/kubelet/", "/k", "mount /k,")]
    [InlineData("/var/lib//kubelet/plugins/nfs", "/k", "mount /k/plugins/nfs,")]
    [InlineData("/var/lib/kubelet/pods", null, "does not serve CSI drivers")]
    [InlineData("/var/lib/kubelet/pods", "/var/lib/kubelet", null)]
    [InlineData("/var/lib/kubelet/pods2", null, null)]
    [InlineData("/", null, null)]
    public void A_host_path_draws_a_warning_unless_its_interface_is_served_there(string path, string? at, string? text)
    {
        var warning = NodeInterface.Csi(at).WarningFor(path);
        if (text is null) Assert.Null(warning);
        else Assert.Contains(text, warning);
    }

    [Fact]
    public async Task A_host_process_does_not_see_the_directory_and_a_pod_that_expects_it_elsewhere_is_warned()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "mounting needs root");
        var directory = TestAgent.NewDirectory();
        await using var agent = new TestAgent(change: options => options with { KubeletDirectory = directory });
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("list", TestAgent.Sh($"ls -A {directory}"));
        agent.Api.AddPod("driver", TestAgent.Sh("true",
            container: main => main["volumeMounts"] = JsonNode.Parse("""[{"name":"v","mountPath":"/tmp/v"}]"""),
            spec: pod => pod["volumes"] = JsonNode.Parse(
                """[{"name":"v","hostPath":{"path":"/var/lib/kubelet/plugins/absent","type":"Directory"}}]""")));

        await agent.UntilAsync("list", "Succeeded");
        Assert.Equal("", agent.Log("list"));
        await TestAgent.UntilAsync(
            () => agent.Api.All<Event>().Any(one => one.Reason == "InterfaceNotServed"), () => agent.Dump("driver"));
    }

    [Theory]
    [InlineData("/var/log", false)]
    [InlineData("/var/lib", true)]
    public void Mounting_its_parent_reveals_only_a_log_directory(string parent, bool isHidden)
    {
        Assert.SkipUnless(Sandbox.IsPossible, "mounting needs root");
        var sandbox = Sandbox.Of(
            new(_scratch.DirectoryPath, "uid"), new() { Name = "c" }, [new(parent, parent, false)], [$"{parent}/pods"]);
        Assert.Equal(isHidden, sandbox.Mounts.Any(mount => mount.Target == $"{parent}/pods"));
    }

    public void Dispose() => _scratch.Dispose();

    private KubeletDirectory Acquire(string agent, string? wanted = null) =>
        KubeletDirectory.Acquire(Directory.CreateDirectory(_scratch[agent]).FullName, wanted, Standard);
}
