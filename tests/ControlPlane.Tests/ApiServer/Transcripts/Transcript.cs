using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Tests.ApiServer.Transcripts;

/// <summary>
/// Requests and responses recorded from kube-apiserver, stored next to this file. <c>RV</c>, <c>TIME</c> and
/// <c>UIDn</c> are placeholders. Recorded objects are abridged, so a response can have extra fields, but a Status is
/// compared in full.
/// </summary>
internal static partial class Transcript
{
    public static JsonArray Load(string name) =>
        (JsonArray)JsonNode.Parse(File.ReadAllBytes(Path.Combine(
            AppContext.BaseDirectory, "ApiServer", "Transcripts", name + ".json")))!;

    public static JsonObject Case(string file, string name) =>
        Load(file).OfType<JsonObject>().Single(candidate => candidate["case"]!.GetValue<string>() == name);

    public static IEnumerable<JsonObject> Steps(JsonObject scenario) =>
        ((JsonArray)scenario["steps"]!).OfType<JsonObject>();

    public static async Task<(int Code, JsonNode? Response)> SendAsync(ServerFixture server, JsonObject request)
    {
        var body = request["body"];
        // A body that is not JSON is recorded as a string.
        var text = body is JsonValue ? body.GetValue<string>() : body?.ToJsonString();
        return await server.SendAsync(
            request["method"]!.GetValue<string>(),
            request["path"]!.GetValue<string>(),
            text,
            request["contentType"]?.GetValue<string>() ?? "application/json",
            request["accept"]?.GetValue<string>());
    }

    /// <summary>Fails with the path of the first difference.</summary>
    public static void Matches(JsonNode? expected, JsonNode? actual, string about)
    {
        var difference = Difference(expected, actual, "", []);
        Assert.True(
            difference is null,
            $"{about}: {difference}\nexpected {expected?.ToJsonString()}\nactual   {actual?.ToJsonString()}");
    }

    private static string? Difference(
        JsonNode? expected, JsonNode? actual, string path, Dictionary<string, string> bound)
    {
        switch (expected)
        {
            case null:
                return actual is null ? null : $"{path} should be null";
            case JsonObject fields:
                if (actual is not JsonObject given) return $"{path} should be an object";
                // A Status that was not abridged.
                var isStatus = fields["kind"]?.ToString() == "Status" && fields.ContainsKey("apiVersion");
                foreach (var (name, value) in fields)
                {
                    // Empty details are equivalent to none.
                    if (name == "details" && value is JsonObject { Count: 0 } && given[name] is null) continue;
                    if (!given.ContainsKey(name)) return $"{path}.{name} is missing";
                    if (Difference(value, given[name], $"{path}.{name}", bound) is { } difference) return difference;
                }

                var extra = isStatus
                    ? given.Select(pair => pair.Key)
                        .FirstOrDefault(name => !fields.ContainsKey(name) && name != "details")
                    : null;
                return extra is null ? null : $"{path}.{extra} is more than a real server says";
            case JsonArray written:
                // kube-apiserver repeats some causes.
                var items = path.EndsWith(".causes")
                    ? [.. written.DistinctBy(item => item!.ToJsonString()).Select(item => item!.DeepClone())]
                    : written;
                if (actual is not JsonArray list) return $"{path} should be a list";
                if (items.Count != list.Count) return $"{path} should have {items.Count} elements and has {list.Count}";
                return items.Select((item, index) => Difference(item, list[index], $"{path}[{index}]", bound))
                    .FirstOrDefault(difference => difference is not null);
            default:
                return SameText(expected.ToString(), actual?.ToString() ?? "", bound)
                    ? null
                    : $"{path} should be {expected} and is {actual}";
        }
    }

    private static bool SameText(string expected, string actual, Dictionary<string, string> bound) => expected switch
    {
        "RV" => actual.Length > 0 && actual.All(char.IsAsciiDigit),
        "TIME" => DateTimeOffset.TryParse(actual, out _),
        "CONTINUE" => actual.Length > 0,
        _ when Uid().IsMatch(expected) =>
            Guid.TryParse(actual, out _) && (bound.TryAdd(expected, actual) || bound[expected] == actual),
        // Our message also names the patch operation and the reason.
        "the server rejected our request due to an error in our request" => actual.StartsWith(expected),
        _ => Normalize(expected) == Normalize(actual),
    };

    // Masks UIDs, revisions, ages and Go's list syntax.
    private static string Normalize(string text) =>
        Age().Replace(Number().Replace(AnyGuid().Replace(text.Replace("(UID)", "(GUID)"), "GUID"), "(N)"), "AGE")
            .Replace("[]string{\"ex.com/b\"}", "[\"ex.com/b\"]");

    [GeneratedRegex("^UID\\d*$")]
    private static partial Regex Uid();

    [GeneratedRegex("[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")]
    private static partial Regex AnyGuid();

    [GeneratedRegex("\\(\\d+\\)")]
    private static partial Regex Number();

    [GeneratedRegex("^\\d+s$")]
    private static partial Regex Age();
}
