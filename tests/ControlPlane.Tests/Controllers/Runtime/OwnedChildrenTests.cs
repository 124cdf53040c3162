using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime.Plugins;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Runtime;

/// <summary>
/// Tests <see cref="Plan.Own"/> on the in-memory server, with a ConfigMap that declares its pods and Secrets.
/// </summary>
public sealed class OwnedChildrenTests : IAsyncLifetime
{
    private readonly TestApi _api = new(TimeProvider.System);
    private readonly TaskCompletionSource _rejected = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _leadership = new();
    private Task _running = Task.CompletedTask;

    public ValueTask InitializeAsync()
    {
        var plugin = new PluginContext("site", new(null, "", null, TimeProvider.System, NullLogger.Instance));
        _running = new ControllerRuntime(
            _api, logger: new LineLogger(OnLogLine),
            others: context => new PluginController<ConfigMap, Site>(context, plugin, "site", new(), 2))
            .RunAsync(_leadership.Token);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _leadership.CancelAsync();
        await _running;
        _leadership.Dispose();
    }

    [Fact]
    public async Task Children_are_created_with_name_namespace_and_owner()
    {
        var site = Make("""{"image":"web:1","secret":"s"}""");
        var pod = await _api.Until(() => _api.Find<Pod>("ns", "site"), "the pod");
        Assert.Equal(site.Uid, pod.Metadata.ControllerRef!.Uid);
        var secret = await _api.Until(() => _api.Find<Secret>("ns", "site"), "the secret");
        Assert.Equal("s"u8, secret.Data!["token"]);
    }

    [Fact]
    public async Task A_child_that_was_changed_is_corrected_and_fields_of_others_stay()
    {
        Make("""{"secret":"s"}""");
        var secret = await _api.Until(() => Stored(), "the secret");
        _api.Patch(secret.Key, Parse("""{"data":{"token":"eA==","other":"eQ=="}}"""));
        await _api.Until(() => Data("token") == "s" ? _api : null, "the token is right again");
        Assert.Equal("y", Data("other"));
    }

    [Fact]
    public async Task A_field_that_is_no_longer_declared_is_removed()
    {
        var site = Make("""{"secret":"s","extra":"e"}""");
        await _api.Until(() => Data("extra") == "e" ? _api : null, "both fields");
        _api.Patch(site.Key, Parse("""{"data":{"extra":null}}"""));
        await _api.Until(() => Data("extra") is null ? _api : null, "one field");
        Assert.Equal("s", Data("token"));
    }

    [Fact]
    public async Task A_child_that_is_no_longer_declared_is_deleted_and_the_others_stay()
    {
        var site = Make("""{"image":"web:1","secret":"s"}""");
        await _api.Until(() => _api.Find<Pod>("ns", "site") is null ? null : Stored(), "both children");
        _api.Patch(site.Key, Parse("""{"data":{"secret":null}}"""));
        await _api.Until(() => Stored() is null ? _api : null, "no secret");
        Assert.NotNull(_api.Find<Pod>("ns", "site"));
    }

    [Fact]
    public async Task A_pod_whose_fields_cannot_change_is_replaced()
    {
        var site = Make("""{"image":"web:1","port":"1"}""");
        var first = await _api.Until(() => _api.Find<Pod>("ns", "site"), "the pod");
        _api.Patch(site.Key, Parse("""{"data":{"port":"2"}}"""));
        var second = await _api.Until(
            () => _api.Find<Pod>("ns", "site") is { } pod && pod.Metadata.Uid != first.Metadata.Uid ? pod : null,
            "another pod");
        Assert.Contains("\"2\"", _api.Find(new(Pod.Resource, "ns", "site"))!.ToDocument().ToJsonString());
        Assert.Equal(site.Uid, second.Metadata.ControllerRef!.Uid);
    }

    [Fact]
    public async Task An_invalid_change_leaves_the_running_pod_alone()
    {
        var site = Make("""{"image":"web:1","port":"1"}""");
        var first = await _api.Until(() => _api.Find<Pod>("ns", "site"), "the pod");
        _api.Patch(site.Key, Parse("""{"data":{"image":""}}"""));
        await _rejected.Task.OrTimeoutAsync();
        Assert.Equal(first.Metadata.Uid, _api.Find<Pod>("ns", "site")!.Metadata.Uid);
    }

    [Fact]
    public async Task An_unowned_object_with_the_same_name_is_left_alone_and_reported()
    {
        _api.Create(Secret.Resource, Parse("""{"metadata":{"name":"site"},"data":{"token":"eA=="}}"""));
        Make("""{"image":"web:1","secret":"s"}""");
        var reported = await _api.Until(
            () => _api.All<Event>().FirstOrDefault(item => item.Reason == "CannotOwn"), "the event");
        Assert.Equal(
            "Secret \"site\" exists and is not owned by ConfigMap \"site\": delete it, or give the child"
                + " another name",
            reported.Message);
        await _api.Until(() => _api.Find<Pod>("ns", "site"), "the pod all the same");
        Assert.Equal("x", Data("token"));
    }

    private void OnLogLine(string line)
    {
        if (line.Contains("pods/ns/site was rejected")) _rejected.TrySetResult();
    }

    private ResourceObject Make(string data) =>
        _api.Create(ConfigMap.Resource, Parse($$"""{"metadata":{"name":"site"},"data":{{data}}}"""));

    private ResourceObject? Stored() => _api.Find(new(Secret.Resource, "ns", "site"));

    private string? Data(string key) => Stored()?.As<Secret>().Data?.GetValueOrDefault(key) is { } value
        ? System.Text.Encoding.UTF8.GetString(value) : null;

    private static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;

    private sealed class Site : IReconciler<ConfigMap>
    {
        public static string Name => "site-controller";

        public static Interest Interest => Interest.For<ConfigMap>().Owns<Pod>().Owns<Secret>();

        public Plan Reconcile(ConfigMap site, World world)
        {
            if (site.Metadata.Name != "site") return new();
            var children = ImmutableArray.CreateBuilder<IResource>();
            if (site.Data!.GetValueOrDefault("image") is { } image)
            {
                children.Add(new Manifest(Pod.Resource, new()
                {
                    ["spec"] = new JsonObject
                    {
                        ["containers"] = new JsonArray(new JsonObject
                        {
                            ["name"] = "web",
                            ["image"] = image,
                            ["args"] = new JsonArray(site.Data!.GetValueOrDefault("port") ?? "0"),
                        }),
                    },
                }));
            }

            if (site.Data!.GetValueOrDefault("secret") is { } secret)
            {
                var texts = new JsonObject { ["token"] = secret };
                if (site.Data!.GetValueOrDefault("extra") is { } extra) texts["extra"] = extra;
                children.Add(new Manifest(Secret.Resource, new() { ["stringData"] = texts }));
            }

            return new Plan().Own(site, children.ToArray());
        }
    }
}
