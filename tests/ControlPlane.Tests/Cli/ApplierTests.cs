using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Applying;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.Client.Http;

namespace ControlPlane.Tests.Cli;

public sealed class ApplierTests : IDisposable
{
    private const string Yaml = "apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: pi\nspec:\n  parallelism: 2\n";
    private const string NotFound =
        """{"kind":"Status","message":"jobs.batch \"pi\" not found","reason":"NotFound","code":404}""";
    private const string Conflict = """{"kind":"Status","message":"modified","reason":"Conflict","code":409}""";

    private readonly FakeServers _servers = new();
    private readonly ApiConnection _connection;

    public ApplierTests() => _connection = new(ClientConfig.ForToken("https://s", "t"), _servers);

    [Fact]
    public async Task A_missing_object_is_created_with_the_last_applied_annotation()
    {
        _servers.Respond("s", HttpStatusCode.NotFound, NotFound).Respond("s", HttpStatusCode.Created, Stored(2, 7));
        Assert.Equal("job.batch/pi created", (await ApplyAsync(Yaml)).ToString());
        Assert.Equal(
            "POST https://s/apis/batch/v1/namespaces/demo/jobs?fieldManager=kubectl-client-side-apply&fieldValidation=Strict", _servers.Requests[1]);
        Assert.Equal(LastApplied.Annotate(Sent(2)).ToJsonString(), _servers.Sent[1].Body);
    }

    [Fact]
    public async Task An_unchanged_object_is_not_written()
    {
        _servers.Respond("s", HttpStatusCode.OK, Stored(2, 7));
        Assert.Equal("job.batch/pi unchanged", (await ApplyAsync(Yaml)).ToString());
        Assert.Single(_servers.Requests);
    }

    [Fact]
    public async Task A_patch_outlasts_the_status_writes_of_a_rollout()
    {
        for (var version = 1; version <= 8; version++)
        {
            _servers.Respond("s", HttpStatusCode.OK, Stored(1, version));
            _servers.Respond("s", HttpStatusCode.Conflict, Conflict);
        }

        _servers.Respond("s", HttpStatusCode.OK, Stored(1, 9)).Respond("s", HttpStatusCode.OK, Stored(2, 10));
        Assert.Equal("job.batch/pi configured", (await ApplyAsync(Yaml)).ToString());
    }

    [Fact]
    public async Task A_patch_carries_its_resourceVersion_and_is_recomputed_after_a_conflict()
    {
        _servers.Respond("s", HttpStatusCode.OK, Stored(1, 7)).Respond("s", HttpStatusCode.Conflict, Conflict)
            .Respond("s", HttpStatusCode.OK, Stored(1, 8)).Respond("s", HttpStatusCode.OK, Stored(2, 9));
        Assert.Equal("job.batch/pi configured", (await ApplyAsync(Yaml)).ToString());
        Assert.Equal(["GET", "PATCH", "GET", "PATCH"], _servers.Requests.Select(asked => asked.Split(' ')[0]));
        var patch = JsonNode.Parse(_servers.Sent[3].Body)!;
        Assert.Equal("""{"parallelism":2}""", patch["spec"]!.ToJsonString());
        Assert.Equal("8", patch["metadata"]!["resourceVersion"]!.GetValue<string>());
        Assert.Equal("application/merge-patch+json", _servers.Sent[3].ContentType);
    }

    [Theory]
    [InlineData("""{"kind":"Status","message":"Job.batch \"pi\" is invalid","reason":"Invalid","code":422,"details":{"causes":[{"field":"spec.parallelism","message":"m","reason":"r"}]}}""")]
    [InlineData("""{"kind":"Status","message":"strict decoding error: unknown field \"spec.parallelism\"","reason":"BadRequest","code":400}""")]
    [InlineData("""{"kind":"Status","message":"json: cannot unmarshal string into field spec.parallelism of type int32","reason":"BadRequest","code":400}""")]
    public async Task A_rejected_field_is_found_in_the_file(string status)
    {
        _servers.Respond("s", HttpStatusCode.NotFound, NotFound).Respond("s", HttpStatusCode.BadRequest, status);
        var rejection = await Assert.ThrowsAsync<ApiException>(() => ApplyAsync(Yaml));
        Assert.StartsWith("x.yaml:6: ", rejection.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("apiVersion: batch/v1\nkind: Job\nmetadata:\n  generateName: x-\n",
        "x.yaml:3: metadata.name is missing; apply needs a fixed name: replace generateName with name")]
    [InlineData("apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: x\n  namespace: other\n",
        "x.yaml:5: the file specifies namespace \"other\", the command line \"demo\"")]
    [InlineData("apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: \"a\\u0000b\"\n",
        "x.yaml:4: metadata.name has a NUL character; remove it")]
    public async Task An_invalid_manifest_is_rejected_before_any_request(string yaml, string expected)
    {
        var rejection = await Assert.ThrowsAsync<ManifestException>(() => ApplyAsync(yaml));
        Assert.StartsWith(expected, rejection.Message, StringComparison.Ordinal);
        Assert.Empty(_servers.Requests);
    }

    [Fact]
    public async Task An_export_is_created_without_the_old_objects_identity_and_without_nulls()
    {
        _servers.Respond("s", HttpStatusCode.NotFound, NotFound).Respond("s", HttpStatusCode.Created, Stored(1, 5));
        await ApplyAsync("apiVersion: batch/v1\nkind: Job\n"
            + "metadata: {name: pi, resourceVersion: '9', uid: old, labels: {a: null, b: c}}\n");
        var metadata = JsonNode.Parse(_servers.Sent[^1].Body)!["metadata"]!.AsObject();
        Assert.Equal(["name", "labels", "namespace", "annotations"], metadata.Select(field => field.Key));
        Assert.Equal("""{"b":"c"}""", metadata["labels"]!.ToJsonString());
    }

    public void Dispose() => _connection.Dispose();

    private Task<Applied> ApplyAsync(string yaml)
    {
        var document = YamlDocuments.Read(yaml, "x.yaml")[0];
        var applier = new Applier(new HttpResourceClient(_connection), new ResourceDiscovery(_connection).ServedAsync,
            "demo")
        { IsNamespaceFixed = true };
        return applier.ApplyAsync(new((JsonObject)document.Root, document), CancellationToken.None);
    }

    private static JsonObject Sent(int parallelism) =>
        (JsonObject)JsonNode.Parse($$$"""{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"pi","namespace":"demo"},"spec":{"parallelism":{{{parallelism}}} } }""")!;

    // The object as stored: the user's manifest with the annotation and server-populated fields.
    private static string Stored(int parallelism, long revision)
    {
        var stored = LastApplied.Annotate(Sent(parallelism));
        stored["metadata"]!["resourceVersion"] = $"{revision}";
        stored["metadata"]!["uid"] = "u";
        stored["spec"]!["backoffLimit"] = 6;
        return stored.ToJsonString();
    }
}
