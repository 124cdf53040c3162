using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Control;

/// <summary>
/// The result of a plug-in's last reconcile of a custom object. The runtime stores it in an annotation, because the
/// status has the plug-in's own schema, and because a rejected write also skips the status (ADR 249).
/// </summary>
/// <param name="Error">Null if it succeeded.</param>
/// <param name="Since">Since when this generation has succeeded, or failed.</param>
internal sealed record ReconcileOutcome(long Generation, string? Error, DateTimeOffset Since)
{
    /// <summary>Followed by the reconciler's ID.</summary>
    public const string AnnotationPrefix = "controlplane.dev/outcome.";

    /// <summary>Returns null for a text that <see cref="Format"/> has not written.</summary>
    public static ReconcileOutcome? Parse(string? text)
    {
        var fields = EmbeddedJson.Read(text);
        return fields.Number("generation") is { } generation && Timestamps.TryParse(fields.Text("since"), out var since)
            ? new ReconcileOutcome(generation, fields.TextOrNull("error"), since)
            : null;
    }

    /// <summary>Returns those of all reconcilers of an object.</summary>
    public static IEnumerable<ReconcileOutcome> AllIn(JsonObject document) =>
        (document.Object("metadata", "annotations") ?? [])
            .Where(annotation => annotation.Key.StartsWith(AnnotationPrefix, StringComparison.Ordinal))
            .Select(annotation => Parse(annotation.Value.Text())).OfType<ReconcileOutcome>();

    public string Format()
    {
        var fields = new JsonObject { ["generation"] = Generation, ["since"] = Timestamps.Format(Since) };
        if (Error is not null) fields["error"] = Error;
        return fields.ToJsonString();
    }
}
