using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Tests.Api.Kinds;

/// <summary>
/// Compares defaulting and validation with results recorded from kube-apiserver, in the JSON files next to this one.
/// </summary>
public class KindRulesTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    public static TheoryData<string> Stored => [.. Facts("defaulting").Select(fact => fact["case"]!.ToString())];

    public static TheoryData<string> Rejected => [.. Facts("refusals").Select(fact => fact["case"]!.ToString())];

    [Theory]
    [MemberData(nameof(Stored))]
    public void A_created_object_is_stored_as_kube_apiserver_stores_it(string name)
    {
        var fact = Facts("defaulting").Single(fact => fact["case"]!.ToString() == name);
        var (rules, document) = Created(fact);
        var errors = new FieldErrors();
        rules.CheckWithTypes(ObjectCheck.Of(document, errors));
        Assert.Empty(errors.All);
        var expected = (JsonObject)fact["stored"]!.DeepClone();
        RemoveAdmittedFields(expected);
        foreach (var field in new[] { "creationTimestamp" }) expected["metadata"]!.AsObject().Remove(field);
        DropNulls(expected);
        DropNulls(document);
        Assert.True(JsonNode.DeepEquals(expected, document), $"expected\n{expected}\nbut stored\n{document}");
    }

    [Theory]
    [MemberData(nameof(Stored))]
    public void Defaulting_is_idempotent(string name)
    {
        var fact = Facts("defaulting").Single(fact => fact["case"]!.ToString() == name);
        var (rules, document) = Created(fact);
        var before = document.DeepClone();
        rules.Default(document);
        Assert.True(JsonNode.DeepEquals(before, document), $"{before}\nbecame\n{document}");
    }

    [Theory]
    [MemberData(nameof(Rejected))]
    public void An_invalid_object_is_rejected_with_the_same_causes_as_in_kube_apiserver(string name)
    {
        var fact = Facts("refusals").Single(fact => fact["case"]!.ToString() == name);
        var (rules, document) = Created(fact);
        var errors = new FieldErrors();
        rules.CheckWithTypes(ObjectCheck.Of(document, errors));
        Assert.Equal(
            fact["causes"]!.AsArray().Select(cause => $"{cause!["field"]}: {cause["reason"]}: {cause["message"]}"),
            errors.All.Select(error => $"{error.Field}: {error.Reason}: {error.Message}"));
    }

    [Fact]
    public void An_update_keeps_status_and_counts_changes_of_the_spec()
    {
        var job = Example("""{"kind":"Job","metadata":{"name":"j","generation":1},"spec":{"parallelism":1},"status":{"active":1}}""");
        var updated = Example("""{"kind":"Job","metadata":{"name":"j","generation":7},"spec":{"parallelism":2},"status":{"active":9}}""");
        KindTable.RulesOf(Job.Resource).PrepareForUpdate(updated, job, null, new WriteContext(Now, "u", "me"));
        Assert.True(JsonNode.DeepEquals(updated, Example("""{"kind":"Job","metadata":{"name":"j","generation":2},"spec":{"parallelism":2},"status":{"active":1}}""")), updated.ToString());
    }

    [Fact]
    public void A_status_update_keeps_the_spec()
    {
        var job = Example("""{"kind":"Job","metadata":{"name":"j","generation":1},"spec":{"parallelism":1},"status":{}}""");
        var updated = Example("""{"kind":"Job","metadata":{"name":"j"},"spec":{"parallelism":2},"status":{"active":9}}""");
        KindTable.RulesOf(Job.Resource).PrepareForUpdate(updated, job, "status", new WriteContext(Now, "u", "me"));
        Assert.True(JsonNode.DeepEquals(updated, Example("""{"kind":"Job","metadata":{"name":"j","generation":1},"spec":{"parallelism":1},"status":{"active":9}}""")), updated.ToString());
    }

    [Fact]
    public void A_namespace_keeps_its_finalizer_on_the_main_path_and_loses_it_on_finalize()
    {
        var rules = KindTable.RulesOf(Namespace.Resource);
        var stored = Example("""{"metadata":{"name":"n"},"spec":{"finalizers":["kubernetes"]},"status":{"phase":"Terminating"}}""");
        var emptied = Example("""{"metadata":{"name":"n"},"spec":{"finalizers":[]}}""");
        rules.PrepareForUpdate(emptied, stored, null, new WriteContext(Now, "u", "me"));
        Assert.Equal("kubernetes", emptied["spec"]!["finalizers"]![0]!.ToString());

        var finalized = Example("""{"metadata":{"name":"n"},"spec":{"finalizers":[]}}""");
        rules.PrepareForUpdate(finalized, stored, "finalize", new WriteContext(Now, "u", "me"));
        Assert.Equal("""{"metadata":{"name":"n"},"spec":{},"status":{"phase":"Terminating"}}""", finalized.ToJsonString());
    }

    [Theory]
    [InlineData("example.com/queue", null)]
    [InlineData("queue", "spec.managedBy: Invalid value: \"queue\": must be a domain-prefixed path (such as \"acme.io/foo\")")]
    [InlineData("Example.com/queue", "spec.managedBy: Invalid value: \"Example.com/queue\": a lowercase RFC 1123 subdomain")]
    [InlineData("example.com/012345678901234567890123456789012345678901234567890123456789", "spec.managedBy: Too long: may not be more than 63 bytes")]
    public void A_job_names_its_manager_with_a_domain(string manager, string? rejection)
    {
        var job = Example("""{"metadata":{"name":"j"},"spec":{"template":{"spec":{}}}}""");
        job["spec"]!["managedBy"] = manager;
        var errors = new FieldErrors();
        KindTable.RulesOf(Job.Resource).CheckWithTypes(ObjectCheck.Of(job, errors));
        var found = errors.All.Where(error => error.Field == "spec.managedBy").ToList();
        if (rejection is null) Assert.Empty(found);
        else Assert.StartsWith(rejection, Assert.Single(found) is { } error ? $"{error.Field}: {error.Message}" : "");
    }

    [Theory]
    [InlineData("""{"template":{"spec":{"x":1}}}""", "spec.template: Invalid value: {…}: field is immutable")]
    [InlineData("""{"completions":3,"template":{"spec":{}}}""", "spec.completions: Invalid value: 3: field is immutable")]
    [InlineData("""{"completionMode":"Indexed","template":{"spec":{}}}""", "spec.completionMode: Invalid value: \"Indexed\": field is immutable")]
    [InlineData("""{"selector":{"matchLabels":{"a":"b"}},"template":{"spec":{}}}""", "spec.selector: Invalid value: {\"matchLabels\":{\"a\":\"b\"}}: field is immutable")]
    [InlineData("""{"parallelism":9,"suspend":true,"backoffLimit":2,"activeDeadlineSeconds":5,"template":{"spec":{}}}""", null)]
    public void Only_mutable_fields_of_a_job_can_be_updated(string spec, string? rejection)
    {
        var existing = Example("""{"metadata":{"name":"j"},"spec":{"template":{"spec":{}}},"status":{"startTime":"2026-01-02T03:04:05Z"}}""");
        var updated = new JsonObject { ["metadata"] = new JsonObject { ["name"] = "j" }, ["spec"] = JsonNode.Parse(spec) };
        Assert.Equal(rejection,
            Rejection(errors => KindTable.RulesOf(Job.Resource)
                .CheckUpdate(ObjectCheck.Of(updated, errors), existing, null)));
    }

    [Theory]
    [InlineData("""{"containers":[{"name":"c","image":"b"}],"nodeName":"n"}""", null)]
    [InlineData("""{"containers":[{"name":"c","image":"newer"}],"nodeName":"n","tolerations":[{"operator":"Exists"}]}""", null)]
    [InlineData("""{"containers":[{"name":"c","image":"b","command":["x"]}],"nodeName":"n"}""", "spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,")]
    [InlineData("""{"containers":[{"name":"c","image":"b"}],"nodeName":"other"}""", "spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,")]
    public void Only_mutable_fields_of_a_pod_can_be_updated(string spec, string? rejection)
    {
        var existing = Example("""{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"b"}],"nodeName":"n"}}""");
        var updated = new JsonObject { ["metadata"] = new JsonObject { ["name"] = "p" }, ["spec"] = JsonNode.Parse(spec) };
        var seen = Rejection(errors => KindTable.RulesOf(Pod.Resource)
            .CheckUpdate(ObjectCheck.Of(updated, errors), existing, null));
        if (rejection is null) Assert.Null(seen);
        else Assert.StartsWith(rejection, seen);
    }

    [Theory]
    [InlineData("pods", """{"containers":[{"name":"c","image":"b"},{"name":"c","image":"b"}]}""", "spec.containers[1].name: Duplicate value: \"c\"")]
    [InlineData("pods", """{"containers":[{"name":"c","image":"b","ports":[{"containerPort":70000}]}]}""", "spec.containers[0].ports[0].containerPort: Invalid value: 70000: must be between 1 and 65535, inclusive")]
    [InlineData("pods", """{"containers":[{"name":"c","image":"b","env":[{"name":"a=b"}]}]}""", "spec.containers[0].env[0].name: Invalid value: \"a=b\": a valid environment variable name must consist only of printable ASCII characters other than '='")]
    [InlineData("pods", """{"containers":[{"name":"c","image":"b","volumeMounts":[{"name":"v","mountPath":"/v"}]}]}""", "spec.containers[0].volumeMounts[0].name: Not found: \"v\"")]
    [InlineData("pods", """{"restartPolicy":"Maybe","containers":[{"name":"c","image":"b"}]}""", "spec.restartPolicy: Unsupported value: \"Maybe\": supported values: \"Always\", \"OnFailure\", \"Never\"")]
    [InlineData("pods", """{"containers":[{"name":"c","image":"b","resources":{"requests":{"ram":"1"}}}]}""", "spec.containers[0].resources.requests[ram]: Invalid value: \"ram\": must be a standard resource type or fully qualified")]
    [InlineData("pods", """{"containers":[{"name":"c","image":"b","env":[{"name":"a","valueFrom":{"fieldRef":{"fieldPath":"metadata.nam"}}}]}]}""", "spec.containers[0].env[0].valueFrom.fieldRef.fieldPath: Invalid value: \"metadata.nam\": error converting fieldPath: field label not supported: metadata.nam")]
    [InlineData("pods", """{"volumes":[{"name":"v","emptyDir":{},"hostPath":{"path":"/x"}}],"containers":[{"name":"c","image":"b"}]}""", "spec.volumes[0].hostPath: Forbidden: may not specify more than 1 volume type")]
    [InlineData("jobs", """{"completions":-1,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"b"}]}}}""", "spec.completions: Invalid value: -1: must be greater than or equal to 0")]
    [InlineData("jobs", """{"completionMode":"Indexed","parallelism":1,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"b"}]}}}""", "spec.completions: Required value: when completion mode is Indexed")]
    [InlineData("jobs", """{"backoffLimitPerIndex":1,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"b"}]}}}""", "spec.backoffLimitPerIndex: Invalid value: 1: requires indexed completion mode")]
    [InlineData("cronjobs", """{"schedule":"* * * * *","timeZone":"","jobTemplate":{"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"b"}]}}}}}""", "spec.timeZone: Invalid value: \"\": timeZone must be nil or non-empty string")]
    [InlineData("cronjobs", """{"schedule":"* * * * *","failedJobsHistoryLimit":-2,"jobTemplate":{"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"b"}]}}}}}""", "spec.failedJobsHistoryLimit: Invalid value: -2: must be greater than or equal to 0")]
    [InlineData("persistentvolumeclaims",
        """{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"0"}}}""",
        "spec.resources[storage]: Invalid value: \"0\": must be greater than zero")]
    [InlineData("persistentvolumeclaims",
        """{"accessModes":["ReadWrite"],"resources":{"requests":{"storage":"1Gi"}}}""",
        "spec.accessModes: Unsupported value: \"ReadWrite\""
        + ": supported values: \"ReadOnlyMany\", \"ReadWriteMany\", \"ReadWriteOnce\", \"ReadWriteOncePod\"")]
    [InlineData("persistentvolumes",
        """{"accessModes":["ReadWriteOnce"],"capacity":{"storage":"1Gi"},"local":{"path":"/x"}}""",
        "spec.nodeAffinity: Required value: Local volume requires node affinity")]
    [InlineData("persistentvolumes",
        """{"accessModes":["ReadWriteOnce"],"capacity":{"storage":"1Gi"}}""",
        "spec: Required value: must specify a volume type")]
    [InlineData("persistentvolumes",
        """
        {"accessModes":["ReadWriteOnce"],"capacity":{"storage":"1Gi"},"csi":{"driver":"controlplane.dev/local",
        "volumeHandle":"v","volumeAttributes":{"path":"/x"}}}
        """,
        "spec.csi.volumeAttributes.node: Required value: the node that stores the volume's directory")]
    public void A_rejection_names_the_field_and_the_rule(string plural, string spec, string rejection)
    {
        Assert.True(KindTable.Served.TryFindByUserInput(plural, out var resource));
        var document = new JsonObject { ["metadata"] = new JsonObject { ["name"] = "x", ["uid"] = "u" }, ["spec"] = JsonNode.Parse(spec) };
        var rules = KindTable.RulesOf(resource);
        rules.Default(document);
        rules.PrepareForCreate(document, new WriteContext(Now, "u", "me"));
        Assert.Equal(rejection, Rejection(errors => rules.CheckWithTypes(ObjectCheck.Of(document, errors))));
    }

    [Fact]
    public void StringData_of_a_secret_is_stored_as_data()
    {
        var secret = Example("""{"metadata":{"name":"s"},"data":{"a":"eA=="},"stringData":{"a":"new","b":"ü"}}""");
        KindTable.RulesOf(Secret.Resource).Default(secret);
        Assert.Equal("""{"metadata":{"name":"s"},"data":{"a":"bmV3","b":"w7w="},"type":"Opaque"}""", secret.ToJsonString());
    }

    [Fact]
    public void An_immutable_config_map_stays_as_it_is()
    {
        var existing = Example("""{"metadata":{"name":"c"},"immutable":true,"data":{"a":"1"}}""");
        var updated = Example("""{"metadata":{"name":"c"},"immutable":true,"data":{"a":"2"}}""");
        Assert.Equal("data: Forbidden: field is immutable when `immutable` is set",
            Rejection(errors => KindTable.RulesOf(ConfigMap.Resource)
                .CheckUpdate(ObjectCheck.Of(updated, errors), existing, null)));
    }

    [Theory]
    [InlineData("cronjobs", """{"schedule":"* * * * *","jobTemplate":{"spec":{"template":{"spec":{"restartPolicy":"OnFailure","containers":[{"name":"hello","image":"busybox:1.28","imagePullPolicy":"IfNotPresent","command":["/bin/sh"]}]}}}}}""")]
    [InlineData("jobs", """{"backoffLimit":4,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"pi","image":"perl:5.34.0","command":["perl"]}]}}}""")]
    public void A_plain_example_gets_no_warning(string plural, string spec)
    {
        Assert.True(KindTable.Served.TryFindByUserInput(plural, out var resource));
        var document = new JsonObject { ["metadata"] = new JsonObject { ["name"] = "x" }, ["spec"] = JsonNode.Parse(spec) };
        var rules = KindTable.RulesOf(resource);
        rules.Default(document);
        var warnings = new List<string>();
        rules.Warn(document, warnings);
        Assert.Empty(warnings);
    }

    [Theory]
    [InlineData("""{"volumes":[{"name":"v","rbd":{}}],"containers":[{"name":"c","image":"b","command":["x"]}]}""", "spec.volumes[0].rbd: this kind of volume is not supported here")]
    [InlineData("""{"containers":[{"name":"c","image":"b","command":["x"],"env":[{"name":"A","value":"1"},{"name":"A","value":"2"}]}]}""", "spec.containers[0].env[1]: hides previous definition of \"A\", which may be dropped when using apply")]
    public void A_field_without_effect_gets_one_warning(string spec, string warning)
    {
        var warnings = new List<string>();
        KindTable.RulesOf(Pod.Resource).Warn(new JsonObject { ["spec"] = JsonNode.Parse(spec) }, warnings);
        Assert.Equal([warning], warnings);
    }

    [Theory]
    [InlineData("""{"conditions":[{"type":"Ready","status":"True"}]}""", false)]
    [InlineData("""{"conditions":[{"type":"Ready","status":"Unknown"}]}""", true)]
    [InlineData("{}", true)]
    public void A_node_that_does_not_register_as_ready_is_tainted(string status, bool isTainted)
    {
        var node = new JsonObject { ["metadata"] = new JsonObject { ["name"] = "n" }, ["status"] = JsonNode.Parse(status) };
        KindTable.RulesOf(Node.Resource).PrepareForCreate(node, new WriteContext(Now, "u", "me"));
        Assert.Equal(isTainted, node["spec"]!["taints"] is JsonArray);
    }

    [Fact]
    public void A_gated_pod_has_the_SchedulingGated_condition()
    {
        var pod = Example("""{"metadata":{"name":"p"},"spec":{"schedulingGates":[{"name":"x/y"}]}}""");
        KindTable.RulesOf(Pod.Resource).PrepareForCreate(pod, new WriteContext(Now, "u", "me"));
        Assert.Equal("SchedulingGated", pod["status"]!["conditions"]![0]!["reason"]!.ToString());
    }

    [Fact]
    public void A_namespace_is_labeled_with_its_generated_name()
    {
        var rules = KindTable.RulesOf(Namespace.Resource);
        var document = Example("""{"metadata":{"generateName":"n-"}}""");
        rules.Default(document);
        document["metadata"]!["name"] = "n-abc";
        rules.PrepareForCreate(document, new WriteContext(Now, "u", "me"));
        Assert.Equal("n-abc", document["metadata"]!["labels"]!["kubernetes.io/metadata.name"]!.ToString());
    }

    private static (KindRules Rules, JsonObject Document) Created(JsonNode fact)
    {
        var document = (JsonObject)fact["sent"]!.DeepClone();
        Assert.True(KindTable.Served.TryFind(GroupVersionKind.From(document["apiVersion"]!.ToString(), document["kind"]!.ToString()), out var resource));
        var rules = KindTable.RulesOf(resource);
        rules.Default(document);
        var metadata = document["metadata"]!.AsObject();
        metadata["uid"] = "UID";
        if (resource.IsNamespaced) metadata["namespace"] = "obs";
        rules.PrepareForCreate(document, new WriteContext(Now, "UID", "me"));
        return (rules, document);
    }

    // Removes what admission adds: the service account and its token, the default tolerations, the priority, and a
    // service's allocated IP.
    private static void RemoveAdmittedFields(JsonObject stored)
    {
        if (stored["spec"] is not JsonObject spec) return;
        foreach (var field in new[] { "clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy" }) spec.Remove(field);
        if (stored["kind"]!.ToString() != "Pod") return;
        foreach (var field in new[] { "serviceAccountName", "serviceAccount", "tolerations", "priority", "preemptionPolicy" }) spec.Remove(field);
        spec["volumes"]!.AsArray().RemoveAt(4);
        spec["containers"]![0]!["volumeMounts"]!.AsArray().RemoveAt(1);
    }

    private static void DropNulls(JsonNode? node)
    {
        if (node is JsonObject map)
        {
            foreach (var (name, value) in map.ToList())
            {
                if (value is null) map.Remove(name);
                else DropNulls(value);
                // A template's empty metadata is an artifact of how kube-apiserver encodes a zero time.
                if (name == "metadata" && map[name] is JsonObject { Count: 0 }) map.Remove(name);
            }
        }
        else if (node is JsonArray list)
        {
            foreach (var item in list) DropNulls(item);
        }
    }

    private static string? Rejection(Action<FieldErrors> check)
    {
        var errors = new FieldErrors();
        check(errors);
        return errors.All.Count == 0 ? null : string.Join("; ", errors.All.Select(error => $"{error.Field}: {error.Message}"));
    }

    private static JsonObject Example(string json) => (JsonObject)JsonNode.Parse(json)!;

    private static JsonArray FactsFile(string name) => (JsonArray)JsonNode.Parse(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "Api", "Kinds", $"{name}.json")))!;

    private static IEnumerable<JsonNode> Facts(string name) => FactsFile(name)!;
}
