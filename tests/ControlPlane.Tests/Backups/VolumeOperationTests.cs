using System.IO.Pipelines;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Backups.Volumes;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.PersistentVolumes;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Backups;

public sealed class VolumeOperationTests : IDisposable
{
    private const string Own = "0000000000000001", Ancestor = "0000000000000002", Sibling = "0000000000000003";
    private const string PodSpec = """
        {"nodeName": "a", "containers": [{"name": "c", "image": "i",
          "env": [{"name": "CONTROLPLANE_BACKUP_HOOK", "value": "sync"}],
          "volumeMounts": [{"name": "d", "mountPath": "/d"}]}],
         "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}},
          {"name": "w", "persistentVolumeClaim": {"claimName": "wal"}}]}
        """;

    private readonly Scratch _scratch = new();
    private readonly TestApi _api = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private Namespace Team => _api.Find<Namespace>(null, "ns")!;

    public void Dispose() => _scratch.Dispose();

    // A letter is the claim's UID, and a digit the time. "!" marks a VolumeBackup whose file is gone, and "?"
    // an incomplete backup. "^" is of the cluster that this one was restored from, "~" of another copy, "-" of 0.3.
    [Theory]
    [InlineData(2, "a1 a2 a3", "a2 a3")]
    [InlineData(1, "a1 a2 b3", "a2 b3")]
    [InlineData(2, "a1 a2 b3 b4 c5 c6 c7", "a2 b4 c6 c7")]
    [InlineData(1, "a9 a1", "a1")]
    [InlineData(2, "a1! a2 a3! a4", "a2 a3! a4")]
    [InlineData(1, "a1- a2^ a3~ a4 a5", "a1 a2 a3 a5")]
    [InlineData(2, "a1 a2 a3? a4? a5?", "a2 a4? a5?")]
    [InlineData(1, "a1 a2? a3? b4", "a1 a3? b4")]
    [InlineData(1, "a1 a2? a3", "a3")]
    public async Task Retention_spares_other_owners_and_the_last_and_last_complete_backup_of_each_claim(
        int count, string before, string after)
    {
        var (stored, files) = await StoreBackupsAsync(count, before);
        Assert.Null(await stored.PruneAsync(_api, Team, files[before.Split()[^1][..2]]));
        Assert.Equal(after, string.Join(' ', _api.All<VolumeBackup>().Select(backup => backup.Metadata.Name
            + (File.Exists(_scratch[backup.Status.File!]) ? "" : "!")
            + (File.Exists(_scratch[$"{backup.Status.File}.incomplete"]) ? "?" : ""))));
        var expectedCount = after.Split().Length - after.Count('!') + after.Count('?');
        Assert.Equal(expectedCount, Directory.GetFiles(_scratch[stored.Prefix]).Length);
    }

    [Theory]
    [InlineData("shop.redis-8", new[] { 48, 72, 96, 98, 99, 100 })]
    [InlineData("shop.volume-data", new[] { 98, 99, 100 })]
    public async Task A_count_keeps_that_many_days_of_the_hourly_backups_of_Redis(string claim, int[] keptHours)
    {
        var settings = new VolumeBackupSettings(new BackupLocation(_scratch.DirectoryPath), [], new Retention(3));
        var stored = new ClaimBackups(settings, new(Own, []), ClaimBackups.PrefixOf(Team, claim), Stop);
        var files = Enumerable.Range(0, 101).Select(hour => stored.FileOf(DateTimeOffset.UnixEpoch.AddHours(hour), "a"))
            .ToList();
        Directory.CreateDirectory(_scratch[stored.Prefix]);
        foreach (var file in files) File.WriteAllText(_scratch[file], "");

        Assert.Null(await stored.PruneAsync(_api, Team, files[^1]));

        Assert.Equal(keptHours.Select(hour => files[hour]), files.Where(file => File.Exists(_scratch[file])));
    }

    [Fact]
    public async Task A_restore_names_the_newer_file_that_a_restored_cluster_has_forgotten()
    {
        var (stored, files) = await StoreBackupsAsync(7, "a1! a2^ a3^ a4~");
        Assert.Null(await stored.CheckAsync(_api, Team, files["a2"]));
        _api.Delete(new(VolumeBackup.Resource, "ns", "a3"));
        Assert.EndsWith($"--file {files["a3"]}", await stored.CheckAsync(_api, Team, files["a2"]));
        await FailsAsync(stored.CheckAsync(_api, Team, files["a1"]), $"--file {files["a3"]}");
    }

    [Fact]
    public async Task The_latest_backup_is_an_inherited_one_and_a_newer_one_of_another_owner_is_named()
    {
        var (stored, files) = await StoreBackupsAsync(7, "a1~ a2 a3^ a4~");
        var (file, warning) = await stored.LatestAsync();
        Assert.Equal(files["a3"], file);
        Assert.EndsWith($"--file {files["a4"]}", warning);
        File.Delete(_scratch[files["a4"]]);
        Assert.Equal((files["a3"], null), await stored.LatestAsync());
    }

    [Fact]
    public async Task A_restore_of_an_incomplete_backup_names_the_last_complete_one()
    {
        var (stored, files) = await StoreBackupsAsync(7, "a1 a2 a3? a4?");
        Assert.Null(await stored.WarningIfIncompleteAsync(files["a1"]));
        Assert.EndsWith(files["a2"], await stored.WarningIfIncompleteAsync(files["a4"]));
    }

    [Fact]
    public async Task A_backup_is_copied_once_and_prunes_only_after_its_status_is_stored()
    {
        var item = Backup("b");
        var time = new FakeTimeProvider();
        var steps = new List<string>();
        var first = new VolumeOperation(item, _api, time, Stop) { OnRejected = _ => steps.Add("rejected") };
        var running = first.RunAsync(CopyAsync, _ => throw new InvalidOperationException("the leader crashes"));
        await AdvanceUntilAsync(() => _api.AttemptedWrites.Count > 5);
        Assert.False(running.IsCompleted);
        _api.Reject = (_, _) => null;
        await AdvanceUntilAsync(() => running.IsCompleted);
        await Assert.ThrowsAsync<InvalidOperationException>(() => running);
        Assert.Equal("Succeeded", _api.Find<VolumeBackup>("ns", "b")!.Status.Phase);

        await new VolumeOperation(item, _api, time, Stop).RunAsync(CopyAsync, Task.FromResult<string?>);
        Assert.Equal(["copied", "rejected"], steps);
        Assert.True(_api.Find<VolumeBackup>("ns", "b")!.Status
            is { Phase: "Succeeded", Message: "incomplete: a; also, f", TotalBytes: 9, CompletionTime: not null });

        Task<JsonObject> CopyAsync()
        {
            steps.Add("copied");
            first.Progress = new(8, 9);
            _api.Reject = (_, _) => ApiErrors.BadRequest("denied");
            return Task.FromResult(new JsonObject { ["file"] = "f", ["message"] = "incomplete: a" });
        }

        async Task AdvanceUntilAsync(Func<bool> holds) => Assert.True(await Poll.UntilAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(2));
            return Task.FromResult(holds());
        }, TimeSpan.FromMilliseconds(1), TimeSpan.FromSeconds(30), TimeProvider.System, Stop));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_fails_if_a_pod_starts_without_its_hook(bool isGoneAgain)
    {
        Create(Pod.Resource, "early", PodSpec);
        var hooks = new BackupHooks(NewOperation(), "data");
        await hooks.RunAsync((_, _, _) => Task.CompletedTask);
        await hooks.GuardAsync(() => Task.FromResult(Create(Pod.Resource, "reader", PodSpec.Replace("HOOK", "X"))));
        await FailsAsync(hooks.GuardAsync(() =>
        {
            var late = Create(Pod.Resource, "late", PodSpec);
            if (isGoneAgain) _api.Delete(late.Key, new(GracePeriodSeconds: 0));
            return Task.CompletedTask;
        }), "pod late started during the backup");
    }

    // Pod "other" runs on node b, with 1 of its 2 CPUs and port 80.
    [Theory]
    [InlineData(1, "nodeSelector: {host: c}", "", "selector")]
    [InlineData(1, "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
        + "[{labelSelector: {}, topologyKey: host}]}}", "", "anti-affinity")]
    [InlineData(1, "topologySpreadConstraints: [{maxSkew: 1, topologyKey: host, whenUnsatisfiable: DoNotSchedule, "
        + "labelSelector: {matchLabels: {app: db}}}]", "", "spread")]
    [InlineData(1, "", "ports: [{containerPort: 80, hostPort: 80}]", "free ports")]
    [InlineData(1, "", "resources: {requests: {cpu: '2'}}", "db-0: Insufficient cpu")]
    [InlineData(2, "", "resources: {requests: {cpu: '1'}}", "db-1: Insufficient cpu")]
    [InlineData(1, "priorityClassName: high", "resources: {requests: {cpu: '2'}}", null)]
    public async Task A_copy_goes_only_where_the_scheduler_admits_its_pods(
        int count, string ofPod, string ofContainer, string? obstacle)
    {
        foreach (var name in "abc") CreateNode($"{name}");
        _api.Create(PriorityClass.Resource,
            Yaml("{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 5}"));
        CreateNode("tainted", """{"taints": [{"key": "gpu", "effect": "NoSchedule"}]}""");
        CreatePod("other", "nodeName: b",
            "resources: {requests: {cpu: '1'}}, ports: [{containerPort: 80, hostPort: 80}]");
        const string Mounted = "nodeName: a, volumes: [{name: d, persistentVolumeClaim: {claimName: data}}]";
        for (var i = 0; i < count; i++) CreatePod($"db-{i}", $"{Mounted}, {ofPod}", ofContainer);

        var placement = new CopyPlacement(NewOperation(), "data");
        Assert.Equal("c", (await placement.ChooseAsync(null, excluded: "a")).Metadata.Name);
        Assert.Equal("a", (await placement.ChooseAsync("a", preferred: "a")).Metadata.Name);
        await FailsAsync(placement.ChooseAsync("tainted"), "could not follow it: on tainted, pod db-0");
        var move = placement.ChooseAsync("b", excluded: "a");
        if (obstacle is null) Assert.Equal("b", (await move).Metadata.Name);
        else await FailsAsync(move, obstacle);

        // The pods are not ready, so a restore does not need the capacity.
        var restore = placement.ChooseAsync("b");
        if (ofContainer.Contains("cpu")) Assert.Equal("b", (await restore).Metadata.Name);
        else await FailsAsync(restore, obstacle!);

        void CreatePod(string name, string spec, string container) => _api.Create(Pod.Resource, Yaml($$"""
            apiVersion: v1
            kind: Pod
            metadata: {name: {{name}}, labels: {app: db} }
            spec: {containers: [{name: c, image: i, {{container}} }], {{spec}} }
            """));
    }

    [Fact]
    public async Task A_restore_skips_nodes_without_room_unless_one_is_named()
    {
        foreach (var name in "abc") CreateNode($"{name}");
        var freeBytes = new Dictionary<string, long?> { ["a"] = 1 << 20, ["b"] = 2 << 20, ["c"] = 9 << 20 };
        var placement = new CopyPlacement(NewOperation(), "data")
        {
            SizeBytes = 5 << 20,
            ReadFreeBytes = node => Task.FromResult(freeBytes[node]),
        };

        Assert.Equal("c", (await placement.ChooseAsync(null, preferred: "a")).Metadata.Name);
        Assert.Equal("a", (await placement.ChooseAsync("a")).Metadata.Name);
        await FailsAsync(placement.ChooseAsync(null, excluded: "c"), "free disk space, or name a node");
        freeBytes["b"] = null;
        Assert.Equal("b", (await placement.ChooseAsync(null, excluded: "c")).Metadata.Name);
    }

    [Fact]
    public async Task A_copy_goes_where_the_pod_can_follow()
    {
        foreach (var name in "abc") CreateNode($"{name}");
        var wal = Create(PersistentVolumeClaim.Resource, "wal",
            """{"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}""");
        var volume = _api.Create(PersistentVolume.Resource,
            VolumeDocument.OfDirectory(wal.As<PersistentVolumeClaim>(), new(), "c"));
        _api.Patch(wal.Key, Parse($$"""{"spec": {"volumeName": "{{volume.Name}}"} }"""));
        var pod = Create(Pod.Resource, "db-0", PodSpec);
        var placement = new CopyPlacement(NewOperation(), "data");
        Assert.Equal("c", (await placement.ChooseAsync(null, excluded: "a")).Metadata.Name);
        Assert.Equal("a", (await placement.ChooseAsync(null, excluded: "c")).Metadata.Name);
        Assert.Null(await placement.CheckAsync("c"));
        Assert.EndsWith("move or restore: wal", await placement.CheckAsync("b"));

        var owner = Create(StatefulSet.Resource, "db", $$"""
            {"selector": {"matchLabels": {"a": "b"} },
             "template": {"metadata": {"labels": {"a": "b"} }, "spec": {{PodSpec}} } }
            """);
        _api.Patch(pod.Key, Parse($$"""
            {"metadata": {"ownerReferences": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db",
              "uid": "{{owner.Uid}}", "controller": true}]} }
            """));
        await FailsAsync(placement.ChooseAsync(null, excluded: "a"), "has nodeName: a");
        await FailsAsync(placement.ChooseAsync("b"), "has nodeName: a");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_error_of_the_storage_goes_to_the_log_and_not_to_the_team(bool isStored)
    {
        var denial = new IOException("s3://vault: denied for the account 1234");
        Exception? logged = null;
        var backup = Create(VolumeBackup.Resource, "b", """{"claim": "data"}""");
        var operation = new VolumeOperation(backup, _api, TimeProvider.System, Stop)
        {
            OnStorageError = failure => logged = failure,
        };
        var copy = isStored
            ? Task.FromResult(new JsonObject { ["file"] = "f" }) : Task.FromException<JsonObject>(denial);
        Assert.Contains("an administrator", await operation.RunAsync(() => copy, _ => throw denial));
        Assert.DoesNotContain("vault", _api.Dump());
        Assert.Same(denial, logged);
    }

    [Fact]
    public void An_incomplete_backup_is_uploaded_again_unless_it_has_missed_its_pause()
    {
        Assert.True(VolumeBackupWriter.MayRetry(new(0, 0), 1, TimeSpan.Zero));
        Assert.False(VolumeBackupWriter.MayRetry(new(0, 0, HasMissedPause: true), 1, TimeSpan.Zero));
    }

    [Fact]
    public Task A_download_that_goes_silent_times_out() => Assert.ThrowsAsync<TimeoutException>(
        () => StreamPipe.CountAsync(new Pipe().Reader.AsStream(), _ => { },
            input => input.CopyToAsync(Stream.Null, Stop), Stop, TimeSpan.FromMilliseconds(1)));

    private async Task<(ClaimBackups Stored, Dictionary<string, string> Files)> StoreBackupsAsync(
        int retained, string names)
    {
        var location = new BackupLocation(_scratch.DirectoryPath);
        var settings = new VolumeBackupSettings(location, [], new Retention(retained));
        var stored = new ClaimBackups(settings, new(Own, [Ancestor]), ClaimBackups.PrefixOf(Team, "data"), Stop);
        var files = new Dictionary<string, string>();
        Directory.CreateDirectory(_scratch[stored.Prefix]);
        foreach (var name in names.Split())
        {
            var own = stored.FileOf(DateTimeOffset.UnixEpoch.AddDays(name[1]), name[..1]);
            var file = files[name[..2]] = name[^1] switch
            {
                '^' => own.Replace($"Z-{Own}", $"Z-{Ancestor}"),
                '~' => own.Replace($"Z-{Own}", $"Z-{Sibling}"),
                '-' => own.Replace($"Z-{Own}", "Z"),
                _ => own,
            };
            if (name[^1] != '!') File.WriteAllText(_scratch[file], "");
            if (name[^1] == '?') await stored.MarkIncompleteAsync(file);
            Backup(name[..2], $$"""{"phase": "Succeeded", "file": "{{file}}"}""");
        }

        return (stored, files);
    }

    private void CreateNode(string name, string spec = "{}")
    {
        var node = Create(Node.Resource, name, spec,
            """{"allocatable": {"cpu": "2", "pods": "9"}, "conditions": [{"type": "Ready", "status": "True"}]}""");
        _api.Patch(node.Key, Parse($$"""{"metadata": {"labels": {"host": "{{name}}"} } }"""));
    }

    private VolumeOperation NewOperation() => new(Backup("b"), _api, TimeProvider.System, Stop);

    private ResourceObject Backup(string name, string status = "null") =>
        Create(VolumeBackup.Resource, name, """{"claim": "data"}""", status);

    private ResourceObject Create(ResourceDescriptor resource, string name, string spec, string status = "null") =>
        _api.Create(resource, Parse($$"""
            {"apiVersion": "{{resource.Kind.ApiVersion}}", "kind": "{{resource.Kind.Kind}}",
             "metadata": {"name": "{{name}}"}, "spec": {{spec}}, "status": {{status}} }
            """));

    private static async Task FailsAsync(Task task, string cause) =>
        Assert.Contains(cause, (await Assert.ThrowsAsync<VolumeCopyException>(() => task)).Message);

    private static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();

    private static JsonObject Yaml(string text) => YamlDocuments.Read(text, "test")[0].Root.DeepClone().AsObject();
}
