using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Volumes;

public sealed class LostVolumeTests
{
    private static readonly ResourceKey VolumeKey = new(PersistentVolume.Resource, null, "pvc-1");

    [Fact]
    public async Task A_lost_directory_fails_to_mount_until_it_is_copied_back()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "only root can mount volumes");
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        await agent.Host.WhenRegistered;
        AddVolume(agent.Api);
        AddPod(agent.Api, "writer", "echo kept >/tmp/data/file");
        await agent.UntilAsync("writer", "Succeeded");
        await UntilRecordedAsync(agent.Api);

        var directory = Path.Combine(agent.Data, "volumes", "pvc-1");
        var copy = Path.Combine(agent.Data, "copy");
        Directory.Move(directory, copy);
        AddPod(agent.Api, "reader", "cat /tmp/data/file");
        await UntilEventAsync(agent.Api, "FailedMount", $"its directory {directory} is lost");
        Directory.Move(copy, directory);
        await agent.UntilAsync("reader", "Succeeded");
        Assert.Equal("kept\n", agent.Log("reader"));
    }

    [Fact]
    public async Task A_volume_without_a_record_is_lost_if_it_is_older_than_its_node()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow.AddMinutes(-1));
        var api = new TestApi(time);
        AddVolume(api);
        time.Advance(TimeSpan.FromMinutes(1));
        await using var agent = new TestAgent(api);
        await agent.Host.StartAsync(default);
        await agent.Host.WhenRegistered;
        AddPod(api, "db", "true");
        await UntilEventAsync(api, "FailedMount", "delete persistentvolumeclaim \"data\"");
        Assert.False(Directory.Exists(Path.Combine(agent.Data, "volumes", "pvc-1")));
    }

    [Fact]
    public async Task An_agent_reports_a_volume_that_its_host_has_never_had_until_the_directory_is_there()
    {
        await using var agent = new TestAgent();
        AddVolume(agent.Api);
        agent.Api.Patch(
            VolumeKey, RuntimeNode.Parse($"status: {{reason: {PersistentVolume.DirectoryCreated}}}"), "status");
        await agent.Host.StartAsync(default);
        await UntilAsync(IsHostLost, agent.Api.Dump);
        Directory.CreateDirectory(Path.Combine(agent.Data, "volumes", "pvc-1"));
        agent.Api.Patch(VolumeKey, RuntimeNode.Parse("metadata: {labels: {a: b}}"));
        await UntilAsync(() => !IsHostLost(), agent.Api.Dump);

        bool IsHostLost() => agent.Api.Find<PersistentVolume>(null, "pvc-1")!.IsHostLost;
    }

    [Fact]
    public async Task Existing_directories_are_recorded_and_those_without_a_volume_are_reported_and_kept()
    {
        await using var agent = new TestAgent();
        AddVolume(agent.Api);
        Directory.CreateDirectory(Path.Combine(agent.Data, "volumes", "pvc-1"));
        var orphan = Directory.CreateDirectory(Path.Combine(agent.Data, "volumes", "pvc-2")).FullName;
        await agent.Host.StartAsync(default);
        await UntilRecordedAsync(agent.Api);
        await UntilEventAsync(agent.Api, "OrphanedVolumes", "delete them: pvc-2");
        Assert.True(Directory.Exists(orphan));
    }

    [Fact]
    public async Task A_singleton_whose_claim_ties_it_to_the_node_starts_without_a_server()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "only root can mount volumes");
        var first = new TestAgent();
        await first.Host.StartAsync(default);
        await first.Host.WhenRegistered;
        AddVolume(first.Api);
        AddPod(first.Api, "db", "echo >>/tmp/data/starts; exec sleep 1000", "Always");
        var starts = Path.Combine(first.Data, "volumes", "pvc-1", "starts");
        await UntilAsync(() => File.Exists(starts) && File.ReadAllLines(starts).Length == 1, () => first.Dump("db"));
        await first.Host.StopAsync(killPods: true, default);

        first.Api.IsUnavailable = true;
        await using var second =
            new TestAgent(first.Api, first.Data, options => options with { ConfirmationTimeout = default });
        await second.Host.StartAsync(default);
        await UntilAsync(() => File.ReadAllLines(starts).Length == 2, () => second.Dump("db"));
        first.Api.IsUnavailable = false;
    }

    [Fact]
    public async Task An_unmounted_disk_is_noticed_even_if_the_cluster_has_forgotten_the_use()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "only root can mount volumes");
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        await agent.Host.WhenRegistered;
        AddVolume(agent.Api);
        AddPod(agent.Api, "writer", "echo kept >/tmp/data/file");
        await agent.UntilAsync("writer", "Succeeded");
        await UntilRecordedAsync(agent.Api);

        var root = Path.Combine(agent.Data, "volumes");
        Directory.Move(root, $"{root}.disk");
        agent.Api.Patch(VolumeKey, RuntimeNode.Parse("status: {reason: null}"), "status");
        AddPod(agent.Api, "reader", "cat /tmp/data/file");
        await UntilEventAsync(agent.Api, "FailedMount", "is lost; mount its disk");
        Directory.Move($"{root}.disk/pvc-1", $"{root}/pvc-1");
        await agent.UntilAsync("reader", "Succeeded");
        Assert.Equal("kept\n", agent.Log("reader"));
    }

    [Fact]
    public async Task The_source_of_a_move_does_not_mount_after_a_cluster_restore_has_undone_the_move()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "only root can mount volumes");
        await using var agent = new TestAgent();
        var record = Path.Combine(agent.Data, "volume-records", "pvc-1.json");
        Directory.CreateDirectory(Path.Combine(agent.Data, "volumes", "pvc-1"));
        AddVolume(agent.Api);
        var uid = agent.Api.Find<PersistentVolumeClaim>("default", "data")!.Metadata.Uid;
        SetSuccessor($"{uid}/n2/copy-1");
        await agent.Host.StartAsync(default);
        await UntilRecordedAsync(agent.Api);

        SetSuccessor("null");
        AddPod(agent.Api, "db", "true");
        await UntilEventAsync(agent.Api, "FailedMount", "its newer data is in volumes/copy-1 on node n2");
        await UntilEventAsync(agent.Api, "FailedMount", $"delete {record}");
        File.Delete(record);
        await agent.UntilAsync("db", "Succeeded");

        void SetSuccessor(string value) => agent.Api.Patch(VolumeKey, RuntimeNode.Parse($$"""
            metadata: {annotations: { {{LocalVolumeAnnotations.SupersededBy}}: {{value}} } }
            spec: {claimRef: {uid: {{uid}} } }
            """));
    }

    [Fact]
    public async Task A_directory_is_kept_if_its_policy_became_Retain_after_the_cached_deletion()
    {
        await using var agent = new TestAgent();
        var directory = Directory.CreateDirectory(Path.Combine(agent.Data, "volumes", "pvc-1")).FullName;
        AddVolume(agent.Api);
        agent.Api.Patch(VolumeKey, RuntimeNode.Parse("spec: {persistentVolumeReclaimPolicy: Delete}"));
        await agent.Host.StartAsync(default);
        await UntilRecordedAsync(agent.Api);

        // The watch delivers the deletion only after the change of the policy, and never that change.
        var retained = new TaskCompletionSource();
        var never = new TaskCompletionSource().Task;
        agent.Api.DelayOfChange = change =>
        {
            if (change.Object?.Key != VolumeKey) return Task.CompletedTask;
            return change.Object.As<PersistentVolume>().Spec.PersistentVolumeReclaimPolicy == "Retain"
                ? never : retained.Task;
        };
        agent.Api.Delete(VolumeKey);
        agent.Api.Patch(VolumeKey, RuntimeNode.Parse("spec: {persistentVolumeReclaimPolicy: Retain}"));

        // Each pass over the volumes ends with the report of orphans.
        Directory.CreateDirectory(Path.Combine(agent.Data, "volumes", "pvc-2"));
        retained.SetResult();
        await UntilEventAsync(agent.Api, "OrphanedVolumes", "pvc-2");
        Assert.True(Directory.Exists(directory));
    }

    [Fact]
    public async Task Only_the_agent_can_enter_the_volumes_of_an_existing_node()
    {
        await using var agent = new TestAgent();
        var root = Directory.CreateDirectory(Path.Combine(agent.Data, "volumes")).FullName;
        File.SetUnixFileMode(root, (UnixFileMode)0b111_101_101);
        await agent.Host.StartAsync(default);
        Assert.Equal((UnixFileMode)0b111_000_000, File.GetUnixFileMode(root));
    }

    [Fact]
    public async Task A_second_pod_waits_for_a_ReadWriteOncePod_claim()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "only root can mount volumes");
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        await agent.Host.WhenRegistered;
        AddVolume(agent.Api);
        agent.Api.Patch(VolumeKey, RuntimeNode.Parse("spec: {accessModes: [ReadWriteOncePod]}"));
        AddPod(agent.Api, "first", "exec sleep 1000");
        await agent.UntilAsync("first", "Running");
        AddPod(agent.Api, "second", "true");
        await UntilEventAsync(agent.Api, "FailedMount", "is ReadWriteOncePod, and pod first uses it");
        agent.Api.DeletePod("first", 1);
        await agent.UntilAsync("second", "Succeeded");
    }

    private static void AddVolume(TestApi api)
    {
        api.Create(PersistentVolume.Resource, RuntimeNode.Parse($$"""
            metadata: {name: pvc-1, finalizers: [{{PersistentVolume.DirectoryFinalizer}}]}
            spec:
              accessModes: [ReadWriteOnce]
              capacity: {storage: 1Gi}
              claimRef: {namespace: default, name: data}
              csi: {driver: {{StorageClass.Local}}, volumeHandle: pvc-1, volumeAttributes: {node: n1} }
            """));
        var claim = api.Create(PersistentVolumeClaim.Resource, RuntimeNode.Parse("""
            metadata: {name: data, namespace: default}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeName: pvc-1}
            """));
        api.Patch(claim.Key, RuntimeNode.Parse("status: {phase: Bound}"), "status");
    }

    private static void AddPod(TestApi api, string name, string script, string restartPolicy = "Never")
    {
        var parts = RuntimeNode.Parse("""
            mounts: [{name: data, mountPath: /tmp/data}]
            volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
            """);
        api.AddPod(name, Sh(script, restartPolicy, main => main["volumeMounts"] = parts["mounts"]!.DeepClone(),
            spec => spec["volumes"] = parts["volumes"]!.DeepClone()), ownerKind: "StatefulSet");
    }

    private static Task UntilRecordedAsync(TestApi api) => UntilAsync(
        () => api.Find<PersistentVolume>(null, "pvc-1")!.Status.Reason == PersistentVolume.DirectoryCreated, api.Dump);

    private static Task UntilEventAsync(TestApi api, string reason, string text) =>
        UntilAsync(() => api.All<Event>().Any(one => one.Reason == reason && one.Message!.Contains(text)), api.Dump);
}
