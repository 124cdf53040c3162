using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Databases.Objects;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Databases;

public sealed class DatabaseServerTests
{
    private const string Name = SimulatedPostgres.Name;

    [Theory]
    [InlineData("engine: redis", "such as orders-redis")]
    [InlineData("version: 9", "spec.version")]
    [InlineData("replicas: 2", "must be 1 or 3")]
    [InlineData("memory: 512m", "at least 1M")]
    [InlineData("backup: daily", "or never")]
    [InlineData("extensions: ['a;b']", "spec.extensions[0]")]
    [InlineData("parameters: {archive_mode: x}", "is reserved")]
    [InlineData("parameters: {work_mem: \"1\\nfsync=off\"}", "one line")]
    [InlineData("clients: [{}]", "either app or podSelector")]
    [InlineData("clients: [{podSelector: {matchExpressions: [{key: a, operator: In}]}}]", "values")]
    [InlineData("request: {token: a, action: Restore}", "spec.request.backup")]
    [InlineData("source: {}", "spec.source.backup")]
    [InlineData("source: {backup: shop.postgres-16.at-latest}", "not a backup of a postgres-17 database")]
    [InlineData("source: {backup: shop.postgres-17.at-latest, backupNamespace: gone}", "does not exist")]
    [InlineData("request: {token: a, action: Rotate, version: 18}", "spec.request.version")]
    [InlineData("request: {token: a, action: Upgrade, image: b}", "spec.request.image")]
    [InlineData("request: {token: a, action: Repair}", "spec.request.action")]
    public void An_invalid_field_is_named(string fields, string message) =>
        Assert.Contains(message, Assert.Throws<ApiException>(() => new DatabaseRig().Apply(fields)).Message);

    [Fact]
    public void A_cluster_without_root_rejects_a_database()
    {
        var rig = new DatabaseRig();
        var labels = $"{RuntimeLabels.Runtime}: images, {RuntimeLabels.Rootless}: 'true'";
        rig.Api.Create(Node.Resource, TestPipeline.Parse($"metadata: {{name: laptop, labels: {{{labels}}}}}"));
        Assert.Contains("sudo controlplane dev", Assert.Throws<ApiException>(() => rig.Apply("")).Message);
    }

    [Fact]
    public async Task A_database_at_rest_has_its_URL_and_policy_and_gets_no_writes()
    {
        var rig = await DatabaseRig.StartAsync("cpu: 1, clients: [{app: blog}, {podSelector: {}}]");
        var url = rig.Postgres.Find(Secret.Resource, $"{Name}-url").Text("data", "url");
        Assert.Matches("^postgresql://app:[0-9a-f]{40}@shop-postgres.ns.svc:5432/app", DatabaseCredentials.Decode(url));
        Assert.Contains("blog", $"{rig.Postgres.Find(NetworkPolicyView.Resource, $"{Name}-clients")}");
        var writes = rig.Api.AttemptedWrites.Count;
        await rig.SettleAsync();
        Assert.Empty(rig.Api.AttemptedWrites.Skip(writes));
        await rig.ChangeAsync("cpu: 1, version: 18");
        Assert.Null(rig.Postgres.Find(NetworkPolicyView.Resource, $"{Name}-clients"));
        Assert.Contains("the data is of version 17", rig.Status.Message);
        Assert.Equal(1, rig.Postgres.StartCount);
    }

    [Theory]
    [InlineData("", "image: broken")]
    [InlineData("", "image: broken, replicas: 3")]
    [InlineData("replicas: 3", "image: broken, replicas: 3")]
    public async Task A_change_that_does_not_start_is_reverted_once(string before, string after)
    {
        var rig = await DatabaseRig.StartAsync(before);
        var claims = rig.Claims;
        await rig.ChangeAsync(after);
        Assert.Contains("no postgres", rig.Status.Message);
        Assert.Null(rig.Status.RetryTime);
        Assert.Equal(claims, rig.Claims);
        rig.AssertWritable();
        await rig.ChangeAsync(before);
        Assert.Equal(DatabasePhase.Ready, rig.Status.Phase);
    }

    [Fact]
    public async Task Standbys_without_nodes_leave_a_single_instance()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Postgres.Unschedulable.UnionWith([$"{Name}-b-0", $"{Name}-c-0"]);
        await rig.ChangeAsync("replicas: 3");
        Assert.Contains("is not scheduled", rig.Status.Message);
        Assert.Equal("17", rig.Claims);
        rig.AssertWritable();
    }

    [Fact]
    public async Task A_rejected_write_is_reported_and_tried_again()
    {
        var rig = new DatabaseRig { RejectedName = "shop.postgres-17" };
        await rig.ChangeAsync("");
        Assert.Contains("exceeded quota", rig.Status.Message);
        rig.RejectedName = null;
        rig.Time.Advance(TimeSpan.FromMinutes(1));
        await rig.SettleAsync();
        Assert.Equal(DatabasePhase.Ready, rig.Status.Phase);
    }

    [Fact]
    public async Task An_object_that_only_shares_the_name_is_not_used()
    {
        var rig = new DatabaseRig();
        rig.Api.Create(Secret.Resource, TestPipeline.Parse($"metadata: {{name: {Name}}}"));
        await rig.ChangeAsync("");
        Assert.Contains("does not belong to this database", rig.Status.Message);
        Assert.Empty(rig.Api.All(StatefulSet.Resource));
    }

    [Fact]
    public async Task A_missing_claim_never_yields_an_empty_database()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Delete();
        rig.Postgres.ForgetRows();
        rig.Api.Delete(rig.Api.All(PersistentVolumeClaim.Resource).Single().Key);
        await rig.SettleAsync();
        await rig.ChangeAsync("");
        Assert.Contains("claim shop.postgres-17 is missing", rig.Status.Message);
        Assert.Equal("", rig.Claims);
    }

    [Theory]
    [InlineData("Retain", "first", false, "17")]
    [InlineData("Delete", "first", false, "")]
    [InlineData("Delete", "first", true, "17")]
    [InlineData("Delete", "restored", false, "17")]
    public async Task Claims_are_deleted_only_by_policy_after_three_days_without_use(
        string policy, string cluster, bool isReused, string left)
    {
        var rig = await DatabaseRig.StartAsync($"deletionPolicy: {policy}");
        rig.Delete();
        await rig.SettleAsync();
        Assert.Empty(rig.Api.All(Pod.Resource));
        if (isReused) await rig.RunClientAsync("");
        rig.Postgres.ForgetRows();
        rig.ClusterId = cluster;
        rig.Time.Advance(TimeSpan.FromDays(4));
        await rig.SettleAsync();
        Assert.Equal(left, rig.Claims);
        Assert.Equal(left != "", rig.Postgres.Find(Secret.Resource, Name) is not null);
    }

    [Fact]
    public async Task A_restored_cluster_ignores_a_request_and_a_failed_restore_resumes_failovers()
    {
        var rig = await DatabaseRig.StartAsync("replicas: 3");
        rig.ClusterId = "restored";
        await rig.RequestAsync("replicas: 3", "Restore, backup: shop.postgres-17.at-latest");
        Assert.Empty(rig.Api.All(VolumeRestore.Resource));
        rig.Postgres.FailsRestores = true;
        await rig.RequestAsync("replicas: 3", "Restore, backup: shop.postgres-17.at-latest");
        Assert.Equal("as told", rig.Status.LastOperation?.Failure);
        rig.AssertWritable();

        var direct =
            TestPipeline.Parse("metadata: {name: a}, spec: {claim: shop.postgres-17, backup: b, replace: true}");
        var error = Assert.Throws<ApiException>(() => rig.Api.Create(VolumeRestore.Resource, direct));
        Assert.Contains("app db restore", error.Message);
    }

    [Theory]
    [InlineData("of-redis")]
    [InlineData("missing")]
    [InlineData("shop.postgres-16.at-latest")]
    [InlineData("shop.postgres-18.at-latest")]
    public async Task A_request_for_the_backup_of_another_engine_or_version_is_rejected(string backup)
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Api.Create(VolumeBackup.Resource,
            TestPipeline.Parse("metadata: {name: of-redis}, spec: {claim: shop.redis-7}"));
        var error = await Assert.ThrowsAsync<ApiException>(
            () => rig.RequestAsync("replicas: 1", $"Restore, backup: {backup}"));
        Assert.Contains("is not a backup of a postgres-17 database", error.Message);
    }

    [Fact]
    public async Task A_request_archives_the_last_commits_first_and_fails_if_the_result_does_not_open()
    {
        var rig = await DatabaseRig.StartAsync();
        await rig.RequestAsync("version: 18", "Upgrade");
        Assert.Equal(1, rig.Postgres.FlushCount);
        rig.Postgres.IsClosed = true;
        await rig.RequestAsync("version: 18", "Restore, backup: shop.postgres-18.at-latest");
        Assert.Equal(2, rig.Postgres.FlushCount);
        Assert.Contains("cannot be opened", rig.Status.LastOperation?.Failure);
    }

    [Fact]
    public async Task A_source_that_cannot_be_read_blocks_and_a_claim_that_is_lost_later_is_not_refilled()
    {
        const string Source = "source: {backup: shop.postgres-17.at-latest, backupNamespace: default}";
        var rig = new DatabaseRig();
        rig.Postgres.FailsRestores = true;
        await rig.ChangeAsync(Source);
        Assert.Contains("cannot restore spec.source: as told", rig.Status.Message);
        Assert.Equal("", rig.Claims);

        rig.Patch($"metadata: {{annotations: {{{RecoveryTarget.NamespaceUidAnnotation}: forged}}}}");
        rig.Postgres.FailsRestores = false;
        rig.Time.Advance(TimeSpan.FromMinutes(1));
        await rig.SettleAsync();
        rig.AssertWritable();
        var pinned = rig.Api.All<VolumeRestore>().Single().Metadata.Annotations![RecoveryTarget.NamespaceUidAnnotation];
        Assert.Equal(rig.Api.Find<Namespace>(null, "default")!.Metadata.Uid, pinned);
        var restore = new ResourceKey(VolumeRestore.Resource, "ns", rig.Api.All<VolumeRestore>()[0].Metadata.Name);
        var unpin = TestPipeline.Parse($"metadata: {{annotations: {{{RecoveryTarget.NamespaceUidAnnotation}: null}}}}");
        Assert.Contains("immutable", Assert.Throws<ApiException>(() => rig.Api.Patch(restore, unpin)).Message);

        rig.Delete();
        rig.Postgres.LoseClaims();
        await rig.SettleAsync();
        await rig.ChangeAsync(Source);
        Assert.Contains("claim shop.postgres-17 is missing", rig.Status.Message);
        Assert.Equal(1, rig.Postgres.RestoreCount);
        await rig.RequestAsync(Source, "Restore, backup: shop.postgres-17.at-latest");
        rig.AssertWritable();
    }

    [Fact]
    public async Task A_restore_that_creates_the_claim_schedules_its_backups()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Postgres.LoseClaims();
        await rig.SettleAsync();
        await rig.RequestAsync("version: 17", "Restore, backup: shop.postgres-17.at-latest");
        var claim = rig.Postgres.Find(PersistentVolumeClaim.Resource, "shop.postgres-17");
        Assert.Contains("backup-schedule", $"{claim.At("metadata", "annotations")}");
    }

    [Fact]
    public async Task An_upgrade_that_fails_after_its_copy_still_schedules_backups()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Postgres.Unschedulable.Add(SimulatedPostgres.FirstPod);
        await rig.RequestAsync("version: 18", "Upgrade");
        Assert.Contains("is not scheduled", rig.Status.LastOperation?.Failure);
        var claim = rig.Postgres.Find(PersistentVolumeClaim.Resource, "shop.postgres-18");
        Assert.Contains("backup-schedule", $"{claim.At("metadata", "annotations")}");
    }

    [Fact]
    public async Task An_upgrade_that_fails_changes_nothing_and_one_that_works_can_be_undone()
    {
        var rig = await DatabaseRig.StartAsync();
        await rig.RequestAsync("version: 18, image: broken", "Upgrade");
        Assert.Equal("17", rig.Claims);
        rig.AssertWritable();
        await rig.RequestAsync("version: 18", "Upgrade");
        Assert.Equal(18, rig.Status.Version);
        rig.Api.AfterWrite = _ => rig.Postgres.Expect("shop.postgres-17");
        await rig.RequestAsync("version: 17", "UndoUpgrade");
        Assert.Equal(17, rig.Status.Version);
        await rig.RequestAsync("version: 18", "Upgrade");
        Assert.Contains("may have rows of its own", rig.Status.Message);
        rig.AssertWritable();
    }

    [Fact]
    public async Task The_controller_leaves_an_earlier_client_alone_and_follows_its_destroy()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Patch($"metadata: {{labels: {{{AppLabels.App}: shop}}}}");
        var held = rig.Api.Create(Lease.Resource,
            TestPipeline.Parse($"metadata: {{name: shop.release, labels: {{{AppLabels.Lock}: x}}}}"));
        foreach (var kind in (ResourceDescriptor[])
            [Service.Resource, StatefulSet.Resource, PersistentVolumeClaim.Resource])
        {
            rig.Postgres.ForgetRows();
            rig.Api.Delete(rig.Api.All(kind).Single().Key);
            await rig.SettleAsync();
            Assert.Empty(rig.Api.All(kind));
        }

        rig.Api.Delete(held.Key);
        await rig.SettleAsync();
        Assert.Null(rig.Server);
    }

    [Theory]
    [InlineData("databaseservers", "delete", "statefulsets")]
    [InlineData("databaseservers", "spec: {version: 18}", "statefulsets")]
    [InlineData("'*'", "status: {version: 18}", "only the server writes it")]
    [InlineData("'*'", "spec: {request: {token: a, action: Restore, backup: b, backupNamespace: default}}",
        "backups/data")]
    [InlineData("'*'", "spec: {source: {backup: shop.postgres-17.at-latest, backupNamespace: default}}",
        "backups/data")]
    public async Task A_writer_gains_no_permission(string resources, string change, string message)
    {
        var rig = new DatabaseRig();
        rig.Apply("deletionPolicy: Delete");
        rig.Api.Create(MemberObjects.Roles, TestPipeline.Parse(
            $"metadata: {{name: r}}, rules: [{{apiGroups: ['*'], verbs: ['*'], resources: [{resources}]}}]"));
        rig.Api.Create(MemberObjects.RoleBindings, TestPipeline.Parse(
            "metadata: {name: r}, roleRef: {kind: Role, name: r}, subjects: [{kind: User, name: joe}]"));
        var client = rig.Api.For(new("joe", []));
        var key = rig.Server!.ToKey();
        var stop = TestContext.Current.CancellationToken;
        var error = await Assert.ThrowsAsync<ApiException>(() => change == "delete"
            ? client.DeleteAsync(key, DeleteQuery.Default, stop)
            : client.MergePatchAsync(
                key, TestPipeline.Parse(change), stop, change.StartsWith("status") ? "status" : null));
        Assert.Contains(message, error.Message);
    }

    [Theory]
    [InlineData("replicas: 1")]
    [InlineData("replicas: 3")]
    public async Task Outdated_scripts_stay_until_a_rotation_would_give_them_a_new_password(string fields)
    {
        var rig = await DatabaseRig.StartAsync(fields);
        var outdated = $"spec: {{template: {{metadata: {{annotations: {{{DatabaseAnnotations.Scripts}: '4'}}}}}}}}";
        foreach (var set in rig.Api.All(StatefulSet.Resource))
        {
            rig.Api.Patch(new(StatefulSet.Resource, "ns", set.Name), TestPipeline.Parse(outdated));
        }

        await rig.SettleAsync();
        Assert.All(rig.Postgres.All(StatefulSet.Resource), set => Assert.True(DatabaseTemplate.IsOutdated(set)));
        await rig.RequestAsync(fields, "Rotate");
        Assert.All(rig.Postgres.All(StatefulSet.Resource), set => Assert.False(DatabaseTemplate.IsOutdated(set)));
        rig.AssertWritable();
    }
}
