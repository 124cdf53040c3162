using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using static ControlPlane.Tests.Controllers.Plugins.PluginRig;

namespace ControlPlane.Tests.Controllers.Plugins;

/// <summary>Tests which objects a reconciler sees, and which changes trigger it.</summary>
public sealed class InterestTests : IAsyncDisposable
{
    private readonly PluginRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_watched_object_triggers_the_targets_of_its_old_and_new_state_within_the_selector()
    {
        _rig.Create("one");
        _rig.Create("two");
        var account = _rig.Api.Create(
            ServiceAccount.Resource, Parse("""{"metadata":{"name":"a","labels":{"app":"one"}}}"""));
        _rig.Api.Create(
            ServiceAccount.Resource, Parse("""{"metadata":{"name":"b","labels":{"app":"one","skip":"yes"}}}"""));
        await _rig.StartAsync(new Counting());
        await UntilCountsAsync("1 0");
        _rig.Api.Patch(account.Key, Parse("""{"metadata":{"labels":{"app":"two"}}}"""));
        await UntilCountsAsync("0 1");
        _rig.Api.Patch(account.Key, Parse("""{"metadata":{"labels":{"skip":"yes"}}}"""));
        await UntilCountsAsync("0 0");
    }

    [Fact]
    public async Task A_child_that_predates_the_selector_gets_its_labels_and_is_updated()
    {
        _rig.Create("site", """{"label":"mine"}""");
        await _rig.StartAsync(new Scripted((site, _) => new Plan().Own(site, new Secret())));
        var before = await _rig.Api.Until(() => _rig.Api.Find<Secret>("ns", "site"), "the child");
        await _rig.StartAsync(new Selective());
        var after = await _rig.Api.Until(
            () => _rig.Api.Find<Secret>("ns", "site") is { Data.Count: 1 } child ? child : null, "its data");
        Assert.Equal(before.Metadata.Uid, after.Metadata.Uid);
    }

    [Fact]
    public async Task A_child_outside_the_selector_is_an_error()
    {
        _rig.Create("site", """{"label":"other"}""");
        await _rig.StartAsync(new Selective());
        Assert.Contains("does not match .Where<Secret>(\"mine\")", (await _rig.EventAsync("CannotOwn")).Message);
        Assert.Null(_rig.Api.Find<Secret>("ns", "site"));
    }

    [Fact]
    public void An_invalid_selector_names_its_remedy()
    {
        var interest = Interest.For<ConfigMap>().Owns<Secret>().Watches<ServiceAccount>();
        Rejects(() => interest.Where<ConfigMap>("a"), "use For<ConfigMap>(predicate)");
        Rejects(() => Interest.For<ConfigMap>().Where<Secret>("a"), "call .Owns<Secret>() or .Watches<Secret>() first");
        Rejects(() => interest.Where<Secret>("a").Where<Secret>("b"), "join the selectors");
        Rejects(() => interest.Where<Secret>(fieldSelector: "type=Opaque"), "use a label selector");
        Rejects(() => interest.Where<Secret>("a in b"), "Where<Secret> in the Interest is invalid");
        Rejects(() => interest.Where<ServiceAccount>(fieldSelector: "color=red"), "color");

        static void Rejects(Func<Interest> declare, string message) =>
            Assert.Contains(message, Assert.Throws<ArgumentException>(declare).Message);
    }

    private Task UntilCountsAsync(string counts) => _rig.UntilAsync(
        () => string.Join(' ', _rig.Api.All<ConfigMap>("ns").Select(app => app.Data?.GetValueOrDefault("count")))
            == counts,
        counts);

    private sealed class Counting : IReconciler<ConfigMap>
    {
        public static Interest Interest => Interest.For<ConfigMap>()
            .Watches<ServiceAccount>(account => [new("ns", account.Metadata.Labels!["app"])])
            .Where<ServiceAccount>("app,!skip");

        public Plan Reconcile(ConfigMap app, World world)
        {
            var count = $"{world.All<ServiceAccount>().Count(one => one.Metadata.Labels!["app"] == app.Metadata.Name)}";
            return app.Data?.GetValueOrDefault("count") == count ? new()
                : new Plan().Patch(app, Parse($$"""{"data":{"count":"{{count}}"} }"""));
        }
    }

    private sealed class Selective : IReconciler<ConfigMap>
    {
        public static Interest Interest => Interest.For<ConfigMap>().Owns<Secret>().Where<Secret>("mine");

        public Plan Reconcile(ConfigMap site, World world) => new Plan().Own(site, new Manifest(
            Secret.Resource,
            Parse($$"""{"metadata":{"labels":{"{{site.Data!["label"]}}":"yes"} },"stringData":{"a":"b"} }""")));
    }
}
