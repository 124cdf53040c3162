using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Locking;

/// <summary>A deploy, rollback or change of config that made no release.</summary>
/// <param name="Reason">One line without output of the app, because reading that needs <c>pods/log</c>.</param>
internal sealed record FailedDeploy(
    DateTimeOffset Time, string Description, string User, string Reason, bool IsInterrupted)
{
    private const int TextLengthMax = 500;

    /// <summary>While the outcome is open, the name of the ConfigMap whose creation commits the release.</summary>
    public string? PendingRelease { get; init; }

    public string Summary => $"{Description} by {User} {(IsInterrupted ? "was interrupted" : "failed")}: {Reason}";

    /// <returns>Null if the text is not a record.</returns>
    public static FailedDeploy? Parse(string text)
    {
        try
        {
            var json = JsonNode.Parse(text, documentOptions: new() { AllowDuplicateProperties = false });
            if (!Timestamps.TryParse(json.Text("time"), out var time)) return null;
            var isInterrupted = json.Flag("interrupted") == true;
            return new(time, json.Text("description"), json.Text("user"), json.Text("reason"), isInterrupted)
            {
                PendingRelease = json.TextOrNull("pendingRelease"),
            };
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    public JsonObject ToJson()
    {
        var json = new JsonObject
        {
            ["time"] = Time.UtcDateTime.ToString("O"),
            ["description"] = Excerpt.Of(Description, TextLengthMax),
            ["user"] = Excerpt.Of(User, TextLengthMax),
            ["reason"] = Excerpt.Of(Reason.Split('\n')[0], TextLengthMax),
            ["interrupted"] = IsInterrupted,
        };
        if (PendingRelease is not null) json["pendingRelease"] = PendingRelease;
        return json;
    }
}
