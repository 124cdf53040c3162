using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Tests.Api.Patches;

public sealed class PlainStatusMergeTests
{
    private const string Head = """{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p"},"spec":{},"status":""";

    // Values that have the wrong type for most fields, are not canonical, or are directives.
    private static readonly string[] Odd =
    [
        "null", "0", "\"\"", "1.5", "-0", "3000000000", "true", "[]", "{}", "[null]", "[{}]", "[1]",
        "\"é\"", "\"a\\nb\"", "\"<+>\"",
        "\"2026-02-30T03:04:05Z\"", "\"2026-01-02T03:04:05.5Z\"", "\"2026-01-02T03:04:05+01:00\"",
        "\"2026-01-02T03:04:60Z\"", "\"2026-01-02 03:04:05Z\"",
        """{"$patch":"replace"}""", """[{"$patch":"replace"}]""", """[{"type":"Ready","$patch":"delete"}]""",
        """{"unknown":null}""", """[{"type":1},{"ip":null}]""",
    ];

    private readonly Random _random = new(1);

    [Fact]
    public void The_fast_path_falls_back_or_matches_the_general_path()
    {
        const int rounds = 20_000;
        var mergedCount = 0;
        for (var round = 0; round < rounds; round++)
        {
            var stored = Encoding.UTF8.GetBytes($"{Head}{Status(oddShare: 0)}}}");
            var patch = Status(oddShare: round % 2 * 0.05);
            if (PlainStatusMerge.TryApply(Pod.Resource, stored, JsonElement.Parse(patch)) is not { } merged) continue;
            mergedCount++;
            var change = DocumentReader.ParsePatch(Encoding.UTF8.GetBytes($$"""{"status":{{patch}}}"""));
            var before = DocumentReader.Parse(stored, []);
            var document = Patch.Apply(PatchKind.StrategicMerge, before, change, Pod.Resource);
            DocumentReader.CleanPatched(document, Pod.Resource, change, FieldValidation.Strict, []);
            CanonicalForm.Apply(document, Pod.Resource);
            Assert.Equal(Encoding.UTF8.GetString(StoredForm.Encode(document)), Encoding.UTF8.GetString(merged));
        }

        Assert.InRange(mergedCount, rounds / 5, rounds * 3 / 4);
    }

    [Fact]
    public void The_first_report_on_a_bound_pod_takes_the_fast_path()
    {
        var stored = Head + """
            {"phase":"Pending","conditions":[{"type":"PodScheduled","status":"True","lastProbeTime":null}]}}
            """;
        var patch = JsonElement.Parse("""
            {"phase":"Running","conditions":[{"type":"Ready","reason":null},{"type":"PodScheduled"}],"podIP":"10.0.0.1"}
            """);
        var merged = JsonNode.Parse(PlainStatusMerge.TryApply(Pod.Resource, Encoding.UTF8.GetBytes(stored), patch))!;
        Assert.Equal(
            """[{"type":"Ready"},{"type":"PodScheduled","status":"True"}]""",
            merged["status"]!["conditions"]!.ToJsonString());
    }

    /// <param name="oddShare">The probability that a value is taken from <see cref="Odd"/>.</param>
    private string Status(double oddShare)
    {
        return Members(
            ("phase", Text), ("startTime", Time), ("observedGeneration", () => $"{_random.Next(3)}"),
            ("message", () => _random.Next(2) == 0 ? "\"\"" : Text()), ("conditions", () => List(Condition)),
            ("podIPs", () => List(() => $$"""{"ip":{{Text()}}}""")), ("containerStatuses", () => List(Container)));

        string Condition()
        {
            var rest = Members(("status", Text), ("reason", () => "null"), ("lastTransitionTime", Time));
            return $"{{\"type\":{Text()}{(rest == "{}" ? "" : ",")}{rest[1..]}";
        }

        string Container() => Members(
            ("name", Text), ("ready", () => "false"), ("restartCount", () => $"{_random.Next(-1, 12)}"),
            ("state", () => Members(("running", () => Members(("startedAt", Time))), ("waiting", () => "{}"))));

        string Text() => $"\"{_random.GetString("abc", 1)}\"";

        string Time() => $"\"2026-01-02T03:04:0{_random.Next(3)}Z\"";

        string List(Func<string> element) =>
            $"[{string.Join(", ", Enumerable.Range(0, _random.Next(4)).Select(_ => element()))}]";

        string? OddOrNull() => _random.NextDouble() < oddShare ? Odd[_random.Next(Odd.Length)] : null;

        string Members(params (string Name, Func<string> Value)[] members)
        {
            _random.Shuffle(members);
            var chosen = members.Where(_ => _random.Next(4) > 0)
                .Select(member => $"\"{member.Name}\":{OddOrNull() ?? member.Value()}");
            return $"{{{string.Join(',', chosen)}}}";
        }
    }
}
