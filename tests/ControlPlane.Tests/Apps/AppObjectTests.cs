using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Databases.Objects;
using ControlPlane.Tests.ApiServer.Writes;
using static ControlPlane.Tests.Apps.AppRig;

namespace ControlPlane.Tests.Apps;

/// <summary>An App as a manifest: its status, its single-use requests, its rights and its deletion.</summary>
public sealed class AppObjectTests
{
    private const string Rest = "headless: true, processes: {web: serve, release: migrate}";

    private readonly AppRig _app = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_broken_spec_stalls_while_the_last_release_serves_and_only_a_new_one_is_tried()
    {
        Apply($"image: one, {Rest}");
        Assert.True(_app.Status.Conditions.IsTrue("Ready"));

        Apply($"image: {Broken}, {Rest}");
        Assert.Equal((AppPhase.Failed, AppCause.ProcessExited), (_app.Status.Phase, Stalled()?.Reason));
        await _app.SetAsync(("A", "1"));
        Apply($"image: {Broken}, {Rest}");
        Assert.Equal("v2 shop.ns.localhost shop-web=one env=A history=one", await _app.StateAsync());
        Assert.NotNull(Stalled());

        Apply($"image: two, {Rest}");
        Assert.Equal((3, null), (_app.Status.Release, Stalled()));
        Assert.Equal(["one", Broken, "two"], _app.Migrations);

        Condition? Stalled() => _app.Status.Conditions.Find("Stalled");
    }

    [Fact]
    public async Task Neither_a_self_heal_nor_a_restored_cluster_repeats_or_undoes_a_request()
    {
        Apply($"image: one, {Rest}");
        Apply($"image: two, {Rest}");
        await _app.RollBackAsync(1);
        var request = _app.Api.Find(Key)!.ToDocument().Object("spec", "request")!.ToJsonString();

        Apply($"image: two, {Rest}, request: null");
        Apply($"request: {request}");
        _app.Api.Patch(Key, TestPipeline.Parse($"spec: {{request: {{token: {_app.Status.RequestToken}}}}}"));
        _app.ClusterId = "restored";
        _app.Settle();

        Assert.StartsWith("v3 shop.ns.localhost shop-web=one ", await _app.StateAsync());
    }

    [Fact]
    public void A_restored_cluster_does_not_resume_a_release()
    {
        Apply($"image: one, {Rest}");
        _app.Api.Patch(Key, TestPipeline.Parse("spec: {image: two}"));
        _app.Settle(() => _app.Status.Operation?.Stage == AppStage.Migrating);
        _app.ClusterId = "restored";
        _app.Settle();
        Assert.Equal((1, AppCause.Interrupted), (_app.Status.Release, _app.Status.SpecCause));
        Assert.Equal(["one"], _app.Migrations);
    }

    [Fact]
    public async Task Concurrent_commands_each_get_their_own_result_and_lose_no_change()
    {
        await _app.DeployAsync(VersionOf("one"));
        AppOperation? other = null;
        _app.User.Reject = (_, key) =>
        {
            if (key != Key) return null;
            _app.User.Reject = (_, _) => null;
            other = _app.SetAsync(("B", "2")).GetAwaiter().GetResult();
            return null;
        };

        var own = await _app.SetAsync(("A", "1"));

        Assert.Equal(("Set B", 2), (other!.Request.Description, other.Release!.Number));
        Assert.Equal(("Set A", 3), (own!.Request.Description, own.Release!.Number));
        Assert.Contains(" env=B,A ", await _app.StateAsync());
    }

    [Fact]
    public async Task An_aborted_release_returns_to_the_last_good_one()
    {
        Apply($"image: one, {Rest}");
        _app.Api.Patch(Key, TestPipeline.Parse("spec: {image: two}"));
        _app.Settle(() => _app.Status.Operation?.Replaced is [{ IsWritten: true }]);

        var result = await _app.Requests.AbortAsync(Stop);

        Assert.Equal(AppCause.Aborted, result.Failure?.Cause);
        Assert.Equal("v1 shop.ns.localhost shop-web=one env= history=one", await _app.StateAsync());
        Assert.True(Assert.Single(FailedDeploy.AllOf(await _app.Store.FindAppAsync(Stop))).IsInterrupted);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task A_forged_record_runs_nothing(int number)
    {
        await _app.DeployAsync(VersionOf("one"));
        await _app.DeployAsync(VersionOf("two"));
        var forged = new AppRelease(number, VersionOf("forged"), "", "");
        await _app.Store.DeleteAsync(_app.Store.KeyOf(ConfigMap.Resource, forged.ObjectName), Stop);
        await _app.Store.CreateAsync(ConfigMap.Resource, forged.ToConfigMap(), Stop);
        var images = new List<string>();
        _app.Controller.AfterWrite = _ => images.AddRange(
            _app.Api.All<Deployment>().Select(one => one.Spec.Template.Spec.Containers[0].Image!));

        await Assert.ThrowsAsync<UserException>(() => _app.RollBackAsync(number));
        await Record.ExceptionAsync(() => _app.RequestAsync(new() { Action = AppAction.Configure }));
        await _app.DeployAsync(VersionOf("three"));

        Assert.Equal(["three", "two"], images.Distinct().Order());
    }

    [Fact]
    public async Task A_deleted_App_keeps_its_claim_config_and_access_rules_for_the_next_one()
    {
        const string Denylist = IngressPolicy.Nginx + "denylist-source-range";
        const string Spec = "image: one, headless: true, "
            + "settings: {processes: {web: {replicas: 0, volumes: {data: {path: /data}}}}}";
        Apply(Spec);
        await _app.SetAsync(("A", "1"));
        var ingress = _app.Store.KeyOf(IngressView.Resource);
        _app.Api.Patch(ingress, TestPipeline.Parse($"metadata: {{annotations: {{{Denylist}: 192.0.2.0/24}}}}"));
        var claim = Assert.Single(_app.Api.All(PersistentVolumeClaim.Resource));

        _app.Api.Delete(Key);
        _app.Settle();
        _app.Collect();
        Assert.Equal((null, null), (_app.Api.Find(Key), _app.Api.Find(ingress)));
        Assert.Empty(_app.Api.All(Deployment.Resource));
        Apply(Spec);

        Assert.Equal("v3 shop.ns.localhost shop-web=one env=A history=one", await _app.StateAsync());
        Assert.Equal(claim.Uid, Assert.Single(_app.Api.All(PersistentVolumeClaim.Resource)).Uid);
        Assert.Equal("192.0.2.0/24", _app.Api.Find(ingress)!.ToDocument().Annotation(Denylist));
    }

    [Theory]
    [InlineData("apps", "spec: {image: two}", "secrets")]
    [InlineData("apps", "spec: {request: {action: Restart, token: a}}", "deployments")]
    [InlineData("apps", "delete", "secrets")]
    [InlineData("apps", "metadata: {ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: a}]}", "secrets")]
    [InlineData("apps", "metadata: {finalizers: null}", "secrets")]
    [InlineData("'*'", "status: {release: 7}", "only the server writes it")]
    [InlineData("'*'", $"metadata: {{annotations: {{{AppAnnotations.Adopting}: x}}}}", "only the server writes it")]
    public async Task A_writer_gains_no_permission(string resources, string change, string message)
    {
        Apply($"image: one, {Rest}");
        _app.Api.Create(MemberObjects.Roles, TestPipeline.Parse(
            $"metadata: {{name: r}}, rules: [{{apiGroups: ['*'], verbs: ['*'], resources: [{resources}]}}]"));
        _app.Api.Create(MemberObjects.RoleBindings, TestPipeline.Parse(
            "metadata: {name: r}, roleRef: {kind: Role, name: r}, subjects: [{kind: User, name: joe}]"));
        var client = _app.Api.For(new("joe", []));
        var subresource = change.StartsWith("status") ? "status" : null;

        var error = await Assert.ThrowsAsync<ApiException>(() => change == "delete"
            ? client.DeleteAsync(Key, DeleteQuery.Default, Stop)
            : client.MergePatchAsync(Key, TestPipeline.Parse(change), Stop, subresource));

        Assert.Equal(403, error.Status.Code);
        Assert.Contains(message, error.Message);
    }

    [Fact]
    public void A_huge_field_is_rejected()
    {
        var command = new string('x', 70_000);
        var error = Assert.Throws<ApiException>(() => Apply($"image: i, processes: {{web: {command}}}"));
        Assert.Contains("spec.processes", error.Message);
        Assert.Contains("at most 64 KiB", error.Message);
    }

    private void Apply(string spec)
    {
        var document = TestPipeline.Parse($"metadata: {{name: shop}}, spec: {{{spec}}}");
        if (_app.Api.Find(Key) is null) _app.Api.Create(App.Resource, document);
        else _app.Api.Patch(Key, document);
        _app.Settle();
    }
}
