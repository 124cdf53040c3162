using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Auditing;

public sealed class AuditTests : IAsyncDisposable
{
    private const string Secrets = "/api/v1/namespaces/default/secrets";
    private const string Secret = """{"metadata":{"name":"a"},"stringData":{"password":"hunter2"}}""";

    private readonly Channel<string> _lines = Channel.CreateUnbounded<string>();
    private readonly HttpClient _client = new();
    private readonly Scratch _scratch = new();
    private ApiServerHost? _host;
    private bool _isDiskFull;

    [Theory]
    [InlineData("users: [ann]", true)]
    [InlineData("users: [bob]", false)]
    [InlineData("userGroups: [ops, dev], verbs: [get]", true)]
    [InlineData("userGroups: [ops]", false)]
    [InlineData("verbs: [list]", false)]
    [InlineData("namespaces: ['']", false)]
    [InlineData("namespaces: [shop], resources: [{}]", true)]
    [InlineData("resources: [{group: apps}]", false)]
    [InlineData("resources: [{resources: [pods]}]", false)]
    [InlineData("resources: [{resources: [pods/*]}]", true)]
    [InlineData("resources: [{resources: ['*/log'], resourceNames: [web]}]", true)]
    [InlineData("resources: [{resources: [pods/log], resourceNames: [db]}]", false)]
    [InlineData("nonResourceURLs: ['*']", false)]
    public void A_rule_selects_a_request_by_all_of_its_fields(string fields, bool isSelected) =>
        Assert.Equal(isSelected, PolicyOf($"{{level: Metadata, {fields}}}").RuleFor(
            new("ann", ["dev"]), new AccessRequest("get", "", "pods", "log", "shop", "web", "")) is not null);

    [Theory]
    [InlineData("", "rules: []: expected at least one rule")]
    [InlineData("{level: All}", "rules[0].level: \"All\": expected one of None, Metadata")]
    [InlineData("{level: None, user: [ann]}", "rules[0].user: unknown field")]
    [InlineData("{level: None, users: ann}", "rules[0].users: \"ann\": expected a list")]
    [InlineData("{level: None, nonResourceURLs: ['/a*b']}", "rules[0].nonResourceURLs[0]: \"/a*b\"")]
    [InlineData("{level: None, resources: [{group: apps/v1}]}", "rules[0].resources[0].group: \"apps/v1\"")]
    public void An_invalid_policy_is_rejected_with_its_field(string rules, string error) =>
        Assert.StartsWith(error, Assert.Throws<FormatException>(() => PolicyOf(rules)).Message);

    [Theory]
    [InlineData("POST", Secrets + "?dryRun=All", """{"metadata":{"name":"b"},"data":{"k":"aHVudGVyMg=="}}""", 201)]
    [InlineData("PATCH", Secrets + "/a", """{"data":{"password":["hunter2"]}}""", 422)]
    [InlineData("GET", Secrets, null, 200)]
    [InlineData("DELETE", Secrets, null, 200)]
    [InlineData("POST", "/apis/authentication.k8s.io/v1/tokenreviews", """{"spec":{"token":"hunter2"}}""", 201)]
    [InlineData("GET", "/hubs/events?ACCESS_token=hunter2", null, 400)]
    public async Task A_catch_all_rule_logs_no_credential(string method, string path, string? body, int code)
    {
        await StartAsync("{level: RequestResponse}");
        var created = await SendAsync("POST", Secrets, Secret);
        var sent = await SendAsync(method, path, body);
        Assert.Equal(("a", code), (created.Text("objectRef", "name"), sent.Number("responseStatus", "code")));
        Assert.DoesNotMatch("hunter2|aHVudGVyM", $"{created}{sent}");
    }

    [Fact]
    public async Task A_rule_that_names_secrets_logs_their_bodies()
    {
        await StartAsync("{level: RequestResponse, resources: [{resources: [secrets]}], omitManagedFields: true}");
        var created = await SendAsync("POST", Secrets, Secret);
        Assert.Equal("hunter2", created.Text("requestObject", "stringData", "password"));
        Assert.Equal("aHVudGVyMg==", created.Text("responseObject", "data", "password"));
        Assert.Null(created.At("responseObject", "metadata", "managedFields"));
        Assert.Single((await SendAsync("GET", Secrets)).Items("responseObject", "items"));
    }

    [Theory]
    [InlineData(Secrets, "")]
    [InlineData("/hubs/events?kind=Secret", "hub")]
    public async Task A_denial_names_both_users_of_an_impersonation(string path, string via)
    {
        await StartAsync("{level: Metadata, users: [admin], resources: [{}]}");
        _client.DefaultRequestHeaders.Add("Impersonate-User", "ann");
        var entry = await SendAsync("GET", path);
        Assert.Equal(("admin", "ann"), (entry.Text("user", "username"), entry.Text("impersonatedUser", "username")));
        Assert.Equal("forbid", entry.Text("annotations", "authorization.k8s.io/decision"));
        Assert.Equal(via, entry.Text("annotations", "controlplane.dev/via"));
        Assert.Equal(["127.0.0.1"], entry.Texts("sourceIPs"));
    }

    [Theory]
    [InlineData(HttpTransportType.WebSockets)]
    [InlineData(HttpTransportType.ServerSentEvents)]
    [InlineData(HttpTransportType.LongPolling)]
    public async Task A_hub_stream_is_served_and_logged_on_every_transport(HttpTransportType transport)
    {
        await StartAsync("{level: Metadata, resources: [{resources: [secrets]}]}");
        await using var hub = new HubConnectionBuilder().WithUrl(new Uri(_host!.Addresses[0], "/hubs/watch"), transport,
            options => options.Headers["Authorization"] = $"Bearer {ServerFixture.AdminToken}").Build();
        using var timeout = TestTimeout.CreateSource();
        await hub.StartAsync(timeout.Token);
        var events = hub.StreamAsync<JsonObject>("Watch", new JsonObject { ["kind"] = "Secret" }, timeout.Token);
        Assert.Equal("BOOKMARK", (await events.FirstAsync(timeout.Token)).Text("type"));
        Assert.Contains("\"secrets\"", await _lines.Reader.ReadAsync(timeout.Token));
    }

    [Theory]
    [InlineData("GET", "manifests/1", "get", ServerFixture.NobodyToken, "forbid")]
    [InlineData("POST", "blobs/uploads/", "create", ServerFixture.NobodyToken, "forbid")]
    [InlineData("GET", "tags/list", "list", ServerFixture.AdminToken, "allow")]
    public async Task A_registry_request_is_logged_as_the_permission_that_it_needs(
        string method, string path, string verb, string token, string decision)
    {
        await StartAsync("{level: Metadata, namespaces: [default], resources: [{group: controlplane.dev}]}");
        _client.DefaultRequestHeaders.Authorization = new("Bearer", token);
        var entry = await SendAsync(method, $"/v2/default/web/{path}");
        Assert.Equal((verb, "imagetags", "default"),
            (entry.Text("verb"), entry.Text("objectRef", "resource"), entry.Text("objectRef", "namespace")));
        Assert.Equal(decision, entry.Text("annotations", "authorization.k8s.io/decision"));
        Assert.Equal("registry", entry.Text("annotations", "controlplane.dev/via"));
    }

    [Fact]
    public async Task A_client_can_choose_the_audit_ID()
    {
        await StartAsync("{level: Metadata}");
        _client.DefaultRequestHeaders.Add("Audit-ID", "mine");
        Assert.Equal("mine", (await SendAsync("GET", Secrets)).Text("auditID"));
    }

    [Fact]
    public async Task The_status_of_a_failure_has_its_details()
    {
        await StartAsync("{level: Metadata}");
        var entry = await SendAsync("GET", $"{Secrets}/absent");
        Assert.Equal("""{"name":"absent","kind":"secrets"}""", entry["responseStatus"]!["details"]!.ToJsonString());
    }

    [Fact]
    public async Task A_rejected_token_is_logged()
    {
        await StartAsync("{level: Metadata}");
        _client.DefaultRequestHeaders.Authorization = new("Bearer", "guess");
        Assert.Equal(401, (await SendAsync("GET", Secrets)).Number("responseStatus", "code"));
    }

    [Fact]
    public async Task An_unwritable_log_fails_no_request_and_is_counted()
    {
        await StartAsync("{level: Metadata}");
        _isDiskFull = true;
        Assert.Matches("\napiserver_audit_error_total [1-9]", await _client.GetStringAsync("/metrics"));
    }

    [Theory]
    [InlineData(2, 0)]
    [InlineData(0, 3)]
    public void Rotation_keeps_the_newest_files_and_ignores_others(int count, int days)
    {
        using var scratch = new Scratch();
        var time = new FakeTimeProvider();
        File.WriteAllText(scratch["audit-notes.log"], "mine");
        using var file = new RotatingFile(scratch["audit.log"], sizeBytesMax: 4, count, days, time);
        for (var line = 0; line < 9; line++)
        {
            file.Append(Encoding.UTF8.GetBytes($"{line}\n"));
            time.Advance(TimeSpan.FromDays(1));
        }

        Assert.Equal(["4\n5\n", "6\n7\n", "8\n", "mine"],
            Directory.GetFiles(scratch.DirectoryPath).Select(File.ReadAllText).Order());
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(scratch["audit.log"]));
    }

    [Fact]
    public async Task PodSecurity_and_admission_policies_annotate_the_event()
    {
        const string Group = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic";
        await StartAsync("{level: Metadata}");
        await SendAsync("PATCH", "/api/v1/namespaces/default",
            """{"metadata":{"labels":{"pod-security.kubernetes.io/audit":"baseline"}}}""");
        await SendAsync("POST", Group + "ies", """
            {"metadata":{"name":"p"},"spec":{"validations":[{"expression":"true"},{"expression":"false"}],
            "auditAnnotations":[{"key":"name","valueExpression":"string(object.metadata.name)"}],"matchConstraints":
            {"resourceRules":[{"apiGroups":[""],"apiVersions":["*"],"operations":["*"],"resources":["pods"]}]}}}
            """);
        await SendAsync("POST", Group + "ybindings",
            """{"metadata":{"name":"b"},"spec":{"policyName":"p","validationActions":["Audit"]}}""");

        var entry = await SendAsync("POST", "/api/v1/namespaces/default/pods",
            """{"metadata":{"name":"web"},"spec":{"hostPID":true,"containers":[{"name":"c","image":"i"}]}}""");

        Assert.Equal((201, "web"), (entry.Number("responseStatus", "code"), entry.Text("annotations", "p/name")));
        Assert.Contains("hostPID", entry.Text("annotations", "pod-security.kubernetes.io/audit-violations"));
        Assert.Contains("\"binding\":\"b\",\"expressionIndex\":1",
            entry.Text("annotations", "validation.policy.admission.k8s.io/validation_failure"));
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        if (_host is not null) await _host.DisposeAsync();
        _scratch.Dispose();
    }

    private static AuditPolicy PolicyOf(string rules) => AuditPolicy.Parse(
        YamlDocuments.Read($"apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{rules}]", "policy")[0].Root);

    private async Task StartAsync(string rules)
    {
        var audit = new AuditLog(PolicyOf($"{{level: None, users: ['system:apiserver']}}, {rules}"),
            line => _lines.Writer.TryWrite(_isDiskFull ? throw new IOException() : Encoding.UTF8.GetString(line.Span)),
            TimeProvider.System, NullLogger.Instance);
        var options = ServerFixture.Options() with { Audit = audit, Images = new(_scratch["registry"]) };
        _host = await ApiServerHost.StartAsync(options, new LocalStore(), CancellationToken.None);
        await _host.Ready;
        _client.BaseAddress = _host.Addresses[0];
        _client.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.AdminToken);
    }

    // Returns the request's last event.
    private async Task<JsonNode> SendAsync(string method, string path, string? body = null)
    {
        var type = method == "PATCH" ? "application/merge-patch+json" : "application/json";
        await ServerFixture.SendAsync(_client, method, path, body, type);
        return await _lines.Reader.ReadAllAsync().Select(line => JsonNode.Parse(line)!)
            .FirstAsync(entry => entry.Text("stage") == "ResponseComplete").AsTask().OrTimeoutAsync();
    }
}
