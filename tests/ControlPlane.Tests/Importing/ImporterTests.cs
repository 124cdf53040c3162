using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;
using ControlPlane.Importing;
using ControlPlane.Importing.Sources;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Importing;

[Trait("System", "Any")]
public sealed class ImporterTests
{
    private static readonly string Home = Path.Combine(Repository.Root, "tests/ControlPlane.Tests/Importing/Files");

    public static TheoryData<string> Files => ["marathon.json", "jobs.json", "aurora.json", "compose.yaml"];

    [Theory]
    [MemberData(nameof(Files))]
    public void A_file_yields_its_golden_manifests_and_the_server_accepts_them(string file)
    {
        var result = Import(Read(file));
        var golden = Path.Combine(Home, Path.ChangeExtension(file, "golden"));
        Assert.Empty(result.Errors);
        var actual = string.Concat(result.Warnings.Distinct().Select(line => $"# {line}\n")) + result.Yaml;
        if (Environment.GetEnvironmentVariable("UPDATE_GOLDEN") == "1") File.WriteAllText(golden, actual);
        Assert.Equal(File.ReadAllText(golden), actual);
        var api = new TestApi();
        foreach (var manifest in result.Manifests)
        {
            api.Create(KindTable.Served.All.First(kind => kind.Kind.Kind == manifest.Text("kind")), manifest);
        }
    }

    [Theory]
    [InlineData("", false)]
    [InlineData(""", "network": "HOST" """, true)]
    public void A_Chronos_job_gets_the_network_of_the_host_only_if_it_asks(string network, bool isHost)
    {
        var job = $$"""{"name": "a", "command": "x", "container": {"type": "DOCKER", "image": "i"{{network}} } }""";
        var result = Import(JsonNode.Parse(job)!);
        Assert.Empty(result.Errors);
        Assert.Equal(isHost, result.Yaml.Contains("hostNetwork"));
    }

    [Theory]
    [InlineData("""{"id": "${APP}", "cmd": "x"}""", "has a placeholder")]
    [InlineData("""{"name": "{{job}}", "command": "x"}""", "has a placeholder")]
    [InlineData("""{"id": "a", "container": {"docker": {"image": "r.example/${NAME}"}}}""", "has the invalid image")]
    [InlineData("\"0 3 * * * backup\"", "is a crontab")]
    public void A_template_or_a_crontab_is_rejected_with_the_next_step(string json, string message) =>
        Assert.Contains(message, Assert.Single(Import(JsonNode.Parse(json)!).Errors));

    [Theory]
    [MemberData(nameof(Files))]
    public void Every_value_affects_the_manifests_or_is_named_and_so_is_every_unknown_field(string file)
    {
        var document = Read(file);
        var silent = new List<string>();
        var original = Import(document).Yaml;
        foreach (var node in Below(document).Where(node => node is not JsonArray).ToList())
        {
            var path = node.GetPath().Replace("['", ".").Replace("']", "").TrimStart('$', '.');
            JsonNode changed = $"{node}" switch { "true" => "false", "false" => "true", var text => $"{text}1" };
            if (node is JsonObject)
            {
                (changed = node.DeepClone())["novel"] = "1";
                path = $"{path}.novel";
            }

            var result = ImportWith(document, node, changed);
            var isNamed = result.Warnings.SelectMany(line => line.Split([": ", ", "], StringSplitOptions.None))
                .Any(named => named == path || path.StartsWith($"{named}.") || path.StartsWith($"{named}["));
            if (!isNamed && result.Errors.Count == 0 && result.Yaml == original) silent.Add(path);
        }

        Assert.True(silent.Count == 0, string.Join('\n', silent));
    }

    [Theory(Explicit = true)]
    [MemberData(nameof(Files))]
    public void A_wrong_value_anywhere_yields_manifests_or_an_error_that_names_the_file(string file)
    {
        var document = Read(file);
        string[] values = ["null", "\"\"", "\" \"", "[]", "[null]", "{}", "-1", "1e15", "\"/:\\u0000\\n$${\""];
        foreach (var node in Below(document).ToList())
        {
            foreach (var value in values)
            {
                Assert.All(ImportWith(document, node, JsonNode.Parse(value)).Errors,
                    error => Assert.StartsWith("input: ", error));
            }
        }
    }

    [Fact]
    public void Values_reach_the_process_unchanged()
    {
        string[] parts = ["$", "$(HOST)", "(", "'", "\"", "\n", "\n---\n", ": ", " #", " ", "\t", "\r", "\\", "\u2028"];
        var random = new Random(1);
        var known = new Dictionary<string, string> { ["HOST"] = "expanded" };
        for (var round = 0; round < 200; round++)
        {
            var text = string.Concat(random.GetItems(parts, random.Next(1, 6)));
            var app = new JsonObject { ["id"] = text, ["cmd"] = text, ["env"] = new JsonObject { ["A"] = text } };
            var container = ContainerOf(Assert.Single(YamlDocuments.Read(Import(app).Yaml, "output")).Root);
            Assert.Equal(["/bin/sh", "-c", text, text], container.Texts("command")
                .Append(container.Items("env").Last().Text("value")).Select(x => VariableExpansion.Expand(x, known)));
        }
    }

    [Theory]
    [InlineData("{id: a, cmd: x, mem: '1,5'}", "mem: \"1,5\" must be a number")]
    [InlineData("{id: a, cmd: x, portDefinitions: [{name: a=b}]}", "portDefinitions[0].name: \"a=b\" cannot be")]
    [InlineData("{id: a, cpus: 1}", "neither an image nor a command")]
    [InlineData("[{id: a/b, cmd: x}, {id: a-b, cmd: y}]", "already has a different Deployment a-b")]
    [InlineData("{name: a, command: x, schedule: R/soon/PT1H}", "the start \"soon\"")]
    [InlineData("[{name: a, command: x, parents: [b]}, {name: b, command: x, parents: [a]}]", "a after b after a")]
    [InlineData("[{name: a, command: x, schedule: R//P1D}, {name: b, command: x, schedule: R//P2D},"
        + " {name: c, command: x, parents: [a, b]}]", "their schedules differ")]
    [InlineData("services: {a: {image: '${TAG:?choose one}'}}", "needs the variable TAG (choose one)")]
    [InlineData("services: {a: {extends: a}}", "forms a cycle")]
    [InlineData("services: {a: {image: i, command: 'echo \"a'}}", "not closed")]
    [InlineData("{name: a, buildpacks: []}", "controlplane deploy")]
    [InlineData("services: {a_b: {image: i}, a-b: {image: i}}", "becomes a-b, as the service a_b does")]
    [InlineData("services: {a: {image: i, volumes: ['db_data:/d']}, b: {image: i, volumes: ['db-data:/d']}}",
        "would share the claim db-data")]
    [InlineData("services: {a: {image: i, volumes: [/d, 'a-d:/e']}}", "would share the claim a-d")]
    [InlineData("services: {a: {ports: [80]}}", "controlplane import BASE OVERRIDE")]
    public void An_error_names_its_cause(string input, string cause) =>
        Assert.Contains(cause, Assert.Single(Import(YamlDocuments.Read(input, "input")[0].Root).Errors));

    [Theory]
    [InlineData("user: web", "", """{"runAsNonRoot":true}""")]
    [InlineData("user: '7:staff'", "", """{"runAsUser":7}""")]
    [InlineData("user: web, container: {docker: {image: i}}", "web", null)]
    [InlineData("user: root, container: {docker: {image: i, parameters: [{key: user, value: web}]}}", "web", null)]
    public void A_named_user_does_not_become_root(string fields, string annotation, string? security)
    {
        var result = Import(YamlDocuments.Read($"{{id: a, cmd: x, {fields}}}", "input")[0].Root);
        var workload = result.Manifests.Single(one => one.Text("kind") == "Deployment");
        Assert.Equal(annotation,
            workload.Text("spec", "template", "metadata", "annotations", "controlplane.dev/run-as-user"));
        Assert.Equal(security, ContainerOf(workload)["securityContext"]?.ToJsonString());
    }

    [Fact]
    public void The_processes_of_an_Aurora_role_do_not_run_as_root()
    {
        const string Job = "{role: www, name: a, task: {processes: [{name: one, cmdline: x}, {name: two, cmdline: y}], "
            + "constraints: [{order: [one, two]}]}}";
        var spec = Import(YamlDocuments.Read(Job, "input")[0].Root).Manifests[0].Object("spec", "template", "spec");
        Assert.Equal([true, true], spec.Items("initContainers").Concat(spec.Items("containers"))
            .Select(container => container.Flag("securityContext", "runAsNonRoot")));
    }

    [Theory]
    [InlineData("HAPROXY_GROUP: 'internal,external'", "")]
    [InlineData("HAPROXY_0_STICKY: 'true'", "")]
    [InlineData("HAPROXY_GROUP: internal", "denied")]
    [InlineData("HAPROXY_GROUP: external, HAPROXY_0_GROUP: internal", "denied")]
    [InlineData("HAPROXY_0_ENABLED: 'false'", "denied")]
    [InlineData("HAPROXY_0_PATH: '-m reg ^/public'", "denied")]
    [InlineData("HAPROXY_0_BACKEND_HEAD: 'http-request deny'", "denied")]
    [InlineData("HAPROXY_0_HTTP_BACKEND_NETWORK_ALLOWED_ACL: 'acl network_allowed src {x}'", "denied")]
    [InlineData("HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL: 10.1.0.0/16 10.2.0.1", "allowlist")]
    [InlineData("HAPROXY_0_AUTH: 'ann:$1$salt$AAAAAAAAAAAAAAAAAAAAAA'", "password secret")]
    [InlineData("HAPROXY_0_AUTH: 'ann:$6$salt$AAAAAAAAAAAAAAAAAAAAAA'", "password")]
    public void A_Marathon_site_is_no_more_open_than_its_labels_make_it(string labels, string expected)
    {
        var app = "{id: a, cmd: x, ports: [0, 0], labels: {HAPROXY_0_VHOST: a.test, HAPROXY_1_VHOST: b.test, "
            + $"HAPROXY_1_GROUP: external, {labels}}}}}";
        var result = Import(YamlDocuments.Read(app, "input")[0].Root);
        Assert.Empty(result.Errors);
        var ingresses = result.Manifests.FindAll(one => one.Text("kind") == "Ingress");
        var policy = IngressPolicy.Of(ingresses[0].Deserialize(IngressView.TypeInfo)!);
        Assert.Empty(policy.Denials);
        string?[] rules =
        [
            policy.Denylist is [_, _] ? "denied" : null, policy.Allowlist is [_, _] ? "allowlist" : null,
            policy.BasicAuth is null ? null : "password",
            result.Manifests.Exists(one => one.Text("kind") == "Secret") ? "secret" : null,
        ];
        Assert.Equal(expected, string.Join(' ', rules.OfType<string>()));
        Assert.Equal("a", ingresses[0].Text("metadata", "name"));
        Assert.Null(ingresses[^1].At("metadata", "annotations"));
        Assert.DoesNotContain("$salt", result.Yaml);
    }

    [Theory]
    [InlineData("2100-03-11T17:25:00Z", "America/Los_Angeles", "2100-03-12T01:25:00Z")]
    [InlineData("2100-07-11T17:25:00.000+02:00", "PST", "2100-07-12T00:25:00Z")]
    [InlineData("2100-03-11T17:25:00-0500", "GMT+8", "2100-03-11T09:25:00Z")]
    [InlineData("2100-03-11T17:25:00+02:00", "", "2100-03-11T15:25:00Z")]
    public void A_Chronos_time_zone_replaces_the_offset_of_the_start(string start, string zone, string first)
    {
        var job = Import(new JsonObject
        {
            ["name"] = "a",
            ["command"] = "true",
            ["schedule"] = $"R/{start}/P1D",
            ["scheduleTimeZone"] = zone,
        });
        var workflow = new TestApi().Create(Workflow.Resource, Assert.Single(job.Manifests)).As<Workflow>();
        var runs = workflow.CreateClock()!.After(workflow.Metadata.CreationTimestamp);
        Assert.Equal(first, Timestamps.Format(runs.First()));
    }

    [Theory]
    [InlineData("{id: a, cmd: x}")]
    [InlineData("services: {a: {image: i}}")]
    public void A_Markdown_fence_is_named(string content) => Assert.Equal(
        "input:1: a Markdown code fence; keep only the lines between the two fences",
        Assert.Throws<ManifestException>(() => YamlDocuments.Read($"```\n{content}\n```\n", "input")).Message);

    [Fact]
    public void A_no_break_space_draws_a_warning() => Assert.Contains(
        Import(new JsonObject { ["id"] = "a", ["cmd"] = "sleep\u00a01" }).Warnings,
        warning => warning.Contains("cmd: has a no-break space"));

    [Fact]
    public void A_directory_is_imported_with_its_override_env_and_mounted_files()
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["package.json"], """{"name": "unrelated"}""");
        File.WriteAllText(scratch["base"], "services: {base: {image: 'i:${TAG}', environment: [A=base, B=base]}}");
        File.WriteAllText(scratch["compose.yml"],
            "services: {a: {extends: {file: base, service: base}, env_file: .env, volumes: ['./base:/b']}}");
        File.WriteAllText(scratch["compose.override.yml"], "services: {a: {environment: {B: override}}}");
        File.WriteAllText(scratch[".env"], "# note\r\nexport TAG=7 # note\r\n\r\nC=\"$TAG\\n\"\r\nD='$TAG\n#'\nE=\n");
        var importer = new Importer(_ => null);
        importer.AddPaths([scratch.DirectoryPath]);
        var manifests = importer.Complete().ToList();

        Assert.Empty(importer.Errors);
        Assert.Contains(importer.Warnings, line => line.Contains("package.json: left out"));
        Assert.Equal(File.ReadAllText(scratch["base"]),
            ImportedValues.Decode(manifests.First(one => one.Text("kind") == "Secret").Text("data", "content")));
        Assert.Equal("i:7", ContainerOf(manifests[^1]).Text("image"));
        Assert.Equal(["TAG=7", "C=7\n", "D=$TAG\n#", "E=", "A=base", "B=override"],
            ImportedValues.LinesOf(ContainerOf(manifests[^1]), manifests));
    }

    private static JsonObject ContainerOf(JsonNode workload) =>
        workload.Items("spec", "template", "spec", "containers").Single();

    private static JsonNode Read(string file) => SourceFiles.ReadDocuments(Path.Combine(Home, file))[0];

    private static IEnumerable<JsonNode> Below(JsonNode node) =>
        ((node as JsonObject)?.Select(member => member.Value) ?? node as JsonArray ?? [])
            .OfType<JsonNode>().SelectMany(child => Below(child).Prepend(child));

    private static Result ImportWith(JsonNode document, JsonNode node, JsonNode? replacement)
    {
        var parent = node.Parent!;
        var index = parent is JsonObject fields ? fields.IndexOf(node.GetPropertyName()) : node.GetElementIndex();
        parent[index] = replacement;
        var result = Import(document);
        parent[index] = node;
        return result;
    }

    private static Result Import(JsonNode document)
    {
        var importer = new Importer(name => name == "SET" ? "${value}" : null);
        importer.Add(document.DeepClone(), "input");
        return new([.. importer.Complete()], importer.Warnings, importer.Errors);
    }

    private sealed record Result(List<JsonObject> Manifests, List<string> Warnings, List<string> Errors)
    {
        public string Yaml => string.Join("---\n", Manifests.Select(manifest => YamlDocuments.Write(manifest)));
    }
}
