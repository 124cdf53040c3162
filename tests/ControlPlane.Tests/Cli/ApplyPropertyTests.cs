using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;
using ControlPlane.Applying;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Cli;

/// <summary>Applying A and then B stores the same as applying B, and the dry run predicts both.</summary>
public sealed class ApplyPropertyTests
{
    private const int SeedCount = 60;

    // A key that ends in ! is always present, and {$one: [a, b]} is one of the values.
    private const string PodSpec = """
        containers!: [
          {name!: a, image!: {$one: ['i:1', 'i:latest', i]}, args: [], imagePullPolicy: {$one: [Never, IfNotPresent]},
            env: [{name!: A, value: {$one: [u, '']}},
              {name!: B, valueFrom!: {fieldRef!: {fieldPath!: metadata.name}}}],
            ports: [{containerPort!: 53, name: a}, {containerPort!: 53, protocol!: UDP, name: b}],
            livenessProbe: {$one: [{httpGet: {port: 80}}, {exec: {command: [x]}, periodSeconds: 5}]},
            resources: {limits!: {cpu!: {$one: [0.5, 500m, '2']}, memory: 1Gi}}}],
        serviceAccountName: {$one: [admin, web]},
        volumes: [{$one: [{name: v}, {name: v, configMap: {name: c}}, {name: v, secret: {secretName: s}}]}],
        nodeSelector: {a!: u, b: v}
        """;

    private const string PodSet = "selector!: {matchLabels!: {a!: b}}, TEMPLATE";

    private static readonly Dictionary<string, string> Templates = new()
    {
        ["apps/v1 Deployment"] = "spec!: {" + PodSet + ", replicas: 4, strategy: {$one: [{type: Recreate}, "
            + "{type: Recreate, rollingUpdate: null}, {type: RollingUpdate}, {rollingUpdate: {maxSurge: 1}}]}}",
        ["apps/v1 StatefulSet"] = "spec!: {" + PodSet + ", replicas: 4, updateStrategy: {$one: [{type: OnDelete}, "
            + "{type: RollingUpdate}, {rollingUpdate: {partition: 1}}]}}",
        ["apps/v1 DaemonSet"] = "spec!: {" + PodSet + ", updateStrategy: {$one: [{type: OnDelete}, "
            + "{rollingUpdate: {maxUnavailable: 2}}]}}",
        ["apps/v1 ReplicaSet"] = "spec!: {" + PodSet + ", replicas: 4}",
        ["v1 ReplicationController"] = "spec!: {TEMPLATE, replicas: 4}",
        ["batch/v1 Job"] = "spec!: {completions!: 4, parallelism: 2, suspend: true, backoffLimit: 1, "
            + "template!: {spec!: {restartPolicy!: Never, containers!: [{name!: a, image!: i}]}}}",
        ["batch/v1 CronJob"] = "spec!: {schedule!: '0 0 1 1 *', concurrencyPolicy: Forbid, "
            + "jobTemplate!: {spec!: {template!: {spec!: {restartPolicy!: Never, POD}}}}}",
        ["v1 Secret"] = "stringData: {a: {$one: [u, v]}, b: u, c: u}, data: {c: dg==, d: dg==}",
        ["v1 Service"] = "spec!: {selector!: {a!: b}, type: {$one: [ClusterIP, NodePort, LoadBalancer]}, "
            + "sessionAffinity: ClientIP, ports!: [{name!: a, port!: 53, targetPort: 5353}, "
            + "{name!: b, port!: 53, protocol!: UDP}, {name!: c, port!: {$one: [80, 81]}}]}",
        ["networking.k8s.io/v1 NetworkPolicy"] = "spec!: {podSelector!: {}, egress: [{ports!: [{port!: 53}]}]}",
    };

    public static MatrixTheoryData<string, bool> Cases => new(Templates.Keys, [false, true]);

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task An_update_stores_the_same_as_a_first_apply_and_as_its_dry_run(string kind, bool isServerSide)
    {
        var api = new TestApi();
        var mode = new ApplyMode(isServerSide);
        var applier = new Applier(api, ServedAsync, "ns") { Mode = mode };
        for (var seed = 0; seed < SeedCount; seed++)
        {
            var random = new Random(seed);
            var first = Generate(kind, random);
            var second = Generate(kind, random);
            var alone = await applier.ApplyAsync(Named(second, $"alone-{seed}"), Stop);
            await applier.ApplyAsync(Named(first, $"both-{seed}"), Stop);

            // The second round changes nothing.
            for (var round = 0; round < 2; round++)
            {
                await using var dryRun = new DryRun(api, ServedAsync, "ns") { Mode = mode };
                var predicted = (await dryRun.ApplyAsync(Named(second, $"both-{seed}"), Stop))!;
                var applied = await applier.ApplyAsync(Named(second, $"both-{seed}"), Stop);
                var context = $"seed {seed}\n{first.ToJsonString()}\n{second.ToJsonString()}\n";
                AssertSame(alone, applied, context);
                AssertSame(predicted, applied, context);
                Assert.Equal(applied.Outcome, predicted.Outcome);
                if (round == 1 && !isServerSide) Assert.True(applied.Outcome == "unchanged", context);
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Handing_replicas_to_an_autoscaler_keeps_the_count(bool isServerSide)
    {
        var api = new TestApi();
        var applier = new Applier(api, ServedAsync, "ns") { Mode = new(isServerSide) };
        await applier.ApplyAsync(Named(DeploymentWith("replicas: 4,", ""), "web"), Stop);
        var autoscaler = Parse("{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: {minReplicas: 4, "
            + "maxReplicas: 9, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}");
        var ordered = await ApplyOrder.OfAsync(
            api, [Named(DeploymentWith("", ""), "web"), Named(autoscaler, "web")], "ns", Stop);

        await using var dryRun = new DryRun(api, ServedAsync, "ns") { Mode = new(isServerSide) };
        await dryRun.ApplyAsync(ordered[0], Stop);
        Assert.Equal(4, (await dryRun.ApplyAsync(ordered[1], Stop))!.Object.As<Deployment>().Spec.Replicas);
        foreach (var manifest in ordered) await applier.ApplyAsync(manifest, Stop);
        Assert.Equal(4, api.Find<Deployment>("ns", "web")!.Spec.Replicas);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_patches_of_Helm_and_kubectl_remove_a_key_and_an_account(bool hasAnnotation)
    {
        var api = new TestApi();
        var secret = await UpdateAsync(Secret.Resource, SecretWith("user: u, old: x"), SecretWith("user: u"),
            "{stringData: {user: u, old: null}}");
        Assert.Equal("""{"user":"dQ=="}""", secret["data"]!.ToJsonString());
        var deployment = await UpdateAsync(Deployment.Resource, DeploymentWith("", "serviceAccountName: admin,"),
            DeploymentWith("", ""), "{spec: {template: {spec: {serviceAccountName: null}}}}");
        Assert.DoesNotContain("admin", deployment["spec"]!.ToJsonString());

        async Task<JsonObject> UpdateAsync(
            ResourceDescriptor kind, JsonObject first, JsonObject second, string changes)
        {
            var manifest = Named(first, "x").Body;
            var key = api.Create(kind, hasAnnotation ? LastApplied.Annotate(manifest) : manifest).Key;
            var patch = Parse(changes);
            if (hasAnnotation) patch["metadata"] = LastApplied.Annotate(second).Metadata().DeepClone();
            var body = JsonBytes.Of(patch);
            return (await api.PatchAsync(key, null, PatchKind.StrategicMerge, body, new("tool"), Stop)).ToDocument();
        }
    }

    [Fact]
    public async Task A_key_stays_if_another_writer_has_changed_it_or_only_the_annotation_drops_it()
    {
        var api = new TestApi();
        var applier = new Applier(api, ServedAsync, "ns");
        var key = (await applier.ApplyAsync(Named(SecretWith("a: u, b: u, c: u"), "s"), Stop)).Object.Key;
        api.Patch(key, new() { ["metadata"] = LastApplied.Annotate(SecretWith("a: u, b: u")).Metadata().DeepClone() });
        api.Patch(key, Parse("{data: {b: dg==}}"));
        var applied = await applier.ApplyAsync(Named(SecretWith("d: u"), "s"), Stop);
        Assert.Equal(["b", "c", "d"], applied.Object.ToDocument().Object("data")!.Select(one => one.Key).Order());
    }

    [Theory]
    [InlineData("spec: 1")]
    [InlineData("spec: {strategy: [1], template: {spec: {containers: [1, null, {image: 1, ports: {}}]}}}")]
    [InlineData("spec: {template: {spec: {containers: {}, volumes: [[]], serviceAccountName: 1}}}")]
    public async Task A_malformed_last_applied_annotation_does_not_fail_an_apply(string members)
    {
        var api = new TestApi();
        var manifest = Named(DeploymentWith("", ""), "web");
        var stored = (JsonObject)manifest.Body.DeepClone();
        stored.Metadata().ObjectOrNew("annotations")[LastApplied.Annotation] =
            Parse($"{{apiVersion: apps/v1, {members}}}").ToJsonString();
        api.Create(Deployment.Resource, stored);
        Assert.Equal("configured", (await new Applier(api, ServedAsync, "ns").ApplyAsync(manifest, Stop)).Outcome);
    }

    private static Task<ImmutableArray<ResourceDescriptor>> ServedAsync(
        CancellationToken cancellationToken) =>
        Task.FromResult<ImmutableArray<ResourceDescriptor>>([.. KindTable.Served.All]);

    private static JsonObject Parse(string yaml) => YamlDocuments.Read(yaml, "test")[0].Root.AsObject();

    private static JsonObject SecretWith(string keys) =>
        Parse($"{{apiVersion: v1, kind: Secret, stringData: {{{keys}}}}}");

    private static JsonObject DeploymentWith(string spec, string pod) => Parse(
        "{apiVersion: apps/v1, kind: Deployment, spec: {" + spec + " selector: {matchLabels: {a: b}}, template: "
        + "{metadata: {labels: {a: b}}, spec: {" + pod + " containers: [{name: c, image: i}]}}}}");

    private static ManifestItem Named(JsonObject manifest, string name)
    {
        var body = (JsonObject)manifest.DeepClone();
        body.Metadata()["name"] = name;
        return Manifests.Parse(JsonBytes.Of(body), "test.yaml")[0];
    }

    private static JsonObject Generate(string kind, Random random)
    {
        var members = Templates[kind].Replace("TEMPLATE", "template!: {metadata!: {labels!: {a!: b}}, spec!: {POD}}")
            .Replace("POD", PodSpec.ReplaceLineEndings(" "));
        var header = kind.Split(' ');
        return Pick(Parse($"{{apiVersion!: {header[0]}, kind!: {header[1]}, {members}}}"), random)!.AsObject();
    }

    private static JsonNode? Pick(JsonNode? template, Random random) => template switch
    {
        JsonObject choice when choice["$one"] is JsonArray values => values[random.Next(values.Count)]!.DeepClone(),
        JsonObject fields => new JsonObject(fields.Where(field => field.Key.EndsWith('!') || random.Next(2) == 0)
            .Select(field => KeyValuePair.Create(field.Key.TrimEnd('!'), Pick(field.Value, random)))),
        JsonArray { Count: > 1 } items => new JsonArray(
        [
            .. items.OrderBy(_ => random.Next()).Take(random.Next(1, items.Count + 1)).Select(one => Pick(one, random)),
        ]),
        JsonArray items => new JsonArray([.. items.Select(item => Pick(item, random))]),
        _ => template?.DeepClone(),
    };

    private static void AssertSame(Applied expected, Applied actual, string context)
    {
        var left = Comparable(expected.Object);
        var right = Comparable(actual.Object);
        Assert.True(JsonNode.DeepEquals(left, right),
            $"{context}expected {left.ToJsonString()}\nbut got {right.ToJsonString()}");
    }

    // Without the values that the server allocates.
    private static JsonObject Comparable(ResourceObject item)
    {
        var document = item.ToDocument();
        document.RemoveAll((name, _) => name is "metadata" or "status");
        var spec = document.Object("spec");
        spec?.RemoveAll((name, _) => name is "clusterIP" or "clusterIPs");
        foreach (var port in spec.Items("ports")) port.Remove("nodePort");
        if (item.Resource.Kind.Kind == "Job") spec!.RemoveAll((name, _) => name is "selector" or "template");
        return document;
    }
}
