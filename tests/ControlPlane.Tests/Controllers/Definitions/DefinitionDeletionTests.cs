using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Client.Events;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Definitions;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Definitions;

/// <summary>The controllers treat custom objects like built-in ones, and delete them with their CRD.</summary>
public sealed class DefinitionDeletionTests : IAsyncLifetime
{
    private readonly TestApi _api = new(TimeProvider.System);
    private readonly CancellationTokenSource _leadership = new();
    private Task _running = Task.CompletedTask;

    public ValueTask InitializeAsync()
    {
        _running = new ControllerRuntime(_api).RunAsync(_leadership.Token);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _leadership.CancelAsync();
        await _running;
        _leadership.Dispose();
    }

    [Fact]
    public async Task Objects_are_deleted_with_their_definition()
    {
        var kind = Define("Site");
        var free = Create(kind, "free");
        var held = Create(kind, "held", """{"finalizers":["example.test/hold"]}""");
        var definition = new ResourceKey(CustomResourceDefinition.Resource, null, "sites.example.test");
        _api.Delete(definition);
        await _api.Until(() => _api.Find(free.Key) is null ? _api : null, "the free site is gone");
        Assert.NotNull(_api.Find(definition));
        Assert.NotNull(_api.Find(held.Key));

        _api.Patch(held.Key, new() { ["metadata"] = new JsonObject { ["finalizers"] = null } });
        await _api.Until(() => _api.Find(definition) is null ? _api : null, "the definition is gone");
        Assert.Null(_api.Find(held.Key));
    }

    [Fact]
    public async Task Dependents_of_custom_objects_are_deleted_with_the_definition()
    {
        var kind = Define("Site");
        var below = _api.Create(ConfigMap.Resource, Owned("below", Create(kind, "owner")));

        // Only the garbage collector can finalize this object, so its deletion proves that the collector has seen the
        // owner. As in Kubernetes, the collector cannot handle a kind that it never observed.
        var first = Create(kind, "first", """{"finalizers":["foregroundDeletion"]}""");
        _api.Delete(first.Key);
        await _api.Until(() => _api.Find(first.Key) is null ? _api : null, "the kind is followed");
        _api.Delete(new(CustomResourceDefinition.Resource, null, "sites.example.test"));
        await _api.Until(() => _api.Find(below.Key) is null ? _api : null, "the config map is gone");
    }

    [Fact]
    public async Task Dependents_are_collected_if_their_owner_is_deleted_while_its_definition_changes()
    {
        var kind = Define("Site");
        var owner = Create(kind, "owner");
        var below = _api.Create(ConfigMap.Resource, Owned("below", owner));
        var first = Create(kind, "first", """{"finalizers":["foregroundDeletion"]}""");
        _api.Delete(first.Key);
        await _api.Until(() => _api.Find(first.Key) is null ? _api : null, "the kind is followed");

        // The informer that cached the owner never sees its deletion, and the next informer lists after it.
        var never = new TaskCompletionSource().Task;
        _api.DelayOf = resource => resource == kind ? never : Task.CompletedTask;
        _api.Delete(owner.Key);
        _api.Patch(new(CustomResourceDefinition.Resource, null, "sites.example.test"),
            JsonNode.Parse("""{"spec":{"names":{"shortNames":["si"]}}}""")!.AsObject());
        await _api.Until(() => _api.Find(below.Key) is null ? _api : null, "the config map is gone");
    }

    [Fact]
    public async Task An_informer_is_registered_before_it_delivers_its_first_object()
    {
        var site = Create(Define("Site"), "a");
        var informers = new InformerSet(_api, TimeProvider.System, NullLogger.Instance);
        var kinds = new CustomKindInformers(new(_api, informers,
            new EventRecorder(_api, TimeProvider.System, NullLogger.Instance),
            TimeProvider.System, NullLogger.Instance));
        var isFound = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        kinds.OnChange(_ => isFound.TrySetResult(kinds.Find(site.Resource.Kind) is not null));

        _running = Task.WhenAll(_running, informers.RunAsync(_leadership.Token), kinds.RunAsync(_leadership.Token));
        Assert.True(await isFound.Task.OrTimeoutAsync());
    }

    [Fact]
    public async Task A_name_is_taken_over_when_its_definition_is_gone()
    {
        Define("Site");
        Define("Site", "places");
        _api.Delete(new(CustomResourceDefinition.Resource, null, "sites.example.test"));
        await _api.Until(() => _api.Find<CustomResourceDefinition>(null, "places.example.test")!.IsEstablished
            ? _api : null, "the other definition is served");
    }

    [Fact]
    public async Task Dependents_follow_a_custom_owner_and_custom_dependents_follow_theirs()
    {
        var kind = Define("Site");
        var owner = Create(kind, "owner");
        var below = _api.Create(ConfigMap.Resource, Owned("below", owner));
        var dependent = _api.Create(kind, Owned("dependent", below));
        _api.Delete(owner.Key);
        await _api.Until(() => _api.Find(dependent.Key) is null ? _api : null, "the whole family is gone");
        Assert.Null(_api.Find(below.Key));
    }

    [Fact]
    public async Task Deleting_a_namespace_deletes_its_custom_objects()
    {
        var site = Create(Define("Site"), "a");
        var home = new ResourceKey(Namespace.Resource, null, "ns");
        _api.Delete(home);
        await _api.Until(() => _api.Find(home) is null ? _api : null, "the namespace is gone");
        Assert.Null(_api.Find(site.Key));
    }

    private ResourceDescriptor Define(string kind, string plural = "sites")
    {
        var made = _api.Create(CustomResourceDefinition.Resource, (JsonObject)JsonNode.Parse("""
            {"metadata":{"name":"PLURAL.example.test"},"spec":{"group":"example.test","scope":"Namespaced",
            "names":{"plural":"PLURAL","kind":"KIND"},"versions":[{"name":"v1","served":true,
            "storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}
            """.Replace("PLURAL", plural).Replace("KIND", kind))!);
        return CustomDefinition.Read(made)?.Stored ?? made.Resource;
    }

    private ResourceObject Create(ResourceDescriptor kind, string name, string metadata = "{}")
    {
        var document = new JsonObject { ["metadata"] = JsonNode.Parse(metadata) };
        document["metadata"]!["name"] = name;
        return _api.Create(kind, document);
    }

    private static JsonObject Owned(string name, ResourceObject owner) => new()
    {
        ["metadata"] = new JsonObject
        {
            ["name"] = name,
            ["ownerReferences"] = new JsonArray(new JsonObject
            {
                ["apiVersion"] = owner.Resource.Kind.ApiVersion,
                ["kind"] = owner.Resource.Kind.Kind,
                ["name"] = owner.Name,
                ["uid"] = owner.Uid,
            }),
        },
    };
}
