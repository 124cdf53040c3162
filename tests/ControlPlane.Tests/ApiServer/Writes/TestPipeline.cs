using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>A pipeline over an in-memory store, with a stopped clock and sequential IDs.</summary>
internal sealed class TestPipeline(AdmissionPlugin? plugin) : IAsyncDisposable
{
    public LocalStore Store { get; } = new();

    public ConcurrentQueue<string> Log { get; } = [];

    public ApiPipeline Pipeline => field ??= new(
        Store, KindTable.Served, new FakeTimeProvider(), new TestApi.SequentialIds(), new NodeLossTimes(),
        new LineLogger(Log.Enqueue), plugin);

    public FakeTimeProvider Time => (FakeTimeProvider)Pipeline.Context.Time;

    /// <param name="plugin">Appended to the admission chain.</param>
    public static async Task<TestPipeline> StartAsync(AdmissionPlugin? plugin = null)
    {
        var api = new TestPipeline(plugin);
        await api.CreateAsync(Namespace.Resource, "default", "spec: {}");
        return api;
    }

    public static WriteRequest Request(Caller? caller = null) =>
        new(caller ?? Caller.Server, FieldValidation.Strict, DryRun: false, []);

    /// <param name="members">The members of a YAML flow mapping, without braces.</param>
    public static JsonObject Parse(string members) =>
        JsonNode.Parse(YamlDocuments.Read($"{{{members}}}", "test")[0].Root.ToJsonString())!.AsObject();

    /// <summary>Creates an object, by default in the namespace <c>default</c>.</summary>
    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource, string name, string members, WriteRequest? request = null)
    {
        var document = Parse($"apiVersion: {resource.Kind.ApiVersion}, kind: {resource.Kind.Kind}, {members}");
        document.Metadata()["name"] = name;
        var @namespace = resource.IsNamespaced ? document.TextOrNull("metadata", "namespace") ?? "default" : null;
        return Pipeline.CreateAsync(
            resource, @namespace, () => document.DeepClone().AsObject(), request ?? Request(), default);
    }

    public Task<ResourceObject> PatchAsync(
        ResourceKey key, string members, WriteRequest? request = null, string? subresource = null) =>
        Pipeline.PatchAsync(key, subresource, PatchKind.Merge, Parse(members), request ?? Request(), default);

    /// <summary>Changes an object without admission, as if an earlier release had stored it so.</summary>
    public async Task OverwriteAsync(ResourceObject stored, Action<JsonObject> change)
    {
        var document = stored.ToDocument();
        change(document);
        var key = ObjectKeys.Of(stored.Resource, stored.Namespace, stored.Name);
        var put = new Operation.Put(key, StoredForm.Encode(document), LeaseId.None);
        await Store.ProposeAsync(new Transaction([], [put], []), default);
    }

    public ValueTask DisposeAsync() => Pipeline.DisposeAsync();
}
