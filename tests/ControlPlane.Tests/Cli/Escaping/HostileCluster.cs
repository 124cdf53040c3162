using System.Net;
using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Wire;
using ControlPlane.Apps.Releases;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.Apps;
using ControlPlane.Tests.Controllers.Robustness;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Cli.Escaping;

/// <summary>
/// An API server whose objects have <see cref="Text"/> in every field that accepts it. No controller or agent runs: a
/// proxy in front of the server supplies logs, usage history and the results of operations.
/// </summary>
public sealed class HostileCluster : IAsyncLifetime
{
    /// <summary>Starts each line that <see cref="Text"/> would forge.</summary>
    public const string Marker = "FORGED";

    public const string OrdinaryText = "é日本";

    public const string Text =
        $"x\n{Marker}\r\n  {Marker} {OrdinaryText}\e[8m\a\b\t\u007f\u0085\u009b\u2028\u2029\u202e\u2066x";

    /// <summary>The kubeconfig context in which every request fails with an error that quotes the text.</summary>
    public const string RejectedContext = "rejected";

    /// <summary>Every container's log: a byte order mark, control characters and invalid UTF-8.</summary>
    public static readonly byte[] Log = [0xef, 0xbb, 0xbf, .. "\e[31mred\r\n\0"u8, 0xff, 0xc3];

    // Reaches the fields of conditions, owner references and containers.
    private const int DepthMax = 3;

    // Get and describe treat all kinds alike. These are the ones for which some command has its own code.
    private static readonly string[] ExampleFiles = ["configmap", "pi-job", "deployment", "workflow", "workflowrun"];

    private readonly ServerFixture _server = new();
    private readonly Scratch _scratch = new();
    private WebApplication _proxy = null!;

    public string Kubeconfig => _scratch["kubeconfig"];

    /// <summary>A directory with the files that the commands read.</summary>
    public string Files => _scratch.DirectoryPath;

    private IResourceClient Client => _server.Host.Client;

    public async ValueTask InitializeAsync()
    {
        await _server.InitializeAsync();
        await CreateObjectsAsync();
        _proxy = WebServers.CreateBuilder(
            NullLoggerFactory.Instance, TimeSpan.Zero, kestrel => kestrel.Listen(IPAddress.Loopback, 0)).Build();
        _proxy.Run(ServeAsync);
        await _proxy.StartAsync();
        File.WriteAllText(Kubeconfig, $$$"""
            current-context: admin
            clusters: [{name: c, cluster: {server: "{{{_proxy.Urls.Single()}}}"}}]
            users: [{name: admin, user: {token: admin}}, {name: other, user: {token: {{{RejectedContext}}} }}]
            contexts:
            - {name: admin, context: {cluster: c, user: admin}}
            - {name: {{{RejectedContext}}}, context: {cluster: c, user: other}}
            """);
        WriteFiles(_scratch);
    }

    /// <summary>Writes the files that the command lines of <see cref="EscapingTests"/> name.</summary>
    internal static void WriteFiles(Scratch scratch)
    {
        File.WriteAllText(scratch["job.yaml"], "{apiVersion: batch/v1, kind: Job, metadata: {name: pi}}");
        File.WriteAllText(scratch["marathon.json"], Parse("{id: a, cmd: $TEXT, $TEXT: 1}").ToJsonString());
        File.WriteAllBytes(scratch["image.tar"], TestImage.Layer(
            TestImage.Text("manifest.json", """[{"Config": "config.json", "Layers": []}]"""),
            TestImage.Text("config.json", """{"os": "linux", "rootfs": {"type": "layers", "diff_ids": []}}""")));
    }

    public async ValueTask DisposeAsync()
    {
        await _proxy.DisposeAsync();
        await _server.DisposeAsync();
        _scratch.Dispose();
    }

    private async Task CreateObjectsAsync()
    {
        var created = new Dictionary<string, ResourceObject>();
        foreach (var path in ExampleFiles.Select(name => $"manifests/examples/{name}.yaml"))
        {
            var example = (JsonObject)YamlDocuments.Read(Repository.Read(path), path)[0].Root!;
            created[example.Text("kind")] = await CreateHostileAsync(example);
        }

        await CreateHostileAsync(Parse("{kind: Node, metadata: {name: n1}}"));
        var pod = await CreateHostileAsync(
            Parse("{kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: i}]}}"));
        await CreateHostileAsync(Parse($$$"""
            {kind: Event, metadata: {name: e}, type: Warning, reason: $TEXT, message: $TEXT,
              involvedObject: {kind: Job, name: pi, namespace: default, uid: "{{{created["Job"].Uid}}}"}}
            """), generates: false);
        await PatchAsync(pod.Key, "status", """
            status: {conditions: [{type: PodScheduled, status: "False", message: $TEXT}]}
            """);
        await PatchAsync(created["Deployment"].Key, null, """
            metadata:
              labels: {controlplane.dev/app: web}
              ownerReferences: [{apiVersion: v1, kind: $TEXT, name: $TEXT, uid: "1", controller: true}]
            """);
        await CreateAppAsync();
    }

    private async Task CreateAppAsync()
    {
        var release = Parse("""
            kind: ConfigMap
            metadata: {name: web.v1, labels: {controlplane.dev/app: web, controlplane.dev/release: "1"}}
            """);
        var record = Parse("{number: 1, description: $TEXT, user: $TEXT, image: $TEXT, processes: {'': $TEXT}}");
        release["data"] = new JsonObject { ["release.json"] = record.ToJsonString() };
        release["apiVersion"] = "v1";
        await AppRig.RecordAsync(new AppStore(Client, "default", "web"), release);
        await CreateHostileAsync(
            Parse("{kind: Secret, metadata: {name: web-env}, stringData: {KEY: $TEXT}}"), generates: false);
    }

    private async Task<ResourceObject> CreateHostileAsync(JsonObject document, bool generates = true)
    {
        var resource = KindTable.Served.All.First(one => one.Kind.Kind == document.Text("kind"));
        var @namespace = resource.IsNamespaced ? "default" : null;
        document["apiVersion"] = resource.Kind.ApiVersion;
        if (!generates) return await CreateAsync(document, WriteQuery.Default);

        var dryRun = new WriteQuery("test", true);
        var generator = new VariantGenerator(SchemaCatalog.BuiltIn.Of(resource), new Random(1));
        var fields = generator.Paths().Where(IsText).ToLookup(path => path[0].Name == "status");
        document = await FillAsync(document, generator, fields[false], one => CreateAsync(one, dryRun));
        var stored = await CreateAsync(document, WriteQuery.Default);
        if (!resource.HasSubresource("status")) return stored;

        document = await FillAsync(stored.ToDocument(), generator, fields[true], one => ReportAsync(one, dryRun));
        return await ReportAsync(document, WriteQuery.Default);

        Task<ResourceObject> CreateAsync(JsonObject one, WriteQuery query) =>
            Client.CreateAsync(resource, @namespace, JsonBytes.Of(one), query, default);

        Task<ResourceObject> ReportAsync(JsonObject one, WriteQuery query) => Client.UpdateAsync(
            new(resource, @namespace, one.Text("metadata", "name")), "status", JsonBytes.Of(one), query, default);
    }

    private static bool IsText(SchemaField[] path)
    {
        var node = path[^1].Node;
        return path.Length <= DepthMax && (node.Element?.Node ?? node).Type == SchemaType.String
            && path[^1].EnumValues.IsEmpty && !path.Any(field => field.Name is "managedFields" or "phase");
    }

    // Sets one field after another, and keeps each that the server accepts.
    private static async Task<JsonObject> FillAsync(
        JsonObject document, VariantGenerator generator, IEnumerable<SchemaField[]> paths, Func<JsonObject, Task> write)
    {
        foreach (var path in paths)
        {
            var candidate = (JsonObject)document.DeepClone();
            generator.Set(candidate, path, FieldState.Present)[path[^1].Name] = path[^1].Node.Type switch
            {
                SchemaType.Array => new JsonArray(Text),
                SchemaType.Map => new JsonObject { ["first"] = Text, ["second"] = Text },
                _ => (JsonNode)Text,
            };
            var error = await Record.ExceptionAsync(() => write(candidate));
            if (error is null) document = candidate;
            else Assert.IsType<ApiException>(error);
        }

        return document;
    }

    private Task PatchAsync(ResourceKey key, string? subresource, string patch) =>
        Client.PatchAsync(key, subresource, PatchKind.Merge, JsonBytes.Of(Parse(patch)), WriteQuery.Default, default);

    private static JsonObject Parse(string yaml) =>
        (JsonObject)YamlDocuments.Read(yaml.Replace("$TEXT", JsonSerializer.Serialize(Text)), "test")[0].Root!;

    private async Task ServeAsync(HttpContext http)
    {
        var path = http.Request.Path.Value!;
        if (http.Request.Headers.Authorization == $"Bearer {RejectedContext}")
        {
            http.Response.StatusCode = 403;
            // A Status, and also an error of the image registry.
            await RespondAsync(http, """
                {kind: Status, status: Failure, code: 403, reason: Forbidden, message: $TEXT,
                  errors: [{message: $TEXT}]}
                """);
        }
        else if (path.EndsWith("/log", StringComparison.Ordinal))
        {
            await http.Response.Body.WriteAsync(Log);
        }
        else if (path == UsageHistoryReport.Path)
        {
            await RespondAsync(http, $$"""
                missingNodes: []
                series:
                - {node: n1, namespace: default, workload: Deployment/web, container: web, samples: [
                    {time: {{DateTimeOffset.UtcNow.ToUnixTimeSeconds()}}, seconds: 300, cpuMilli: 500, memoryBytes: 1}]}
                """);
        }
        else
        {
            await ForwardAsync(http);
        }
    }

    private static Task RespondAsync(HttpContext http, string yaml)
    {
        http.Response.ContentType = "application/json";
        return http.Response.WriteAsync(Parse(yaml).ToJsonString());
    }

    private async Task ForwardAsync(HttpContext http)
    {
        using var request = new HttpRequestMessage(
            new HttpMethod(http.Request.Method), $"{http.Request.Path}{http.Request.QueryString}");
        request.Headers.TryAddWithoutValidation("Accept", http.Request.Headers.Accept.ToString());
        if (http.Request.ContentType is { } type)
        {
            request.Content = new StreamContent(http.Request.Body);
            request.Content.Headers.ContentType = MediaTypeHeaderValue.Parse(type);
        }

        using var response =
            await _server.Admin.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, http.RequestAborted);
        http.Response.StatusCode = (int)response.StatusCode;
        http.Response.ContentType = response.Content.Headers.ContentType?.ToString();
        if (response.StatusCode == HttpStatusCode.Created)
        {
            await FailAsync(JsonNode.Parse(await response.Content.ReadAsByteArrayAsync())!);
        }

        await http.Response.Body.FlushAsync(http.RequestAborted);
        await response.Content.CopyToAsync(http.Response.Body, http.RequestAborted);
    }

    // Does what the controller of a run or a volume operation would do: reports progress, and then a failure.
    private async Task FailAsync(JsonNode created)
    {
        var resource = KindTable.Served.All.First(one => one.Kind.Kind == created.Text("kind"));
        if (resource.Group != "controlplane.dev") return;
        var key = new ResourceKey(resource, "default", created.Text("metadata", "name"));
        foreach (var phase in (string[])["Running", "Failed"])
        {
            await PatchAsync(key, "status", $$"""
                status:
                  phase: {{phase}}
                  message: $TEXT
                  attempt: 1
                  completionTime: {{(phase == "Failed" ? "'2026-01-01T00:00:00Z'" : "null")}}
                  steps: [{name: export, phase: {{phase}}, message: $TEXT}]
                """);
        }
    }
}
