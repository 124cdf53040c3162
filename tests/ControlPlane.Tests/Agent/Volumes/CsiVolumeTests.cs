using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Agent.Volumes.External;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness.Devices;
using ControlPlane.Tests.Agent.Plugins;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.Controllers.PersistentVolumes;
using Google.Protobuf;
using Grpc.Core;

namespace ControlPlane.Tests.Agent.Volumes;

/// <summary>How the agent handles failures, with a driver that bind-mounts one directory for every volume.</summary>
public sealed class CsiVolumeTests : IAsyncDisposable
{
    private const long Bind = 4096;
    private const string FlushOnSigterm = "cd /tmp/v; trap 'echo flushed > file' TERM; sleep 999 & : > started; wait";

    private static readonly string Attachment =
        $"volumeattachments/{CsiKinds.AttachmentName(new("d.test", "data"), "n1")}";

    private readonly StorageCluster _cluster = new();
    private readonly string _disk = TestAgent.NewDirectory();
    private readonly ConcurrentQueue<string> _calls = new();
    private readonly List<CsiCapability> _capabilities = [CsiCapability.Stage];
    private TestAgent _agent;
    private UnixGrpcServer? _driver;
    private CsiPublish? _published;
    private string _nodeId = "first";

    // Prefixes of calls. A call that hangs has taken effect, and one that is skipped reports success.
    private volatile string _hangs = "none", _fails = "none", _skips = "none";
    private volatile bool _hasHangEnded;

    public CsiVolumeTests() => _agent = NewAgent(null);

    private string Kubelet => $"{_agent.Data}/kubelet";

    [Theory(Explicit = true)]
    [InlineData("Stage")]
    [InlineData("Publish")]
    [InlineData("Unpublish")]
    [InlineData("Unstage")]
    public async Task An_agent_that_stops_in_any_call_leaks_no_mount_even_if_the_pod_is_gone_by_then(string call)
    {
        await StartAsync();
        _hangs = call;
        AddPod("p", "data", "true");
        await AttachAsync();
        await UntilCalledAsync($"{call} data");
        await _agent.Host.DisposeAsync();
        _cluster.Delete("po/p");
        RecursiveDelete.Delete($"{_agent.Data}/pods");
        _hangs = "none";
        await (_agent = NewAgent(_agent.Data)).Host.StartAsync(default);

        await _cluster.UntilAsync(Attachment, one => one is null);
        Assert.Empty(Directory.GetFileSystemEntries($"{Kubelet}/pods"));
        Assert.Empty(Directory.GetFileSystemEntries($"{Kubelet}/plugins/kubernetes.io/csi/d.test"));
        AddPod("again", "data", "grep kept /tmp/v/file && grep ' /tmp/v .*nodev' /proc/mounts");
        await AttachAsync();
        await _agent.UntilAsync("again", "Succeeded");
    }

    [Fact(Explicit = true)]
    public async Task A_failure_is_reported_and_a_mount_that_the_driver_leaves_keeps_its_files_and_its_pod()
    {
        await StartAsync("attachRequired: false");
        _fails = "Publish";
        _skips = "Unpublish";
        AddPod("p", "data", "sleep 999");
        await _cluster.UntilEventAsync("NodePublishVolume of driver d.test failed with Internal: broken");
        _fails = "none";
        await _agent.UntilAsync("p", "Running");
        _cluster.Api.DeletePod("p", 1);
        await _cluster.UntilEventAsync("is still mounted");
        Assert.NotNull(_cluster.Find("po/p"));
        Assert.DoesNotContain("Unstage data", _calls);

        _skips = "none";
        await _cluster.UntilAsync("po/p", pod => pod is null);
        Assert.True(File.Exists($"{_disk}/file"));
        Assert.Empty(Directory.GetFiles($"{_agent.Data}/mounts"));
    }

    [Fact(Explicit = true)]
    public async Task A_pod_is_removed_while_its_volume_cannot_be_unstaged_and_the_node_retries()
    {
        await StartAsync("attachRequired: false");
        AddPod("p", "data", "sleep 999");
        await _agent.UntilAsync("p", "Running");
        _fails = "Unstage";
        _cluster.Api.DeletePod("p", 1);
        await _cluster.UntilAsync("po/p", pod => pod is null);
        await _cluster.UntilEventAsync("NodeUnstageVolume of driver d.test failed");
        _fails = "none";
        await UntilCalledAsync("Unstage data");
    }

    [Fact(Explicit = true)]
    public async Task An_init_container_can_read_a_Secret_that_the_mount_of_a_later_container_creates()
    {
        await StartAsync("attachRequired: false");
        _cluster.Api.AddPod("p", TestAgent.Sh("true", "Never",
            main => main["volumeMounts"] = new JsonArray(RuntimeNode.Parse("{name: v, mountPath: /tmp/v}")),
            pod =>
            {
                var volume = RuntimeNode.Parse("{name: v, persistentVolumeClaim: {claimName: data}}");
                pod["volumes"] = new JsonArray(volume);
                pod["initContainers"] = new JsonArray(RuntimeNode.Parse(
                    "{name: init, image: i, command: ['true'], envFrom: [{secretRef: {name: synced}}]}"));
            }));
        await UntilCalledAsync("Publish data");
        _cluster.Create("secrets/synced", "");
        await _agent.UntilAsync("p", "Succeeded");
    }

    [Fact(Explicit = true)]
    public async Task Another_host_process_does_not_keep_an_unstaged_disk_busy()
    {
        await StartAsync("attachRequired: false");
        AddPod("p", "data", "sleep 999");
        await _agent.UntilAsync("p", "Running");
        var isStaged = $"grep -q {Kubelet}/plugins/ /proc/mounts";
        _cluster.Api.AddPod(
            "other", TestAgent.Sh($"{isStaged} && touch {_disk}/seen && while {isStaged}; do sleep 0.1; done"));
        await _cluster.UntilAsync("po/other", _ => File.Exists($"{_disk}/seen"));
        _hangs = "Unstage";
        _cluster.Delete("po/p");
        await _agent.UntilAsync("other", "Succeeded");
    }

    [Fact(Explicit = true)]
    public async Task More_hanging_volumes_than_pod_workers_delay_no_other_pod()
    {
        await StartAsync("attachRequired: false");
        _hangs = "Stage stuck";
        for (var number = 0; number < 10; number++)
        {
            _cluster.AddDisk($"stuck{number}");
            AddPod($"p{number}", $"stuck{number}", "true");
        }

        await UntilCalledAsync("Stage stuck", 10);
        AddPod("other", "data", "true");
        await _agent.UntilAsync("other", "Succeeded");
        Assert.False(_hasHangEnded, "the pod ran only after a hanging call had timed out");
    }

    [Fact(Explicit = true)]
    public async Task A_returning_agent_kills_the_pod_of_a_detached_volume_and_stages_again_for_its_successor()
    {
        await StartAsync();
        AddPod("old", "data", "trap '' TERM; echo $$$$ > /tmp/v/pid; sleep 999", grace: 999);
        await AttachAsync();
        await _cluster.UntilAsync("po/old", _ => File.Exists($"{_disk}/pid"));
        await _agent.Host.DisposeAsync();
        _cluster.Patch("no/n1", "spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoSchedule}]}");
        _cluster.Delete("po/old");
        await _cluster.UntilAsync(Attachment, one => one is null);
        _cluster.Patch("no/n1", "spec: {taints: null}");
        AddPod("new", "data", "! grep . /proc/`cat /tmp/v/pid`/cmdline");
        await AttachAsync();
        _calls.Clear();

        await (_agent = NewAgent(_agent.Data)).Host.StartAsync(default);
        await _agent.UntilAsync("new", "Succeeded");
        Assert.Equal(["Unpublish data", "Unstage data", "Stage data", "Publish data"], _calls.Take(4));
    }

    [Theory(Explicit = true)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_pod_that_was_deleted_by_force_cannot_flush_to_a_volume_without_an_attachment(bool isReplayed)
    {
        await StartAsync("attachRequired: false");
        AddPod("p", "data", FlushOnSigterm, grace: 100);
        await _cluster.UntilAsync("po/p", _ => File.Exists($"{_disk}/started"));
        await _agent.UntilAsync("p", "Running");

        // The watch delivers the start of the deletion after the pod is gone, and its end later still.
        var start = new TaskCompletionSource();
        var end = new TaskCompletionSource();
        if (isReplayed)
        {
            _cluster.Api.DelayOfChange = change => change.Type == WatchEventType.Deleted ? end.Task : start.Task;
            _cluster.Api.DeletePod("p", 100);
        }

        _cluster.Delete("po/p");
        start.SetResult();
        await UntilCalledAsync("Unstage data");
        Assert.Equal("kept\n", File.ReadAllText($"{_disk}/file"));
        end.SetResult();
        await _cluster.UntilAsync("po/p", _ => _agent.Host.PodCount == 0);
    }

    [Fact(Explicit = true)]
    public async Task An_ordinary_deletion_keeps_its_grace_period()
    {
        await StartAsync("attachRequired: false");
        AddPod("p", "data", FlushOnSigterm);
        await _cluster.UntilAsync("po/p", _ => File.Exists($"{_disk}/started"));
        _cluster.Api.DeletePod("p", 100);
        await _cluster.UntilAsync("po/p", pod => pod is null);
        Assert.Equal("flushed\n", File.ReadAllText($"{_disk}/file"));
    }

    [Fact(Explicit = true)]
    public async Task A_volume_that_is_given_to_another_claim_is_not_mounted_until_it_is_given_back()
    {
        await StartAsync("attachRequired: false");
        await UntilClaimAsync("Bound");
        var owner = _cluster.Find("pv/data").At("spec", "claimRef")!.ToJsonString();

        // The agent must not rely on the binder.
        _cluster.Api.Reject = (_, key) => key.Name == "data" ? ApiErrors.Forbidden(key.Resource, "data", "") : null;
        _cluster.Patch("pv/data", "spec: {claimRef: {namespace: other, uid: null}}");
        AddPod("p", "data", "true");
        await _cluster.UntilAsync("po/p", pod => $"{pod}".Contains("is not bound"));
        Assert.Empty(_calls);
        _cluster.Api.Reject = (_, _) => null;
        await UntilClaimAsync("Lost");

        _cluster.Patch("pv/data", $"spec: {{claimRef: {owner}}}");
        await _agent.UntilAsync("p", "Succeeded");

        Task UntilClaimAsync(string phase) =>
            _cluster.UntilAsync("pvc/data", claim => claim.Text("status", "phase") == phase);
    }

    [Fact(Explicit = true)]
    public async Task A_pod_waits_for_its_volume_and_for_a_restarting_device_plugin_which_prepares_the_device_once()
    {
        await StartAsync();
        await using var plugin = new TestDevicePlugin($"{Kubelet}/device-plugins", "example.com/w", "a");
        plugin.OnAllocate = grant => Task.Run(grant.Nodes.Clear);
        await plugin.StartAsync();
        await plugin.DisposeAsync();
        await _agent.Host.DisposeAsync();
        _cluster.Patch("no/n1", "status: {capacity: {example.com/w: '1'}, allocatable: {example.com/w: '0'}}");
        File.Delete($"{Kubelet}/device-plugins/kubelet.sock");
        await (_agent = NewAgent(_agent.Data)).Host.StartAsync(default);

        AddPod("p", "data", "test $DEVICES = a", limits: "example.com/w: 1");
        await _cluster.UntilAsync("po/p", pod => $"{pod}".Contains("to be attached"));
        await plugin.StartAsync();
        await _cluster.UntilAsync("no/n1", node => node.Text("status", "allocatable", "example.com/w") == "1");
        await AttachAsync();
        await _agent.UntilAsync("p", "Succeeded");
        Assert.Single(plugin.Calls, "PreStartContainer a");

        // The next owner of the kubelet directory must not inherit the resource.
        Assert.Equal("example.com/w", File.ReadAllText($"{_agent.Data}/device-resources"));
    }

    [Fact(Explicit = true)]
    public async Task A_pod_gets_its_volume_again_after_all_mounts_were_lost()
    {
        await StartAsync("attachRequired: false");
        AddPod("p", "data", "echo run >> /tmp/v/file; exec sleep 999", policy: "Always");
        await _cluster.UntilAsync("po/p", _ => File.ReadAllText($"{_disk}/file") == "kept\nrun\n");
        await _agent.Host.StopAsync(killPods: true, default);
        Assert.Null(MountTable.FirstBelow(Kubelet));
        await (_agent = NewAgent(_agent.Data)).Host.StartAsync(default);
        await _cluster.UntilAsync("po/p", _ => File.ReadAllText($"{_disk}/file") == "kept\nrun\nrun\n");
    }

    [Fact(Explicit = true)]
    public async Task A_driver_that_asks_for_it_applies_fsGroup_itself_and_publishes_again_after_its_restart()
    {
        _capabilities[0] = CsiCapability.MountGroup;
        await StartAsync("attachRequired: false, requiresRepublish: true, fsGroupPolicy: File");
        AddPod("p", "data", "test `stat -c %g /tmp/v` = 0 && exec sleep 999");
        await _agent.UntilAsync("p", "Running");
        Assert.Equal(("7", ""), (_published!.Access.Mount.GroupId, _published.StagingPath));
        await _driver!.DisposeAsync();
        _nodeId = "second";
        await StartDriverAsync();
        await UntilCalledAsync("Publish data", _calls.Count + 1);
        await _driver.DisposeAsync();
        await _cluster.UntilAsync("csinodes/n1", node => node.Count("spec", "drivers") == 0);
    }

    [Fact(Explicit = true)]
    public async Task A_local_PersistentVolume_gets_the_fsGroup_but_not_again_when_its_container_restarts()
    {
        await StartAsync();
        _cluster.AddVolume("local", $"local: {{path: {_disk}}}, nodeAffinity: {{required: {{nodeSelectorTerms: "
            + "[{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}");
        _cluster.AddClaim("local", "storageClassName: '', volumeName: local");
        AddPod("p", "local", "cd /tmp/v; test -e ran && exit; touch ran; chmod 700 . file; false", policy: "OnFailure");
        await _agent.UntilAsync("p", "Succeeded");
        Assert.Equal((UnixFileMode)0x1c0, File.GetUnixFileMode($"{_disk}/file"));
        AddPod("next", "local", "test `stat -c %g:%a /tmp/v/file` = 7:760");
        await _agent.UntilAsync("next", "Succeeded");
    }

    [Fact]
    public void An_NFS_mount_is_in_the_foreground_and_its_server_is_never_an_option()
    {
        Assert.Equal("-t nfs -o bg,fg,ro [fd00::1]:/a /t", string.Join(' ', ArgumentsFor("fd00::1")));
        Assert.Throws<IOException>(() => ArgumentsFor("--bind"));

        static string[] ArgumentsFor(string server) => NfsMounter.ArgumentsOf(
            new(new Pod(), new Volume(),
                new PersistentVolume { Spec = new() { Nfs = new(server, "/a", true), MountOptions = ["bg"] } }), "/t");
    }

    public async ValueTask DisposeAsync()
    {
        if (_driver is not null) await _driver.DisposeAsync();
        await _agent.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    private TestAgent NewAgent(string? data) =>
        new(_cluster.Api, data, options => options with { UsageInterval = TimeSpan.FromSeconds(1) });

    private async Task StartAsync(string settings = "")
    {
        Assert.SkipUnless(Sandbox.IsPossible, "mounting needs root");
        await File.WriteAllTextAsync($"{_disk}/file", "kept\n");
        _cluster.Create("csidrivers/d.test", $"spec: {{{settings}}}");
        _cluster.AddDisk("data");
        await _agent.Host.StartAsync(default);
        await StartDriverAsync();
    }

    private async Task StartDriverAsync()
    {
        _driver = await UnixGrpcServer.StartAsync($"{Kubelet}/plugins_registry/d.sock", RespondAsync);
        await _cluster.UntilAsync("csinodes/n1", node => $"{node}".Contains(_nodeId));
    }

    private async Task AttachAsync()
    {
        await _cluster.UntilAsync(Attachment, one => one is not null);
        _cluster.Patch(Attachment, "status: {attached: true}");
    }

    private Task UntilCalledAsync(string prefix, int count = 1) => TestAgent.UntilAsync(
        () => _calls.Count(call => call.StartsWith(prefix)) >= count, () => string.Join('\n', _calls));

    private void AddPod(
        string name, string claim, string script, int grace = 1, string policy = "Never", string limits = "") =>
        _cluster.Api.AddPod(name, TestAgent.Sh(script, policy,
            main => main["volumeMounts"] = new JsonArray(RuntimeNode.Parse("{name: v, mountPath: /tmp/v}")),
            pod =>
            {
                var volume = RuntimeNode.Parse($"{{name: v, persistentVolumeClaim: {{claimName: {claim}}}}}");
                pod["volumes"] = new JsonArray(volume);
                pod["terminationGracePeriodSeconds"] = grace;
                pod["containers"]![0]!["resources"] = RuntimeNode.Parse($"limits: {{{limits}}}");
                pod["securityContext"] = RuntimeNode.Parse("fsGroup: 7");
            }));

    private async Task<IMessage> RespondAsync(string method, byte[] request, CancellationToken aborted)
    {
        switch (method)
        {
            case "GetInfo": return new PluginInfo { Type = "CSIPlugin", Name = "d.test", Versions = { "1.0.0" } };
            case "NotifyRegistrationStatus": return new CsiEmpty();
            case "NodeGetInfo": return new CsiNodeInfo { NodeId = _nodeId };
            case "NodeGetCapabilities":
                var items = _capabilities.Select(one => new CsiCapabilities.Types.Item { Call = new() { Type = one } });
                return new CsiCapabilities { Items = { items } };
        }

        var volume = CsiPath.Parser.ParseFrom(request);
        var call = $"{method["Node".Length..^"Volume".Length]} {volume.VolumeId}";
        if (call.StartsWith(_fails)) throw new RpcException(new(StatusCode.Internal, "broken"));
        if (method == "NodeStageVolume") Mount(_disk, CsiStage.Parser.ParseFrom(request).StagingPath);
        else if (method == "NodePublishVolume")
        {
            var publish = _published = CsiPublish.Parser.ParseFrom(request);
            Mount(publish.StagingPath is { Length: > 0 } staged ? staged : _disk, publish.TargetPath);
        }
        else if (!call.StartsWith(_skips)) MountTable.UnmountBelow(volume.Path);

        _calls.Enqueue(call);
        if (!call.StartsWith(_hangs)) return new CsiEmpty();
        try
        {
            return await new TaskCompletionSource<CsiEmpty>().Task.WaitAsync(aborted);
        }
        finally
        {
            _hasHangEnded = true;
        }

        static void Mount(string source, string target)
        {
            Directory.CreateDirectory(target);
            if (!MountTable.IsMountPoint(target)) Assert.Equal(0, Native.Mount(source, target, null, Bind, null));
        }
    }
}
