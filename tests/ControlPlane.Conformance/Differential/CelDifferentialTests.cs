using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares CEL rules on updates of custom resources, and expressions in admission policies.</summary>
[Collection(nameof(SharedServers))]
public sealed class CelDifferentialTests(SharedServers shared)
{
    private const string Free = "type: object, x-kubernetes-preserve-unknown-fields: true";
    private const string Strings = "type: array, maxItems: 3000, items: {type: string, maxLength: 8}";
    private const string Map = "type: object, maxProperties: 9, additionalProperties";

    private const string Keyed = "type: array, maxItems: 3000, x-kubernetes-list-type: map, x-kubernetes-list-map-keys:"
        + " [k], items: {type: object, required: [k], properties: {k: {type: integer}, v: {type: integer}}}";

    private static readonly int[] Many = [.. Enumerable.Range(0, 3000)];

    // The schema and rule of a field, its first value, and the values of updates.
    private static readonly (string Schema, string Rule, string[] Values)[] Transitions =
    [
        (Free, "self == oldSelf", ["{a: 1}", "{a: 2}", "{a: 1, b: 1}", "{}", "{a: null}", "{a: [1]}"]),
        (Free, "self != oldSelf", ["{a: {b: [1]}}", "{a: {b: [2]}}"]),
        ($"{Free}, properties: {{k: {{type: string}}}}", "self == oldSelf", ["{k: a, x: 1}", "{k: a, x: 2}", "{k: a}"]),
        ($"type: array, maxItems: 9, items: {{{Free}}}", "self == oldSelf", ["[{a: 1}]", "[{a: 2}]"]),
        ($"{Map}: {{{Free}}}", "self == oldSelf", ["{m: {a: 1}}", "{m: {a: 2}}"]),
        ("type: object, properties: {p: {x-kubernetes-preserve-unknown-fields: true}}", "self == oldSelf",
            ["{p: 1}", "{p: 2}", "{}"]),
        (Strings, "self == oldSelf", ["[a, b]", "[b, a]"]),
        ($"{Strings}, x-kubernetes-list-type: set", "self == oldSelf",
            [List(Many, "s#"), List(Many.Reverse(), "s#"), List(Many.Reverse(), "t#")]),
        (Keyed, "self == oldSelf",
            [List(Many, "{k: #}"), List(Many.Reverse(), "{k: #}"), List(Many.Reverse(), "{k: #, v: 1}")]),
        ("type: integer", "self >= oldSelf", ["2", "1", "3", "null"]),
        ("type: object, properties: {z: {type: string, nullable: true}}", "has(self.z) == has(oldSelf.z)",
            ["{z: null}", "{}", "{z: a}"]),
        ($"{Map}: {{type: string, maxLength: 9, nullable: true}}", "has(self.z) == has(oldSelf.z)",
            ["{z: null}", "{}", "{z: a}"]),
    ];

    private static readonly string[] Expressions =
    [
        "duration('2s').getMilliseconds() == 2000", "duration('90m').getMinutes() == 90", "'abc'.indexOf('a', 9) == -1",
        "'abc'.indexOf('a', -1) == -1", "'abc'.indexOf('', 9) == 9", "'abc'.indexOf('', 3) == 3",
        "'abc'.lastIndexOf('a', 9) == -1", "'abc'.lastIndexOf('a', 3) == -1", "'abc'.lastIndexOf('', 9) == 9",
        "'abc'.lastIndexOf('c') == 2", "'abc'.lastIndexOf('') == 3", "''.lastIndexOf('a') == -1",
        "{?'a': optional.none(), 'b': 1} == {'b': 1}", "[?optional.none(), 1] == [1]",
        "{'k': dyn(null)}.?k.hasValue()", "has({'k': dyn(null)}.k)", "!has(object.data.s.x)",
        "!object.data.s.?x.hasValue()", "object.data.s.x == 1", "!has(dyn([1]).x)", "!has(dyn(null).x)",
        "{'a': 1, 'a': 2}.a == 2", "{true: 1}[false] == 1",
    ];

    private readonly ServerPair _servers = shared.Pair;
    private readonly Comparison _both = new(shared.Pair);

    [SlowFact]
    public async Task Transition_rules_allow_the_same_updates()
    {
        await _servers.StartAsync();
        var fields = Transitions.Select(
            (one, index) => $"f{index}: {{{one.Schema}, x-kubernetes-validations: [{{rule: '{one.Rule}'}}]}}");
        var path = await _servers.DefineAsync(
            "cel.test", "Rule", $"{{type: object, properties: {{{string.Join(',', fields)}}}}}");
        foreach (var (index, (_, _, values)) in Transitions.Index())
        {
            var (real, _) = await _both.SendAsync("POST", path,
                $"{{apiVersion: cel.test/v1, kind: Rule, metadata: {{name: r{index}}}, f{index}: {values[0]}}}");
            Assert.Equal(201, real.Code);
            foreach (var value in values)
            {
                await _both.SendAsync(
                    "PATCH", $"{path}/r{index}?dryRun=All", $"[{{op: replace, path: /f{index}, value: {value}}}]");
            }
        }

        _both.AssertNoDifference();
    }

    [SlowFact]
    public async Task Expressions_have_the_same_results()
    {
        await _servers.StartAsync();
        const string Type = "apiVersion: admissionregistration.k8s.io/v1, metadata: {name: expressions}, kind";
        var policy = Seeds.Parse($"{{{Type}: ValidatingAdmissionPolicy, spec: {{matchConstraints: {{resourceRules: "
            + "[{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}], "
            + "objectSelector: {matchLabels: {test: expressions}}}}}");
        policy["spec"]!["validations"] = new JsonArray([.. Expressions.Append("false").Select((expression, index) =>
            new JsonObject { ["expression"] = $"object.data.i != '{index}' || ({expression})" })]);
        await _servers.CreateAsync(policy);
        await _servers.CreateAsync(Seeds.Parse($"{{{Type}: ValidatingAdmissionPolicyBinding, "
            + "spec: {policyName: expressions, validationActions: [Deny]}}"));
        await Eventually.BecomesAsync(() => EvaluateAsync(Expressions.Length), both => !both.Real.IsSuccess);
        foreach (var (index, expression) in Expressions.Index())
        {
            var (real, ours) = await EvaluateAsync(index);
            _both.Expect(expression, Outcome(real), Outcome(ours));
        }

        _both.AssertNoDifference();

        static string Outcome(Response response) =>
            response.IsSuccess ? "true" : $"{response}".Contains("resulted in error") ? "an error" : "false";
    }

    private static string List(IEnumerable<int> numbers, string item) =>
        $"[{string.Join(',', numbers.Select(number => item.Replace("#", $"{number}")))}]";

    private Task<(Response Real, Response Ours)> EvaluateAsync(int index) => _servers.SendAsync(
        HttpMethod.Post, $"/api/v1/namespaces/{ServerPair.Namespace}/configmaps?dryRun=All",
        Seeds.Parse($"{{metadata: {{name: e, labels: {{test: expressions}}}}, data: {{i: '{index}', s: text}}}}"));
}
