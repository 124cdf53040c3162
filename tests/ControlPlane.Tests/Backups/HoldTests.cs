using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.DynamicAdmission;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Holds;
using ControlPlane.Backups.Storage;
using ControlPlane.Databases.Objects;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Backups;

public sealed class HoldTests
{
    private const string Hold = "metadata: {name: controlplane-schedule-hold, namespace: kube-system}, "
        + "data: {scope: cluster}";

    private readonly TestApi _api = new();

    public HoldTests()
    {
        Create(Namespace.Resource, "metadata: {name: kube-system}");
        Create(ConfigMap.Resource, "metadata: {name: controlplane-features, namespace: kube-system}, "
            + "data: {floating-address: 10.0.0.9}");
        Create(Endpoints.Resource, "metadata: {name: kubernetes, namespace: default}, "
            + "subsets: [{addresses: [{ip: 10.0.0.1}], ports: [{port: 6443}]}]");
    }

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private string Ungated => string.Join(' ',
        _api.All<Pod>().Where(pod => pod.Spec.SchedulingGates.IsEmpty).Select(pod => pod.Metadata.Name).Order());

    [Fact]
    public async Task A_held_cluster_starts_only_the_pods_that_a_database_owns_until_it_is_resumed()
    {
        Restore();
        Assert.False(await StepAsync());
        Assert.Null((await _api.GetSettingsAsync(Stop)).FloatingAddress);

        var server = Create(
            DatabaseServer.Resource, "metadata: {name: a-postgres}, spec: {engine: postgres, version: 17}");
        CreatePod("a-postgres-0", CreateSet("a-postgres", server));
        CreatePod("a-postgres-b-0", CreateSet("a-postgres-b", server),
            ", volumes: [{name: v, nfs: {server: s, path: /}}]");
        CreatePod("a-postgres-c-0", CreateSet("a-postgres-c", owner: null));
        CreatePod("worker", server);
        Assert.False(await StepAsync());
        Assert.Equal("a-postgres-0", Ungated);
        var egress = Assert.Single(_api.All<NetworkPolicyView>()).Spec.Egress!;
        Assert.Equal([null, "10.0.0.1/32"], egress.Select(rule => Assert.Single(rule.To!).IpBlock?.Cidr));

        _api.Patch(ClusterHold.Key, TestPipeline.Parse("data: {scope: null}"));
        Assert.True(await StepAsync());
        Assert.Equal("a-postgres-0 a-postgres-b-0 a-postgres-c-0 worker", Ungated);
        Assert.Empty(_api.All<NetworkPolicyView>());
    }

    [Fact]
    public async Task A_pod_without_a_controller_is_kept_and_waits_for_a_person()
    {
        Create(Node.Resource, "metadata: {name: a}");
        CreatePod("lost", spec: ", nodeName: gone");
        CreatePod("pending");
        CreatePod("task", spec: ", nodeName: a, restartPolicy: Never");
        var suspended = new SuspendedPods(_api, Stop);

        // An earlier leader stopped between the deletion and the creation.
        var interrupted = CreatePod("interrupted");
        await suspended.SaveAsync(interrupted.As<Pod>());
        _api.Delete(interrupted.Key);
        Restore();
        await StepAsync();
        _api.Patch(ClusterHold.Key, TestPipeline.Parse("data: {scope: null}"));
        Assert.True(await StepAsync());

        Assert.Empty(await suspended.ListRecordsAsync());
        Assert.Equal("ns/interrupted ns/lost ns/pending ns/task", string.Join(' ', await suspended.FindWaitingAsync()));
        var task = _api.Find<Pod>("ns", "task")!;
        Assert.Equal(SuspendedPods.Mark, Assert.Single(task.Spec.SchedulingGates).Name);
        Assert.Equal(("Never", "a"), (task.Spec.RestartPolicy, task.Metadata.Annotations![SuspendedPods.Mark]));
        _api.Patch(interrupted.Key, TestPipeline.Parse("spec: {schedulingGates: null}"));
        Assert.Equal("interrupted", Ungated);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_unfinished_Job_waits_for_a_person_and_only_a_restore_in_place_resumes_by_itself(bool isInPlace)
    {
        Create(Node.Resource, "metadata: {name: a}");
        var job = Create(Job.Resource,
            "metadata: {name: j}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}");
        CreatePod("web", spec: ", nodeName: a");
        Restore();
        if (isInPlace) _api.Patch(ClusterHold.Key, TestPipeline.Parse("data: {in-place: 'true'}"));
        await StepAsync();
        Assert.True(_api.Find<Job>(job.Namespace, "j")!.Spec.Suspend);
        Assert.Equal("web", Ungated);
        Assert.Equal(isInPlace, await StepAsync());
        Assert.Equal(isInPlace, (await _api.GetSettingsAsync(Stop)).FloatingAddress is not null);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_Job_that_cannot_be_suspended_is_named_and_keeps_the_hold(bool isInPlace)
    {
        const string Group = "admissionregistration.k8s.io";
        const string Spec = "spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}";
        var locked = Create(Job.Resource, $"metadata: {{name: a}}, {Spec}");
        Create(Job.Resource, $"metadata: {{name: b}}, {Spec}");
        Create(ResourceFacts.Of(Group, "v1", "validatingadmissionpolicies"),
            "metadata: {name: p}, spec: {matchConstraints: {resourceRules: [{apiGroups: [batch], apiVersions: [v1], "
            + "operations: [UPDATE], resources: [jobs], resourceNames: [a]}]}, "
            + "validations: [{expression: 'false', message: frozen}]}");
        var binding = Create(ResourceFacts.Of(Group, "v1", "validatingadmissionpolicybindings"),
            "metadata: {name: p}, spec: {policyName: p, validationActions: [Deny]}");
        Restore();
        if (isInPlace) _api.Patch(ClusterHold.Key, TestPipeline.Parse("data: {in-place: 'true'}"));

        var errors = new List<string>();
        await new HoldSteps(_api, TimeProvider.System, Stop) { OnError = (item, _) => errors.Add(item) }.StepAsync();
        Assert.Equal("ns/a", Assert.Single(errors));
        Assert.Matches("^ns/a: .*frozen", HoldValue(HoldSteps.RejectedJobsKey));
        Assert.Null(HoldValue(ClusterHold.SinceKey));
        Assert.True(_api.Find<Job>(locked.Namespace, "b")!.Spec.Suspend);

        _api.Delete(binding.Key);
        await StepAsync();
        Assert.True(_api.Find<Job>(locked.Namespace, "a")!.Spec.Suspend);
        Assert.Null(HoldValue(HoldSteps.RejectedJobsKey));
    }

    [Fact]
    public async Task No_request_creates_a_hold_or_gets_around_one()
    {
        Rejects("only a restore", () => Create(ConfigMap.Resource, Hold));
        Restore();
        Rejects("backup resume", () => _api.Delete(ClusterHold.Key));
        Rejects("cannot name its node", () => CreatePod("pinned", spec: ", nodeName: a"));
        Rejects("floating",
            () => _api.Patch(ClusterFeature.Key, TestPipeline.Parse("data: {floating-address: 10.0.0.8}")));

        Create(MemberObjects.Roles, "metadata: {name: r}, rules: [{apiGroups: ['*'], verbs: ['*'], resources: ['*']}]");
        Create(MemberObjects.RoleBindings,
            "metadata: {name: r}, roleRef: {kind: Role, name: r}, subjects: [{kind: User, name: joe}]");
        var lift = TestPipeline.Parse("spec: {schedulingGates: null}");
        var error = await Assert.ThrowsAsync<ApiException>(
            () => _api.For(new("joe", [])).MergePatchAsync(CreatePod("gated").Key, lift, Stop));
        Assert.Contains("only the server", error.Message);

        static void Rejects(string reason, Func<object> write) =>
            Assert.Contains(reason, Assert.Throws<ApiException>(write).Message);
    }

    [Fact]
    public async Task A_host_that_has_survived_keeps_its_pods_and_no_other_can_start_them()
    {
        var node = Create(Node.Resource, NodeOf("old")).Key;
        CreatePod("worker", spec: ", nodeName: a");
        Restore();
        await StepAsync();
        await StepAsync();
        var agent = _api.For(new("system:node:a", [Caller.Nodes]));
        await agent.MergePatchAsync(node, TestPipeline.Parse("metadata: {annotations: {a: b}}"), Stop);
        Assert.Equal("worker", Ungated);

        var newcomer = TestPipeline.Parse(NodeOf("new"));
        Assert.Contains("delete node a", await RejectionOfAsync(agent.MergePatchAsync(node, newcomer, Stop)));
        _api.Delete(node);
        Assert.Contains("still deleting pods", await RejectionOfAsync(agent.CreateAsync<Node>(null, newcomer, Stop)));
        await StepAsync();
        await agent.CreateAsync<Node>(null, newcomer, Stop);
        Assert.False(Assert.Single(_api.All<Pod>()).IsBound);

        static string NodeOf(string id) => $"metadata: {{name: a, annotations: {{{Node.AgentAnnotation}: {id}}}}}";
    }

    [Fact]
    public async Task No_webhook_is_called_and_only_a_recovery_skips_them()
    {
        await using var backend = await FakeBackend.StartAsync();
        Create(MemberObjects.Roles, "metadata: {name: r}, rules: [{apiGroups: ['*'], verbs: ['*'], resources: ['*']}]");
        Create(MemberObjects.RoleBindings,
            "metadata: {name: r}, roleRef: {kind: Role, name: r}, subjects: [{kind: Group, name: team}]");
        const string Rules = "rules: [{apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*']}]";
        Create(Registrations.Validating, $"metadata: {{name: a}}, webhooks: [{{{backend.Webhook("a")}, {Rules}}}]");
        Create(Registrations.Mutating,
            $"metadata: {{name: b}}, webhooks: [{{{backend.Webhook("b")}, {Rules}, failurePolicy: Ignore}}]");
        Restore();

        var server = Create(
            DatabaseServer.Resource, "metadata: {name: a-postgres}, spec: {engine: postgres, version: 17}");
        CreatePod("a-postgres-0", CreateSet("a-postgres", server));
        Assert.Contains("is held", Assert.Throws<ApiException>(() => CreatePod("b-0", CreateSet("b", null))).Message);
        const string Patroni = "system:serviceaccount:ns:a-postgres-members";
        await CreateMapAsync(Patroni, "a-postgres-leader");
        Assert.Contains("is held", await RejectionOfAsync(CreateMapAsync(Patroni, "other")));
        Assert.Contains("is held", await RejectionOfAsync(CreateMapAsync("joe", "a-postgres-sync")));
        Assert.Empty(backend.Reviews);

        Task CreateMapAsync(string user, string name) => _api.For(new(user, ["team"]))
            .CreateAsync<ConfigMap>("ns", TestPipeline.Parse($"metadata: {{name: {name}}}"), Stop);
    }

    [Fact]
    public async Task A_copy_sees_the_last_heartbeat_of_its_original_and_of_no_other_cluster()
    {
        using var scratch = new Scratch();
        var location = new BackupLocation(scratch.DirectoryPath);
        var copy = new BackupOwner("copy", ["original"]);
        var time = DateTimeOffset.UnixEpoch;
        Assert.Null(await OwnerHeartbeat.ReadOfAncestorsAsync(location, copy, Stop));
        await OwnerHeartbeat.WriteAsync(location, new("original", []), time, prunes: false, Stop);
        await OwnerHeartbeat.WriteAsync(location, new("original", []), time.AddMinutes(1), prunes: true, Stop);
        await OwnerHeartbeat.WriteAsync(location, new("other", []), time.AddMinutes(2), prunes: true, Stop);
        Assert.Equal(time.AddMinutes(1), await OwnerHeartbeat.ReadOfAncestorsAsync(location, copy, Stop));
        Assert.Equal(2, Directory.GetFiles(scratch[OwnerHeartbeat.DirectoryName]).Length);

        // As release 0.7 wrote it.
        File.WriteAllText(scratch[$"{OwnerHeartbeat.DirectoryName}/original"], "1970-01-01T00:03:00Z\n");
        Assert.Equal(time.AddMinutes(3), await OwnerHeartbeat.ReadOfAncestorsAsync(location, copy, Stop));
    }

    [Fact]
    public async Task The_journal_revokes_what_was_deleted_and_nothing_that_is_newer_than_itself()
    {
        using var scratch = new Scratch();
        var location = new BackupLocation(scratch.DirectoryPath);
        var key = AgeKeys.NewPrivate();
        List<ResourceObject> users = [CreateUser("revoked"), CreateUser("active")];
        await StoreAsync();
        _api.Delete(users[0].Key);
        await StoreAsync();
        users.Add(CreateUser("later"));

        var journal = await CredentialJournal.LoadAsync(location, "owner", [key], Stop);
        Assert.Equal([true, false, false], users.Select(journal!.Revokes));
        Assert.Single(Directory.GetFiles(scratch[CredentialJournal.DirectoryName]));
        Assert.Null(await CredentialJournal.LoadAsync(location, "other", [key], Stop));

        ResourceObject CreateUser(string name) =>
            Create(ConfigMap.Resource, $"metadata: {{name: {name}, labels: {{{UserRecords.Label}: a}}}}");

        async Task StoreAsync() => await (await CredentialJournal.ReadAsync(_api, [], Stop))
            .StoreAsync(location, "owner", [AgeKeys.PublicOf(key)], Stop);
    }

    [Fact]
    public async Task The_storage_of_a_held_cluster_rejects_writes_and_deletions()
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["a"], "original");
        var flags = new VolumeBackupSettings(new BackupLocation(scratch.DirectoryPath), [], Retention.OfVolumes);
        var configuration = new BackupConfiguration(null, flags, () => null) { IsHeld = () => true };
        using var storage = Assert.Single(configuration.Locations).Open();
        await Assert.ThrowsAsync<IOException>(() => storage.WriteAsync("a", Stream.Null, Stop));
        await Assert.ThrowsAsync<IOException>(() => storage.DeleteAsync("a", Stop));
        Assert.Equal([("a", 8L)], await storage.ListAsync(Stop));
    }

    private static async Task<string> RejectionOfAsync(Task write) =>
        (await Assert.ThrowsAsync<ApiException>(() => write)).Message;

    private string? HoldValue(string key) => _api.Find(ClusterHold.Key)?.ToDocument().TextOrNull("data", key);

    private void Restore()
    {
        var record = TestPipeline.Parse($"apiVersion: v1, kind: ConfigMap, {Hold}");
        record.Metadata()["uid"] = "restored";
        _api.PutOffline(ClusterHold.Key, record);
    }

    private Task<bool> StepAsync() =>
        new HoldSteps(_api, TimeProvider.System, Stop) { OnError = (_, error) => throw error }.StepAsync();

    private ResourceObject CreateSet(string name, ResourceObject? owner) => Create(StatefulSet.Resource,
        $"metadata: {{name: {name}{OwnedBy(owner)}}}, spec: {{selector: {{matchLabels: {{a: b}}}}, "
        + "template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}");

    private ResourceObject CreatePod(string name, ResourceObject? owner = null, string spec = "") => Create(
        Pod.Resource,
        $"metadata: {{name: {name}, labels: {{controlplane.dev/database: postgres}}{OwnedBy(owner)}}}, "
        + $"spec: {{containers: [{{name: c, image: i}}]{spec}}}");

    private static string OwnedBy(ResourceObject? owner) => owner is null ? ""
        : $", ownerReferences: [{{apiVersion: {owner.Resource.Kind.ApiVersion}, kind: {owner.Resource.Kind.Kind}, "
            + $"name: {owner.Name}, uid: {owner.Uid}}}]";

    private ResourceObject Create(ResourceDescriptor resource, string members) =>
        _api.Create(resource, TestPipeline.Parse(members));
}
