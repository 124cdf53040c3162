using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Differential;

/// <summary>Sends requests to both servers, and collects the differences between their responses.</summary>
internal sealed class Comparison(ServerPair servers)
{
    private static readonly string[] Generated =
        ["uid", "resourceVersion", "creationTimestamp", "deletionTimestamp", "continue"];

    private readonly List<string> _differences = [];

    /// <summary>Compares the status codes and, on success, the bodies and whether there are warnings.</summary>
    /// <param name="body">YAML.</param>
    public async Task<(Response Real, Response Ours)> SendAsync(
        string method, string path, string? body = null, string? type = null)
    {
        var parsed = body is null ? null : Seeds.Parse($"body: {body}")["body"];
        var (real, ours) = await servers.SendAsync(new(method), path, parsed, type);
        Compare($"{method} {path} {Excerpt.Of(body ?? "", 200)}", real, ours);
        return (real, ours);
    }

    public void Compare(string label, Response real, Response ours)
    {
        if (real.Code != ours.Code) _differences.Add($"{label}: {real} there, {ours} here");
        else if (!real.IsSuccess) return;
        else if (StoredForms.FirstDifference(Normalize(real.Body), Normalize(ours.Body)) is { } difference)
        {
            _differences.Add($"{label}: {difference}");
        }
        else Expect($"{label}: has warnings", real.Warnings.Count > 0, ours.Warnings.Count > 0);
    }

    public void Expect<T>(string label, T real, T ours)
    {
        if (!Equals(real, ours)) _differences.Add($"{label}: {real} there, {ours} here");
    }

    public void AssertNoDifference() => Assert.True(_differences.Count == 0, string.Join('\n', _differences));

    // Other tests compare managedFields.
    private static JsonObject Normalize(JsonObject document)
    {
        var copy = document.DeepClone().AsObject();
        Visit(copy);
        return copy;

        static void Visit(JsonNode? node)
        {
            if (node is JsonArray items) foreach (var item in items) Visit(item);
            if (node is not JsonObject members) return;
            members.Remove("managedFields");
            foreach (var name in Generated)
            {
                if (members.Text(name) == "") members.Remove(name);
                else members[name] = "generated";
            }

            foreach (var (_, value) in members) Visit(value);
        }
    }
}
