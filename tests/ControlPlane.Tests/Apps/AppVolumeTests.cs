using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Apps;

/// <summary>No pod runs here, and the test plays the leader that ends a backup.</summary>
public sealed class AppVolumeTests
{
    private const string Stored = "{phase: Succeeded, conditions: [{type: Complete, status: 'True', reason: Stored}]}";

    private const string Data = "volumes: {data: {path: /data}}";

    private static readonly ResourceKey Claim = new(PersistentVolumeClaim.Resource, "ns", "shop.volume-data");

    private readonly AppRig _app = new();
    private string _backupStatus = Stored;

    public AppVolumeTests()
    {
        _app.AfterUserWrite = _ => EndBackups();
        if (Api.Find<StorageClass>(null, "local") is not null) return;
        Api.Create(StorageClass.Resource, Yaml($$"""
            metadata: {name: local, annotations: {{{StorageClass.DefaultAnnotation}}: "true"} }
            provisioner: {{StorageClass.Local}}
            allowVolumeExpansion: true
            volumeBindingMode: WaitForFirstConsumer
            """));
    }

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private TestApi Api => _app.Api;

    private string? Schedule =>
        Api.Find(Claim)!.ToDocument().TextOrNull("metadata", "annotations", LocalVolumeAnnotations.BackupSchedule);

    [Fact]
    public async Task A_volume_is_backed_up_by_default_and_follows_its_setting()
    {
        await ReleaseAsync("");
        Assert.Equal("0 3 * * *", Schedule);
        await ReleaseAsync(", backup: '@hourly'");
        Assert.Equal("@hourly", Schedule);
        await ReleaseAsync("");
        Assert.Equal("0 3 * * *", Schedule);
        await ReleaseAsync(", backup: false");
        Assert.Null(Schedule);
        Assert.DoesNotContain("warning", $"{_app.Output}");
    }

    [Fact]
    public async Task A_claim_keeps_a_users_schedule()
    {
        await ReleaseAsync("");
        Api.Patch(Claim, Yaml($"metadata: {{annotations: {{{LocalVolumeAnnotations.BackupSchedule}: '@weekly'}}}}"));
        await ReleaseAsync("");
        Assert.Equal("@weekly", Schedule);
    }

    [Theory]
    [InlineData(true, "volume backups are off")]
    [InlineData(false, "forbidden")]
    public async Task A_release_and_a_destroy_go_on_without_storage_or_rights(bool isAllowed, string reason)
    {
        _backupStatus = "{phase: Failed, message: volume backups are off, "
            + "conditions: [{type: Complete, status: 'False', reason: NoStorage}]}";
        await ReleaseAsync("");
        Bind();
        _app.User.Reject = (_, key) => isAllowed || key.Resource != VolumeBackup.Resource ? null
            : ApiErrors.Forbidden(key.Resource, key.Name, "no role");

        await ReleaseAsync("");
        Assert.Matches($"Released v2\nwarning: the volume data is not backed up: .*{reason}", $"{_app.Output}");
        Assert.True(await IsDestroyedAsync());
        Assert.Equal(!isAllowed, $"{_app.Output}".Contains("deleted without a last backup"));
    }

    [Theory]
    [InlineData("{phase: Succeeded}", false, "stays, because")]
    [InlineData(Stored, true, "volume restore -n ns shop.volume-data --replace --backup shop.volume-")]
    [InlineData("{phase: Failed, message: no space}", false, "stays, because its last backup did not work (no space)")]
    [InlineData("{phase: Succeeded, conditions: [{type: Complete, status: 'False', reason: FilesChanged}]}",
        false, "stays, because")]
    public async Task Where_backups_work_a_claim_is_destroyed_only_after_one(string status, bool isGone, string line)
    {
        await ReleaseAsync("");
        Bind();
        await ReleaseAsync("");
        Assert.Contains("volume data: backed up", $"{_app.Output}");

        _backupStatus = status;
        Assert.Equal(isGone, await IsDestroyedAsync());
        Assert.Contains(line, $"{_app.Output}");
    }

    [Fact]
    public async Task A_claim_stays_if_its_first_backup_fails_although_there_is_storage()
    {
        _backupStatus = "{phase: Failed, message: no space}";
        await ReleaseAsync("");
        Bind();

        Assert.False(await IsDestroyedAsync());
        Assert.Contains("stays, because its last backup did not work (no space)", $"{_app.Output}");
    }

    [Fact]
    public async Task A_volume_grows_and_never_shrinks()
    {
        await ReleaseAsync("");
        Bind();
        await ReleaseAsync(", size: 5Gi");
        await ReleaseAsync("");
        await ReleaseAsync(", size: 2Gi");
        Assert.Equal("5Gi", Api.Find(Claim)!.ToDocument().Text("spec", "resources", "requests", "storage"));
        Assert.Contains("does not get 2Gi: it has 5Gi, and a claim cannot shrink", $"{_app.Output}");
    }

    [Fact]
    public async Task A_claim_that_a_restore_has_created_becomes_the_apps()
    {
        CreateClaim(Claim.Name, "ReadWriteOnce", "local");
        await ReleaseAsync("");
        Assert.Equal(Claim, Assert.Single(await _app.Store.ListAsync(Claim.Resource, Stop)).Key);
    }

    [Fact]
    public async Task An_existing_claim_is_required_mounted_and_spared()
    {
        var missing = await Assert.ThrowsAsync<UserException>(() => ReleaseAsync(", claim: nfs"));
        Assert.Contains("volumes.data.claim is \"nfs\", which the namespace ns does not have", missing.Message);

        await ReleaseAsync("");
        Assert.Equal("Survives a host: no, because the volume data is on one node", await SurvivalAsync());
        CreateClaim("nfs", "ReadWriteMany", "");
        await ReleaseAsync(", claim: nfs");
        var pod = Api.All<Deployment>("ns").Single().Spec.Template.Spec;
        Assert.Equal("nfs", pod.Volumes.Single().PersistentVolumeClaim!.ClaimName);
        Assert.Equal("Survives a host: yes", await SurvivalAsync());

        await ReleaseAsync($", claim: {Claim.Name}");
        Assert.False(await IsDestroyedAsync());
    }

    [Fact]
    public async Task Each_single_database_is_named()
    {
        var app = App("databases: {postgres: {version: 17, replicas: 3}, redis: {version: 8}}");
        await AppRig.RecordAsync(Api, new(1, app, "", ""));
        Assert.Equal("Survives a host: no, because redis is a single instance", await SurvivalAsync());
    }

    [Fact]
    public async Task A_worker_on_one_node_is_named()
    {
        var app = App("{}") with { Processes = new Dictionary<string, string> { ["worker"] = "work" } };
        await AppRig.RecordAsync(Api, new(1, app, "", ""));
        Api.Create(Pod.Resource, Yaml("""
            metadata: {name: w, namespace: ns, labels: {controlplane.dev/app: shop, controlplane.dev/process: worker}}
            spec: {nodeName: n1, containers: [{name: worker, image: i}]}
            """));
        Assert.StartsWith("Survives a host: after a pause, because worker runs on one node", await SurvivalAsync());
    }

    [Theory]
    [InlineData($"replicas: 3, {Data}", $"replicas: 3, {Data}", false)]
    [InlineData(Data, $"replicas: 3, {Data}", true)]
    [InlineData($"replicas: 3, {Data}", $"replicas: 1, {Data}", true)]
    [InlineData("replicas: 3", $"replicas: 3, {Data}", true)]
    public void Pods_overlap_only_on_a_volume_that_they_already_share(string old, string next, bool stops)
    {
        var running = App($"processes: {{web: {{{old}}}}}").DeploymentOf("web", null);
        var wanted = App($"processes: {{web: {{{next}}}}}").DeploymentOf("web", running);
        Assert.Equal(stops, wanted.Text("spec", "strategy", "type") == "Recreate");
        var filled = wanted.TextOrNull("spec", "template", "metadata", "annotations", AgentAnnotations.FillVolumes);
        Assert.Equal("data", filled);
    }

    [Theory]
    [InlineData("{path: /d, backup: true}", "data.backup is true; it must be a cron expression")]
    [InlineData("{path: /d, claim: A b}", "data.claim is \"A b\"; it must be the name of a claim")]
    [InlineData("{path: /d, claim: nfs, size: 1Gi}", "data.size excludes claim")]
    [InlineData("{path: /d, claim: nfs}", "volumes.data.claim differs between the processes")]
    [InlineData("{path: /d, backup: '@daily'}", "volumes.data.backup differs between the processes")]
    public void An_invalid_volume_is_named(string entry, string message)
    {
        const string Run = "run: {volumes: {data: {path: /d, backup: false}}}";
        var error = Assert.Throws<UserException>(
            () => App($"processes: {{web: {{volumes: {{data: {entry}}}}}, {Run}}}"));
        Assert.Contains(message, error.Message);
    }

    [Fact]
    public void A_promotion_keeps_the_targets_claim_in_every_process()
    {
        var source = App($"processes: {{web: {{{Data}}}, run: {{{Data}}}}}");
        var target = App("processes: {web: {volumes: {data: {path: /data, claim: nfs}}}}");
        Assert.Equal(["nfs"], (target with { Settings = Promotion.Merge(source, target) }).Claims);
    }

    [Fact]
    public async Task Destroy_spares_a_claim_that_another_app_mounts_without_a_deployment()
    {
        var other = _app.Store with { Name = "blog" };
        var app = App("processes: {run: {volumes: {data: {path: /d, claim: shop.volume-data}}}}");
        var release = new AppRelease(1, app with { Name = "blog" }, "", "dana");
        await other.CreateAsync(ConfigMap.Resource, release.ToConfigMap(), Stop);
        Assert.False(await IsDestroyedAsync());
    }

    private static JsonObject Yaml(string text) => YamlDocuments.Read(text, "test")[0].Root.DeepClone().AsObject();

    private static AppVersion App(string appfile) =>
        new("shop", "ns", "image", new Dictionary<string, string> { ["web"] = "serve" }, 8080)
        {
            Settings = AppSettings.Validate(Yaml(appfile), ["web"]),
            IsHeadless = true,
        };

    private async Task ReleaseAsync(string fields)
    {
        var app = App($"processes: {{web: {{replicas: 0, volumes: {{data: {{path: /data{fields}}}}}}}}}");
        await _app.DeployAsync(app);
        await BackupRequests.CheckAllAsync(_app.Store, app, new(_app.Output), new(_app.Output), Stop);
    }

    private async Task<bool> IsDestroyedAsync()
    {
        var terminal = new Terminal(_app.Output, _app.Output, TextReader.Null);
        var destruction = new VolumeDestruction(new(null!, _app.Store, terminal, TimeSpan.FromSeconds(20)));
        List<ResourceKey> doomed = [Claim];
        await destruction.SelectAsync(doomed, Stop);
        return doomed.Count > 0 && await destruction.TryBackUpAsync(Claim, Stop);
    }

    private async Task<string> SurvivalAsync() => (await HostSurvival.ReadAsync(_app.Store, Stop))!.Line;

    private void CreateClaim(string name, string mode, string className) => Api.Create(Claim.Resource, Yaml($$"""
        metadata: {name: {{name}}, namespace: ns}
        spec: {accessModes: [{{mode}}], storageClassName: "{{className}}", resources: {requests: {storage: 1Gi} } }
        """));

    private void Bind()
    {
        _app.AfterUserWrite = _ =>
        {
            EndBackups();
            Api.Patch(Claim, Yaml("status: {phase: Bound}"), "status");
        };
        _app.AfterUserWrite(Claim);
        _app.AfterStep = () =>
        {
            _app.AfterUserWrite(Claim);
            return true;
        };
    }

    private void EndBackups()
    {
        foreach (var backup in Api.All(VolumeBackup.Resource).Where(one => one.As<VolumeBackup>().Status.Phase is null))
        {
            var status = Yaml(_backupStatus);
            status["completionTime"] = Timestamps.Format(TimeProvider.System.GetUtcNow());
            Api.Patch(backup.Key, new JsonObject { ["status"] = status }, "status");
        }
    }
}
