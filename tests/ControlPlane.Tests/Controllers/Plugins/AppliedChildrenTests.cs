using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Plugin;
using static ControlPlane.Tests.Controllers.Plugins.PluginRig;

namespace ControlPlane.Tests.Controllers.Plugins;

/// <summary>Tests server-side apply of children: a ConfigMap's data are the fields of its Deployment.</summary>
public sealed class AppliedChildrenTests : IAsyncDisposable
{
    private static readonly ResourceKey Child = new(Deployment.Resource, "ns", "site");

    private readonly PluginRig _rig = new();

    private JsonObject? Stored => _rig.Api.Find(Child)?.ToDocument();

    private IEnumerable<string> Managers =>
        Stored.Items("metadata", "managedFields").Select(entry => $"{entry.Text("manager")} {entry.Text("operation")}");

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_field_that_the_plugin_does_not_set_is_not_its_own_and_keeps_an_autoscalers_value()
    {
        var site = _rig.Create("site", """{"image":"a"}""");
        await _rig.StartAsync(new Scripted(Reconcile));
        await UntilImageAsync("a");
        Assert.Equal(["scripted Apply"], Managers);
        Assert.Null(Stored.Items("metadata", "managedFields").Single().At("fieldsV1", "f:spec", "f:replicas"));

        _rig.Api.Patch(Child, Parse("""{"spec":{"replicas":7}}"""));
        _rig.Api.Patch(site.Key, Parse("""{"data":{"image":"b"}}"""));
        await UntilImageAsync("b");
        Assert.Equal(7, Stored.Number("spec", "replicas"));
    }

    [Fact]
    public async Task A_field_that_another_manager_has_taken_stays_when_the_plugin_stops_setting_it()
    {
        var site = _rig.Create("site", """{"image":"a","replicas":"2"}""");
        await _rig.StartAsync(new Scripted(Reconcile));
        await UntilImageAsync("a");
        await _rig.StopAsync();
        _rig.Api.Patch(Child, Parse("""{"spec":{"replicas":7}}"""));
        _rig.Api.Patch(site.Key, Parse("""{"data":{"image":"b","replicas":null}}"""));
        await _rig.StartAsync(new Scripted(Reconcile));
        await UntilImageAsync("b");
        Assert.Equal(7, Stored.Number("spec", "replicas"));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_child_of_an_earlier_release_is_migrated(bool hasManagedFields, bool changesWithUpgrade)
    {
        var site = _rig.Create("site", """{"image":"a","minReadySeconds":"5","revisionHistoryLimit":"3"}""");
        var world = World.Of(site.As<ConfigMap>());
        var create = (PlanStep.Create)Reconcile(site.As<ConfigMap>(), world).Expand(world).Steps.Single();
        var uid = (await _rig.Api.CreateAsync(
            Deployment.Resource, "ns", System.Text.Encoding.UTF8.GetBytes(create.Document.ToJsonString()),
            new("scripted"), TestContext.Current.CancellationToken)).Uid;
        if (!hasManagedFields) _rig.Api.Patch(Child, Parse("""{"metadata":{"managedFields":[{}]}}"""));
        _rig.Api.Patch(Child, Parse("""{"spec":{"replicas":7}}"""));
        if (changesWithUpgrade) _rig.Api.Patch(site.Key, Parse("""{"data":{"revisionHistoryLimit":null}}"""));

        await _rig.StartAsync(new Scripted(Reconcile));
        await _rig.UntilAsync(
            () => Managers.Where(name => name.StartsWith("scripted") || name.StartsWith("before")).ToList()
                is ["scripted Apply"],
            "the migration");
        Assert.Equal(changesWithUpgrade ? 10 : 3, Stored.Number("spec", "revisionHistoryLimit"));
        _rig.Api.Patch(site.Key, Parse("""{"data":{"image":"b","minReadySeconds":null}}"""));
        await UntilImageAsync("b");
        Assert.Null(Stored.At("spec", "minReadySeconds"));
        Assert.Equal(7, Stored.Number("spec", "replicas"));
        Assert.Equal(uid, Stored.Text("metadata", "uid"));
    }

    [Fact]
    public async Task A_child_with_duplicate_list_keys_is_written_without_apply()
    {
        var site = _rig.Create("site", """{"image":"a","duplicates":""}""");
        await _rig.StartAsync(new Scripted(Reconcile));
        await UntilImageAsync("a");
        _rig.Api.Patch(site.Key, Parse("""{"data":{"image":"b"}}"""));
        await UntilImageAsync("b");
        Assert.Equal(["scripted Update"], Managers);
    }

    [Fact]
    public async Task A_server_without_apply_gets_a_plain_create()
    {
        _rig.Api.Reject = (verb, key) =>
            verb == "patch" && key == Child ? new(new ApiStatus(415, "UnsupportedMediaType", "no apply")) : null;
        _rig.Create("site", """{"image":"a"}""");
        await _rig.StartAsync(new Scripted(Reconcile));
        await UntilImageAsync("a");
        Assert.Equal(["scripted Update"], Managers);
    }

    [Fact]
    public async Task A_rejected_write_is_an_event_and_counts_as_an_error()
    {
        _rig.Api.Reject = (_, key) => key == Child ? ApiErrors.Forbidden(key.Resource, key.Name, "over quota") : null;
        _rig.Create("site", """{"image":"a"}""");
        await _rig.StartAsync(new Scripted(Reconcile));
        Assert.Contains("over quota", (await _rig.EventAsync("WriteRejected")).Message);
        Assert.True(_rig.Report.Errors > 0);
        Assert.Contains("over quota", _rig.Report.LastError);
    }

    [Fact]
    public async Task An_unstructured_kind_can_be_owned_and_read()
    {
        _rig.Create("site");
        await _rig.StartAsync(new Scripted((site, world) =>
        {
            var spec = Parse("""{"rules":[{"host":"example.dev"}]}""");
            var plan = new Plan().Own(site, new Ingress { Spec = spec });
            return world.OwnedBy<Ingress>(site).SingleOrDefault() is { } ingress
                ? plan.Event(site, "Normal", "Routed", ingress.Spec.Items("rules").Single().Text("host"))
                : plan;
        }));
        Assert.Equal("example.dev", (await _rig.EventAsync("Routed")).Message);
    }

    private static Plan Reconcile(ConfigMap site, World world)
    {
        var variables = site.Data!.ContainsKey("duplicates") ? """{"name":"A"},{"name":"A"}""" : "";
        var spec = Parse($$"""
            { "selector": { "matchLabels": { "app": "a" } },
              "template": { "metadata": { "creationTimestamp": null, "labels": { "app": "a" } },
                "spec": { "containers": [{ "name": "c", "image": "{{site.Data["image"]}}", "env": [{{variables}}] }] }
            } }
            """);
        foreach (var (name, value) in site.Data)
        {
            if (int.TryParse(value, out var number)) spec[name] = number;
        }

        return new Plan().Own(site, new Manifest(Deployment.Resource, new() { ["spec"] = spec }));
    }

    private Task UntilImageAsync(string image) => _rig.UntilAsync(
        () => _rig.Api.Find<Deployment>("ns", "site")?.Spec.Template.Spec.Containers[0].Image == image, image);
}
