using System.Buffers.Binary;
using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>
/// Exchanges protobuf with kube-apiserver, whose bytes are those of a Go client. <c>CRD_MANIFESTS</c> names a directory
/// with further CRDs.
/// </summary>
public sealed class ProtobufDifferentialTests(SharedServers shared, ITestOutputHelper output)
    : IClassFixture<SharedServers>
{
    private const string Protobuf = "application/vnd.kubernetes.protobuf";
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const bool Real = true, Ours = false;

    private readonly ServerPair _servers = shared.Pair;

    [SlowFact]
    public async Task Each_server_reads_the_others_CRDs_unchanged()
    {
        await _servers.StartAsync();
        var generated = Enumerable.Range(0, 8).Select(seed => RandomDefinitions.Create(seed));
        foreach (var definition in generated.Concat(FromManifests()))
        {
            var path = await EstablishAsync(definition);
            var (real, ours) = await _servers.SendAsync(HttpMethod.Get, path, null);
            var realBytes = await ExchangeAsync(Real, HttpMethod.Get, path);
            AssertEqual(real.Body, ProtobufTranscoder.Decode(realBytes));
            var echoed = await ExchangeAsync(Real, HttpMethod.Put, path, ProtobufTranscoder.TryEncode(real.Body));
            AssertEqual(real.Body, ProtobufTranscoder.Decode(echoed));

            AssertEqual(real.Body["spec"], ours.Body["spec"]);
            await ExchangeAsync(Ours, HttpMethod.Put, path, await ExchangeAsync(Ours, HttpMethod.Get, path));
            AssertEqual(ours.Body, (await _servers.SendAsync(HttpMethod.Get, path, null)).Ours.Body);
            output.WriteLine($"{definition.Text("metadata", "name")}: {realBytes.Length} bytes");
        }
    }

    [SlowFact]
    public async Task Kubernetes_finds_the_unsupported_keywords_in_our_encoding()
    {
        await _servers.StartAsync();
        var definition = RandomDefinitions.Around("refs", RandomDefinitions.UnsupportedKeywords());
        var (asJson, _) = await _servers.SendAsync(HttpMethod.Post, Definitions, definition);
        using var response = await _servers.SendRawAsync(
            Real, HttpMethod.Post, Definitions, Protobuf, ProtobufTranscoder.TryEncode(definition));
        var status = ProtobufTranscoder.Decode(await response.Content.ReadAsByteArrayAsync(Token));
        Assert.Contains("$ref is not supported", status.Text("message"));
        Assert.Equal(asJson.Body.Text("message"), status.Text("message"));
    }

    [SlowFact]
    public async Task A_Go_client_manages_a_CRD_whose_objects_keep_every_field()
    {
        await _servers.StartAsync();
        var definition = RandomDefinitions.Around("tasks", Seeds.Parse("""
            {type: array, items: {type: object, properties: {
              free: {x-kubernetes-preserve-unknown-fields: true}, port: {x-kubernetes-int-or-string: true},
              env: {type: object, additionalProperties: {type: string, nullable: true}}}}}
            """));
        var name = definition.Text("metadata", "name");
        var path = $"{Definitions}/{name}";
        var selected = $"{Definitions}?fieldSelector=metadata.name={name}";
        var ofGo = await ExchangeAsync(
            Real, HttpMethod.Post, $"{Definitions}?dryRun=All", ProtobufTranscoder.TryEncode(definition));
        var created = ProtobufTranscoder.Decode(await ExchangeAsync(Ours, HttpMethod.Post, Definitions, ofGo));

        const string Objects = $"/apis/{RandomDefinitions.Group}/v1/tasks";
        var task = Seeds.Parse("{metadata: {name: a}, spec: [{free: {a: [1]}, port: http, env: {a: b, c: null}}]}");
        Assert.Equal(201, (await _servers.SendAsync(HttpMethod.Post, Objects, task)).Ours.Code);
        foreach (var target in (string[])[path, $"{path}/status"])
        {
            var read = await ExchangeAsync(Ours, HttpMethod.Get, target);
            var written = ProtobufTranscoder.Decode(await ExchangeAsync(Ours, HttpMethod.Put, target, read));
            Assert.Equal(1, written.Number("metadata", "generation"));
            Assert.Equal(["v1"], written.Texts("status", "storedVersions"));
        }

        var labels = Seeds.Parse("{metadata: {labels: {a: b}}}");
        var (_, rewritten) = await _servers.SendAsync(HttpMethod.Patch, $"{Objects}/a", labels);
        AssertEqual(task["spec"], rewritten.Body["spec"]);
        var list = ProtobufTranscoder.Decode(await ExchangeAsync(Ours, HttpMethod.Get, selected));
        AssertEqual(created["spec"], Assert.Single(list.Items("items"))["spec"]);
        AssertEqual(created["spec"], (await FirstEventAsync($"{selected}&watch=true"))["spec"]);
        await ExchangeAsync(Ours, HttpMethod.Delete, selected);
    }

    [SlowFact]
    public async Task Every_kind_is_listed_and_watched_in_every_encoding_that_the_manual_promises()
    {
        await _servers.StartAsync();
        string[] types = [Protobuf, "application/yaml", "application/json;as=Table;v=v1;g=meta.k8s.io"];
        foreach (var resource in KindTable.Served.All.Where(one => one.Verbs.Contains("watch")))
        {
            var path = resource.Path(ServerPair.Namespace);
            var requests = types.Select(type => (type, "?limit=1")).Append((Protobuf, "?watch=true"));
            foreach (var (type, query) in requests)
            {
                using var response = await _servers.SendRawAsync(Ours, HttpMethod.Get, path + query, type);
                Assert.True(response.StatusCode == HttpStatusCode.OK, $"{path}{query} as {type}: {response}");
                Assert.StartsWith(response.Content.Headers.ContentType!.MediaType!, type);
            }
        }
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private static void AssertEqual(JsonNode? expected, JsonNode? actual)
    {
        if (JsonNode.DeepEquals(expected, actual)) return;
        if (expected is JsonObject left && actual is JsonObject right)
        {
            foreach (var (name, _) in left.Concat(right)) AssertEqual(left[name], right[name]);
        }
        else if (expected is JsonArray items && actual is JsonArray others)
        {
            foreach (var (item, other) in items.Zip(others)) AssertEqual(item, other);
        }

        Assert.Fail($"{(expected ?? actual)!.GetPath()}: {expected?.ToJsonString()} became {actual?.ToJsonString()}");
    }

    private static IEnumerable<JsonObject> FromManifests()
    {
        var directory = Environment.GetEnvironmentVariable("CRD_MANIFESTS")
            ?? Path.Combine(AppContext.BaseDirectory, "examples");
        return Directory.GetFiles(directory, "*.yaml")
            .SelectMany(file => YamlDocuments.Read(File.ReadAllText(file), file))
            .Select(document => document.Root.AsObject())
            .Where(document => document.Text("kind") == "CustomResourceDefinition");
    }

    private async Task<string> EstablishAsync(JsonObject definition)
    {
        await _servers.CreateAsync(definition);
        var path = $"{Definitions}/{definition.Text("metadata", "name")}";
        // Kubernetes' controllers write each condition separately.
        var isProtected = definition.Text("spec", "group").EndsWith(".k8s.io");
        await Eventually.BecomesAsync(() => _servers.SendAsync(HttpMethod.Get, path, null),
            both => both.Real.Body.Items("status", "conditions").Count(one => one.Text("status") == "True")
                == (isProtected ? 3 : 2));
        return path;
    }

    private async Task<byte[]> ExchangeAsync(bool isReal, HttpMethod method, string path, byte[]? body = null)
    {
        using var response = await _servers.SendRawAsync(isReal, method, path, Protobuf, body);
        var bytes = await response.Content.ReadAsByteArrayAsync(Token);
        Assert.True(response.IsSuccessStatusCode, $"{method} {path}: {System.Text.Encoding.UTF8.GetString(bytes)}");
        Assert.Equal(Protobuf, response.Content.Headers.ContentType?.MediaType);
        return bytes;
    }

    private async Task<JsonObject> FirstEventAsync(string path)
    {
        using var response = await _servers.SendRawAsync(Ours, HttpMethod.Get, path, Protobuf);
        await using var stream = await response.Content.ReadAsStreamAsync(Token);
        var length = new byte[4];
        await stream.ReadExactlyAsync(length, Token);
        var frame = new byte[BinaryPrimitives.ReadInt32BigEndian(length)];
        await stream.ReadExactlyAsync(frame, Token);
        return ProtobufTranscoder.Decode(frame.AsSpan(frame.AsSpan().IndexOf(ProtobufTranscoder.Magic)));
    }
}
