using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Dashboard.Live;

/// <summary>Tracks a section's content in one browser, so that only changed lines are sent.</summary>
internal sealed class SectionText(string id)
{
    // The output is read only by JSON.parse. Escaping every < and " as six characters would double its size.
    private static readonly LiveJson Json = new(
        new JsonSerializerOptions(LiveJson.Default.Options) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    private string[] _lines = [];

    /// <summary>
    /// Returns the edits from the last sent content to the new content, as JSON lines that the browser applies in
    /// order.
    /// </summary>
    /// <returns>An empty string if nothing has changed.</returns>
    public string StepsTo(string[] lines)
    {
        var old = _lines;
        _lines = lines;
        if (old.SequenceEqual(lines)) return "";

        // After a difference, resynchronize at a line that is unique in the old content.
        var places = new Dictionary<string, int>(old.Length);
        foreach (var (place, line) in old.Index())
        {
            if (!places.TryAdd(line, place)) places[line] = -1;
        }

        var steps = new StringBuilder();
        var from = 0;
        var to = 0;
        while (true)
        {
            var sameCount = old.AsSpan(from).CommonPrefixLength(lines.AsSpan(to));
            from += sameCount;
            to += sameCount;
            if (from == old.Length && to == lines.Length) return steps.ToString();
            var start = to;
            while (to < lines.Length && places.GetValueOrDefault(lines[to], -1) < from) to++;
            var met = to < lines.Length ? places[lines[to]] : old.Length;
            var step = new SectionStep(id, start, met - from, lines[start..to]);
            steps.Append(JsonSerializer.Serialize(step, Json.SectionStep)).Append('\n');
            from = met;
        }
    }
}

/// <param name="Start">The index of the first changed line.</param>
/// <param name="Removed">The number of lines to remove.</param>
/// <param name="Lines">The lines to insert in their place.</param>
internal sealed record SectionStep(string Id, int Start, int Removed, string[] Lines);

/// <param name="Pod">The pod that wrote the line, or null for a message from the dashboard.</param>
/// <param name="Time">When it was written, in milliseconds since the Unix epoch.</param>
internal sealed record LogLine(string? Pod, string Text, long Time);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(SectionStep))]
[JsonSerializable(typeof(LogLine))]
[JsonSerializable(typeof(StreamChunk))]
[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(ActionRequest))]
[JsonSerializable(typeof(ActionResponse))]
[JsonSerializable(typeof(ApplyResponse))]
internal sealed partial class LiveJson : JsonSerializerContext;
