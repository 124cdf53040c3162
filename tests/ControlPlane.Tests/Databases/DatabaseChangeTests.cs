using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Views;
using ControlPlane.Applying;
using ControlPlane.Apps.Databases;
using ControlPlane.Databases.Objects;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Databases;

/// <summary>What a change does to a running database, and what its status says about that.</summary>
public sealed class DatabaseChangeTests
{
    private const string Name = SimulatedPostgres.Name, Three = "replicas: 3";

    private const string ReaderPod =
        "containers: [{name: a, image: a, envFrom: [{secretRef: {name: shop-postgres-url}}]}]";

    [Theory]
    [InlineData("", "memory: 320Gi", "memory 320Gi does not fit on shop-postgres-0: no memory", true)]
    [InlineData("", "image: absent", "the image absent cannot be pulled", true)]
    [InlineData("", "image: wrong", "the image has no postgres", false)]
    [InlineData("", "image: wrong, replicas: 3", "the image has no postgres", false)]
    [InlineData(Three, "image: wrong, replicas: 3", "the image has no postgres", false)]
    public async Task A_mistake_is_named_and_stops_nothing(string before, string after, string cause, bool isRetried)
    {
        var rig = await DatabaseRig.StartAsync(before);
        var starts = rig.Postgres.StartCount;
        var claims = rig.Claims;
        await rig.ChangeAsync(after);
        var events = rig.Events.Count;
        rig.BeforeStep = () => Assert.Equal(DatabasePhase.Blocked, rig.Status.Phase);
        await rig.RetryAsync();

        Assert.Contains(cause, rig.Status.Message);
        Assert.Equal(isRetried, rig.Status.RetryTime is not null);
        Assert.Equal(starts, rig.Postgres.StartCount);
        Assert.Equal(claims, rig.Claims);
        Assert.Null(rig.Postgres.Find(Pod.Resource, SimulatedPostgres.CheckPod));
        Assert.True(rig.Status.Conditions.IsTrue(DatabaseCondition.Serving));
        Assert.Equal(ReadinessState.Failed, ReadinessOf(rig));
        Assert.Equal("OperationFailed", Assert.Single(rig.Events.Skip(events - 1)).Reason);
    }

    [Fact]
    public async Task The_old_pod_counts_as_free_and_a_change_goes_on_once_it_fits()
    {
        var rig = await DatabaseRig.StartAsync("memory: 4Gi");
        await rig.ChangeAsync("memory: 6Gi");
        Assert.Equal(DatabasePhase.Blocked, rig.Status.Phase);
        rig.Postgres.FreeMemory = "2Gi";
        await rig.RetryAsync();
        Assert.Equal(ReadinessState.Ready, ReadinessOf(rig));
        Assert.Equal("6Gi", ContainerOf(rig).Text("resources", "limits", "memory"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Without_room_for_a_scratch_server_a_change_is_tried_with_a_warning(bool isRejected)
    {
        var rig = await DatabaseRig.StartAsync();
        if (isRejected) rig.RejectedName = SimulatedPostgres.CheckPod;
        else rig.Postgres.FreeMemory = "0";
        await rig.ChangeAsync("image: other");
        Assert.Equal("other", ContainerOf(rig).Text("image"));
        Assert.Contains("the change is not checked", rig.Events[^1].Message);
    }

    [Theory]
    [InlineData("replicas: 1", "work_mem", false, 0)]
    [InlineData(Three, "work_mem", false, 0)]
    [InlineData("replicas: 1", "work_mem", true, 1)]
    [InlineData(Three, "shared_buffers", false, 3)]
    [InlineData("replicas: 1", "session_preload_libraries", false, 1)]
    [InlineData("memory: 1Gi", "work_mem", false, 0)]
    public async Task A_parameter_restarts_only_a_server_that_cannot_reload_it(
        string fields, string name, bool failsReloads, int restartCount)
    {
        var rig = await DatabaseRig.StartAsync(fields);
        rig.Postgres.FailsReloads = failsReloads;
        var starts = rig.Postgres.StartCount;
        await rig.ChangeAsync($"{fields}, parameters: {{{name}: a$b}}");
        Assert.Equal($"{name} = 'a$b'", Assert.Single(rig.Postgres.Parameters));
        Assert.Equal(starts + restartCount, rig.Postgres.StartCount);
        Assert.Equal(DatabasePhase.Ready, rig.Status.Phase);

        await rig.ChangeAsync($"{fields}, parameters: null");
        Assert.Equal("", Assert.Single(rig.Postgres.Parameters));
        Assert.Equal(starts + 2 * restartCount, rig.Postgres.StartCount);
    }

    [Fact]
    public async Task A_template_that_is_edited_during_a_reload_gets_a_new_pod()
    {
        var rig = await DatabaseRig.StartAsync();
        var starts = rig.Postgres.StartCount;
        rig.BeforeStep = () =>
        {
            var set = rig.Postgres.Find(StatefulSet.Resource, Name);
            if (set.Text("spec", "updateStrategy", "type") != "OnDelete") return;
            rig.Api.Patch(new(StatefulSet.Resource, "ns", Name),
                TestPipeline.Parse("spec: {template: {metadata: {annotations: {edited: a}}}}"));
        };
        await rig.ChangeAsync("parameters: {work_mem: 8MB}");
        Assert.Equal(starts + 1, rig.Postgres.StartCount);
        Assert.Equal(DatabasePhase.Ready, rig.Status.Phase);
    }

    [Fact]
    public async Task A_failed_trial_is_not_repeated_and_a_repair_uses_the_settings_that_ran()
    {
        var rig = await DatabaseRig.StartAsync("image: good");
        const string Manifest = "image: broken, request: {action: Apply, token: again}";
        await rig.ChangeAsync(Manifest);
        await rig.RequestAsync("image: broken", "Restart");
        var starts = rig.Postgres.StartCount;
        await rig.ChangeAsync(Manifest);
        await rig.RetryAsync();
        Assert.Equal(starts, rig.Postgres.StartCount);

        rig.Api.Delete(new(StatefulSet.Resource, "ns", Name));
        await rig.SettleAsync();
        Assert.Equal("good", ContainerOf(rig).Text("image"));
        rig.AssertWritable();
    }

    [Fact]
    public async Task A_change_goes_on_once_a_drained_member_is_back()
    {
        var rig = await DatabaseRig.StartAsync(Three);
        var drained = new ResourceKey(Pod.Resource, "ns", $"{Name}-c-0");
        rig.Postgres.Unschedulable.Add(drained.Name);
        rig.Api.Delete(drained);
        await rig.SettleAsync();
        await rig.ChangeAsync($"{Three}, memory: 1Gi");
        Assert.Contains("is not scheduled", rig.Status.Message);

        rig.Postgres.Unschedulable.Clear();
        rig.Api.Delete(drained);
        await rig.RetryAsync();
        Assert.Equal(DatabasePhase.Ready, rig.Status.Phase);
        Assert.Equal("1Gi", ContainerOf(rig).Text("resources", "limits", "memory"));
    }

    [Fact]
    public async Task A_conversion_accepts_writes_until_its_first_standby_and_says_what_is_not_covered()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Postgres.Unschedulable.UnionWith([$"{Name}-b-0", $"{Name}-c-0"]);
        rig.BeforeStep = () =>
        {
            if (rig.Status.Operation?.WaitingFor != $"a node for pod/{Name}-b-0") return;
            if (rig.Postgres.Unschedulable.Count == 0) return;
            rig.AssertWritable();
            Assert.StartsWith("the loss of a host is not covered", rig.Status.Message);
            Assert.True(rig.Status.Conditions.IsTrue(DatabaseCondition.Serving));
            var waiting = rig.Api.All(Pod.Resource).Where(pod => rig.Postgres.Unschedulable.Remove(pod.Name));
            foreach (var pod in waiting.ToList()) rig.Api.Delete(pod.Key);
            rig.Postgres.Unschedulable.Clear();
        };
        await rig.ChangeAsync(Three);
        Assert.Null(rig.Status.Message);
        Assert.True(rig.Postgres.IsStrict);
    }

    [Fact]
    public async Task The_rejection_of_a_pod_is_quoted()
    {
        var rig = new DatabaseRig { RejectedName = SimulatedPostgres.FirstPod };
        rig.Postgres.RejectedPod = SimulatedPostgres.FirstPod;
        await rig.ChangeAsync("");
        Assert.EndsWith("is forbidden: exceeded quota", rig.Status.Message);
    }

    [Fact]
    public async Task An_earlier_failure_does_not_hide_an_outage()
    {
        var rig = await DatabaseRig.StartAsync();
        await rig.ChangeAsync("image: broken");
        rig.Postgres.Unschedulable.Add(SimulatedPostgres.FirstPod);
        rig.Api.Delete(new(Pod.Resource, "ns", SimulatedPostgres.FirstPod));
        await rig.SettleAsync();
        Assert.Equal(DatabasePhase.Down, rig.Status.Phase);
        Assert.StartsWith("pod/shop-postgres-0 is not ready", rig.Status.Message);
    }

    [Fact]
    public async Task A_primary_that_cannot_commit_is_not_ready()
    {
        var rig = await DatabaseRig.StartAsync(Three);
        rig.Api.Patch(new(Pod.Resource, "ns", rig.Status.Primary!),
            TestPipeline.Parse($"metadata: {{annotations: {{{DatabaseAnnotations.Fault}: its disk is full}}}}"));
        await rig.SettleAsync();
        Assert.Equal(DatabasePhase.Down, rig.Status.Phase);
        Assert.EndsWith("cannot commit: its disk is full", rig.Status.Message);
    }

    [Fact]
    public async Task A_restored_database_is_not_ready_until_it_opens_and_the_request_stays_failed()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.Postgres.IsClosed = true;
        rig.BeforeStep = () => Assert.False(rig.Status is { LastOperation: not null, Phase: DatabasePhase.Ready });
        await rig.RequestAsync("replicas: 1", "Restore, backup: shop.postgres-17.at-latest");
        await rig.RetryAsync();
        Assert.Contains("cannot be opened", rig.Status.Message);

        rig.BeforeStep = null;
        rig.Postgres.IsClosed = false;
        await rig.RetryAsync();
        Assert.Equal(DatabasePhase.Ready, rig.Status.Phase);
        Assert.Equal(DatabaseCondition.Failed, rig.Status.Conditions.Find(DatabaseCondition.RequestSucceeded)?.Reason);
        Assert.Equal(ReadinessState.Failed, ReadinessOf(rig));
    }

    [Fact]
    public async Task A_database_is_recoverable_with_a_backup_and_a_complete_archive()
    {
        var rig = await DatabaseRig.StartAsync();
        Assert.Equal("NoBackup", ReasonOf());
        var backup = rig.Api.Create(VolumeBackup.Resource,
            TestPipeline.Parse("metadata: {name: a}, spec: {claim: shop.postgres-17}"));
        rig.Api.Patch(backup.Key, TestPipeline.Parse("status: {phase: Succeeded}"));
        await rig.SettleAsync();
        Assert.True(rig.Status.Conditions.IsTrue(DatabaseCondition.Recoverable));
        rig.UnarchivedClaims.Add("ns/shop.postgres-17");
        await rig.SettleAsync();
        Assert.Equal("ArchiveIncomplete", ReasonOf());

        string? ReasonOf() => rig.Status.Conditions.Find(DatabaseCondition.Recoverable)?.Reason;
    }

    [Fact]
    public async Task A_tool_that_restores_the_spec_cancels_neither_an_upgrade_nor_its_undo()
    {
        var rig = await DatabaseRig.StartAsync();
        await RequestAgainstAsync(rig, "version: 17", "version: 18, image: next", "Upgrade");
        Assert.Equal(18, rig.Status.Version);
        Assert.Contains("Set `version: 18` and `image: next`", rig.Status.Message);
        rig.Api.Delete(new(StatefulSet.Resource, "ns", Name));
        await rig.SettleAsync();
        Assert.Equal("next", ContainerOf(rig).Text("image"));
        rig.AssertWritable();

        const string Manifest = "version: 18, image: next";
        await rig.ChangeAsync(Manifest);
        rig.Postgres.ReturnsToEarlierData = true;
        await RequestAgainstAsync(rig, Manifest, "version: 17", "UndoUpgrade");
        Assert.Equal(17, rig.Status.Version);
        Assert.Contains("Set `version: 17` and no image, or return to the kept data", rig.Status.Message);
        rig.AssertWritable();
    }

    [Theory]
    [InlineData("next", 18)]
    [InlineData("broken", 17)]
    public async Task A_request_with_a_version_leaves_the_spec_with_that_of_the_data(string image, int version)
    {
        var rig = await DatabaseRig.StartAsync();
        await rig.RequestAsync("version: 17", $"Upgrade, version: 18, image: {image}");
        Assert.Equal(version, rig.Server!.Spec.Version);
        Assert.Equal(version, rig.Status.Version);
        Assert.Equal(DatabasePhase.Ready, rig.Status.Phase);
    }

    [Theory]
    [InlineData("replicas: 1", "deployments", true)]
    [InlineData(Three, "deployments", true)]
    [InlineData("replicas: 1", "daemonsets", false)]
    public async Task A_rotation_restarts_only_what_its_requester_may_patch(string fields, string may, bool isRestarted)
    {
        var rig = await DatabaseRig.StartAsync(fields);
        var web = CreateDeployment(rig, "web", ReaderPod);
        var other = CreateDeployment(rig, "other", ReaderPod.Replace("-url", "-other"));
        var bare = rig.Api.Create(Pod.Resource,
            TestPipeline.Parse($"metadata: {{name: bare, labels: {{reader: a}}}}, spec: {{{ReaderPod}}}"));
        rig.Api.Patch(bare.Key, TestPipeline.Parse(
            "status: {containerStatuses: [{name: a, state: {running: {startedAt: '2020-01-01T00:00:00Z'}}}]}"));
        rig.Api.Create(MemberObjects.Roles, TestPipeline.Parse("metadata: {name: r}, rules: ["
            + "{apiGroups: ['', controlplane.dev, policy, networking.k8s.io], verbs: ['*'], resources: ['*']}, "
            + $"{{apiGroups: [apps], verbs: ['*'], resources: [statefulsets, {may}]}}]"));
        rig.Api.Create(MemberObjects.RoleBindings, TestPipeline.Parse(
            "metadata: {name: r}, roleRef: {kind: Role, name: r}, subjects: [{kind: User, name: joe}]"));

        var token = rig.Status.RequestToken;
        var forgery = $"metadata: {{annotations: {{{DatabaseAnnotations.MayRestart}: {token} deployments releases}}}}";
        await PatchAsync($"{forgery}, spec: {{request: {{action: Rotate, token: {token}}}}}");
        await PatchAsync(forgery);
        await rig.SettleAsync();

        Assert.Equal(isRestarted ? 2 : 1, GenerationOf(web));
        Assert.Equal(1, GenerationOf(other));
        Assert.Null(Rotations.RequestFor("shop", rig.Server!, rig.Time.GetUtcNow()));
        Assert.Equal("restart what has the replaced password: pod/bare", rig.Status.Message);

        Task PatchAsync(string patch) => rig.Api.For(new("joe", []))
            .MergePatchAsync(rig.Server!.ToKey(), TestPipeline.Parse(patch), TestContext.Current.CancellationToken);

        long? GenerationOf(ResourceObject item) =>
            rig.Api.Find(item.Key)!.ToDocument().Number("metadata", "generation");
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(1, false)]
    public async Task A_rotation_keeps_the_Secret_if_a_quota_would_reject_its_successor(int limit, bool isRotated)
    {
        var rig = await DatabaseRig.StartAsync();
        var others = rig.Api.Reject;
        rig.Api.Reject = (verb, key) => key.Resource == Secret.Resource && key.Name.StartsWith($"{Name}.")
            ? ApiErrors.Forbidden(key.Resource, key.Name,
                $"exceeded quota: q, requested: secrets=1, used: secrets=2, limited: secrets={limit}")
            : others(verb, key);
        await rig.RequestAsync("replicas: 1", "Rotate");
        Assert.Equal(isRotated, DatabaseCredentials.IsRotated(rig.Postgres.Find(Secret.Resource, Name)));
        Assert.Equal(isRotated, rig.Status.LastOperation!.Failure is null);
    }

    [Fact]
    public async Task Apps_are_released_only_in_the_hour_after_a_rotation()
    {
        var rig = await DatabaseRig.StartAsync();
        rig.BeforeStep = () => Assert.Equal(rig.Status.LastOperation is not null, MayRelease());
        await rig.RequestAsync("replicas: 1", "Rotate");
        Assert.True(MayRelease());
        rig.Time.Advance(TimeSpan.FromHours(1));
        Assert.False(MayRelease());

        bool MayRelease() => Rotations.RequestFor("shop", rig.Server!, rig.Time.GetUtcNow()) is not null;
    }

    [Fact]
    public async Task A_later_request_waits_until_a_rotation_has_restarted_its_readers()
    {
        var rig = await DatabaseRig.StartAsync();
        var web = CreateDeployment(rig, "web", ReaderPod);
        rig.BeforeStep = () =>
        {
            if (rig.Status.Operation?.Subject is not null) rig.Apply("request: {action: Apply, token: later}");
        };
        await rig.RequestAsync("replicas: 1", "Rotate");
        Assert.Equal("later", rig.Status.LastOperation!.Request.Token);
        Assert.Equal(2, rig.Api.Find(web.Key)!.ToDocument().Number("metadata", "generation"));
    }

    [Fact]
    public async Task After_a_rotation_the_status_names_an_app_that_has_a_copy_of_the_URL()
    {
        var rig = await DatabaseRig.StartAsync();
        var url = rig.Postgres.Find(Secret.Resource, $"{Name}-url").Text("data", "url");
        rig.Api.Create(Secret.Resource, TestPipeline.Parse($"metadata: {{name: shop.config-1}}, data: {{A: '{url}'}}"));
        var pod = rig.Api.Create(Pod.Resource, TestPipeline.Parse(
            $"metadata: {{name: web, labels: {{reader: a, {AppLabels.App}: shop}}}}, "
            + $"spec: {{{ReaderPod.Replace($"{Name}-url", "shop.config-1")}}}"));
        await rig.RequestAsync("replicas: 1", "Rotate");
        Assert.Equal("deploy the apps that have the replaced password: shop", rig.Status.Message);
        rig.Api.Delete(pod.Key);
        await rig.SettleAsync();
        Assert.Null(rig.Status.Message);
    }

    [Fact]
    public async Task A_request_takes_a_time_of_RFC_3339()
    {
        var rig = await DatabaseRig.StartAsync();
        await rig.RequestAsync("replicas: 1", "Restore, backup: 'shop.postgres-17.at-2030-01-31T15:05:00.25+01:00'");
        var restore = Assert.Single(rig.Api.All<VolumeRestore>());
        Assert.Equal("shop.postgres-17.at-20300131-140500-250000", restore.Spec.Backup);
    }

    private static ResourceObject CreateDeployment(DatabaseRig rig, string name, string pod) =>
        rig.Api.Create(Deployment.Resource, TestPipeline.Parse($$"""
            metadata: {name: {{name}} }, spec: {selector: {matchLabels: {a: b} },
              template: {metadata: {labels: {a: b} }, spec: { {{pod}} } } }
            """));

    // Applies the manifest before every step that follows the request's.
    private static async Task RequestAgainstAsync(DatabaseRig rig, string manifest, string fields, string action)
    {
        var count = rig.Status.RequestCount;
        rig.BeforeStep = () =>
        {
            if (rig.Status.RequestCount != count) rig.Apply(manifest);
        };
        await rig.RequestAsync(fields, action);
        rig.BeforeStep = null;
        Assert.Null(rig.Status.LastOperation!.Failure);
    }

    private static JsonObject ContainerOf(DatabaseRig rig) =>
        MemberTemplate.ContainerOf(rig.Postgres.Find(StatefulSet.Resource, Name)!);

    private static ReadinessState? ReadinessOf(DatabaseRig rig)
    {
        var stored = rig.Api.Find(rig.Server!.ToKey())!;
        return ObjectReadiness.Of(stored, stored)?.State;
    }
}
