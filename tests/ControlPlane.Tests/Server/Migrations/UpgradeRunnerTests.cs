using System.Buffers;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Views;
using ControlPlane.Harness;
using ControlPlane.Health.Surveys;
using ControlPlane.Replica;
using ControlPlane.Server.Migrations;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Health.Surveys;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Server.Migrations;

public sealed class UpgradeRunnerTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private int?[] _levels = [VersionLevel.Current];

    public UpgradeRunnerTests() => Create(Namespace.Resource, "metadata: {name: kube-system}");

    private ClusterSettings Settings => ClusterSettings.Of(_api.Find(ClusterFeature.Key)?.As<ConfigMap>());

    [Fact]
    public async Task The_first_new_server_turns_the_switches_on_for_the_old_processes_and_keeps_the_choices()
    {
        Create(ConfigMap.Resource, "metadata: {name: controlplane-features, namespace: kube-system}, "
            + "data: {network-policy: 'false', log-retention: 'false', pod-encryption: wireguard}");
        _levels = [VersionLevel.Current, VersionLevel.Previous];

        await RunRoundAsync(NewRunner(), isLeader: false);

        Assert.All(RetiredSwitches.Names, name => Assert.True(Settings.IsEnabled(name), name));
        Assert.DoesNotContain(ClusterFeature.All, Settings.IsEnabled);
        Assert.Equal("wireguard", Settings.PodEncryptionMode);
        Assert.Equal((0, 0), (Settings.VersionLevel, Settings.MigrationCount));
    }

    [Fact]
    public async Task The_level_waits_for_each_server_and_each_reachable_agent_and_proxy()
    {
        _levels = [VersionLevel.Current, VersionLevel.Previous, null];
        var node = CreateNode("n1", "v0.7.0-dev", "True");
        CreateNode("dead", "v0.7.0", "Unknown");
        CreateNode("kubelet", "v1.34.1", "True");
        var proxy = CreateProxy("a", "n1");
        CreateProxy("b", "dead");
        var runner = NewRunner();

        await AssertHeldByAsync("server s2", "server s3");
        _levels = [VersionLevel.Current, VersionLevel.Current, VersionLevel.Current];
        await AssertHeldByAsync("the agent on n1");
        _api.Patch(node.Key, TestPipeline.Parse($"status: {{nodeInfo: {{kubeletVersion: v{Product.Version}}}}}"));
        await AssertHeldByAsync("the proxy on n1");
        _api.Patch(proxy.Key,
            TestPipeline.Parse($"metadata: {{annotations: {{controlplane.dev/proxy-version: '{Product.Version}'}}}}"));
        await RunRoundAsync(runner);

        Assert.Empty(runner.Holders);
        Assert.Equal(VersionLevel.Current, Settings.VersionLevel);

        async Task AssertHeldByAsync(params string[] holders)
        {
            await RunRoundAsync(runner);
            Assert.Equal(holders, runner.Holders);
            Assert.Equal(0, Settings.VersionLevel);
        }
    }

    [Fact]
    public async Task Only_the_leader_migrates_and_only_once_the_floor_has_risen()
    {
        var runner = NewRunner();
        await RunRoundAsync(runner);
        _levels = [VersionLevel.Current, null];
        await RunRoundAsync(runner, floor: VersionLevel.Previous);
        Assert.Equal(["server s2"], runner.Holders);
        await RunRoundAsync(runner, isLeader: false);
        Assert.Equal((VersionLevel.Current, 0), (Settings.VersionLevel, Settings.MigrationCount));

        await RunRoundAsync(runner);
        Assert.Equal(MigrationList.All.Length, Settings.MigrationCount);

        _api.IsUnavailable = true;
        await RunRoundAsync(runner);
    }

    [Fact]
    public async Task A_leader_that_dies_after_each_write_leaves_the_same_result()
    {
        foreach (var name in (string[])["a", "b"])
        {
            _api.PutOffline(new(VolumeBackup.Resource, "ns", name), TestPipeline.Parse(
                $"apiVersion: controlplane.dev/v1, kind: VolumeBackup, metadata: {{name: {name}, namespace: ns, "
                + $"uid: {name}, generation: 1}}, spec: {{claim: c}}, status: {{phase: Failed}}"));
        }

        var deathCount = 0;
        _api.AfterWrite = _ => throw new IOException($"death {++deathCount}");
        while (Settings.MigrationCount < MigrationList.All.Length)
        {
            await Assert.ThrowsAsync<IOException>(() => RunRoundAsync(NewRunner()));
        }

        // The switches, the level, the two backups, and the record of each migration.
        Assert.Equal(4 + MigrationList.All.Length, deathCount);
        Assert.All(_api.All<VolumeBackup>(), backup => Assert.True(backup.Status.Conditions.IsTrue("Stalled")));
    }

    [Fact]
    public async Task A_migration_that_keeps_failing_is_reported_and_blocks_the_later_ones_until_it_succeeds()
    {
        var isBroken = true;
        var ran = new List<string>();
        var runner = new UpgradeRunner(_api, [Step("first"), Step("second"), Step("third")], _time);
        await RunRoundAsync(runner);

        await Assert.ThrowsAsync<ApiException>(() => RunRoundAsync(runner));
        Assert.Null(runner.StuckStep);
        _time.Advance(UpgradeRunner.StuckAfter);
        await Assert.ThrowsAsync<ApiException>(() => RunRoundAsync(runner));
        Assert.Equal("second", runner.StuckStep);

        isBroken = false;
        await RunRoundAsync(runner);
        Assert.Null(runner.StuckStep);
        Assert.Equal(["first", "second", "third"], ran);

        Migration Step(string name) => new(name, (_, _) =>
        {
            if (name == "second" && isBroken) throw ApiErrors.NotNow("a webhook is down");
            ran.Add(name);
            return Task.CompletedTask;
        });
    }

    [Theory]
    [InlineData("controlplane_version_floor_holders 3\ncontrolplane_version_floor_holder{holder=\"server s2\"} 1",
        "the version floor waits for server s2 and 2 more")]
    [InlineData("controlplane_migration_stuck{migration=\"conditions\"} 1", "the migration conditions is stuck")]
    public void Status_names_the_holders_and_a_stuck_migration(string sample, string expected)
    {
        var problem = Assert.Single(SurveyRules.ReportOf(GivenSurvey.With(sample)).Problems);
        Assert.Equal(expected, $"{problem.Subject} {problem.What}");
    }

    [Fact]
    public void Only_the_migrations_name_a_retired_switch()
    {
        // These are also the name of a task, a directory or a flag.
        var names = RetiredSwitches.Names.Except(["network-policy", "reclaim", "device-plugins", "system-reserved"]);
        var literals = SearchValues.Create([.. names.Select(name => $"\"{name}\"")], StringComparison.Ordinal);
        var naming = Repository.Files("src", ".cs").Where(path => Repository.Read(path).ContainsAny(literals)).ToList();
        Assert.NotEmpty(naming);
        Assert.All(naming, path => Assert.Contains("ControlPlane.Server/Migrations/", path));
    }

    private UpgradeRunner NewRunner() => new(_api, MigrationList.All, _time);

    private Task RunRoundAsync(UpgradeRunner runner, bool isLeader = true, int floor = VersionLevel.Current)
    {
        var members = _levels.Select((level, index) =>
            new MemberStatus(new MemberId((ulong)index + 1), $"s{index + 1}", "", MemberRole.Follower, null)
            {
                VersionLevel = level,
            });
        var leader = isLeader ? new MigrationContext(_api, Keys: null) : null;
        var world = new UpgradeWorld(Settings, floor, [.. members], leader);
        return runner.RunRoundAsync(world, TestContext.Current.CancellationToken);
    }

    private ResourceObject Create(ResourceDescriptor kind, string yaml) => _api.Create(kind, TestPipeline.Parse(yaml));

    private ResourceObject CreateNode(string name, string version, string ready) => Create(Node.Resource,
        $"metadata: {{name: {name}}}, status: {{nodeInfo: {{kubeletVersion: {version}}}, "
        + $"conditions: [{{type: Ready, status: '{ready}'}}]}}");

    private ResourceObject CreateProxy(string suffix, string node)
    {
        var metadata = $"metadata: {{name: controlplane-ingress-{suffix}, namespace: kube-system}}";
        Create(Pod.Resource, $"{metadata}, spec: {{nodeName: {node}, containers: [{{name: c, image: i}}]}}");
        return Create(Lease.Resource, metadata);
    }
}
