using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Events;

/// <summary>
/// The rules for Events in both API versions: <c>v1</c> (involvedObject, message, source) and <c>events.k8s.io/v1</c>
/// (regarding, note, deprecatedSource).
/// </summary>
internal sealed class EventRules : KindRules
{
    public override bool IsCreatedByPut => true;

    public override ImmutableArray<string> SelectableFields =>
    [
        "involvedObject.kind", "involvedObject.namespace", "involvedObject.name", "involvedObject.uid",
        "involvedObject.apiVersion",
        "involvedObject.resourceVersion", "involvedObject.fieldPath", "reason", "reportingComponent", "source", "type",
        "regarding.kind", "regarding.namespace", "regarding.name", "regarding.uid", "regarding.apiVersion",
        "regarding.resourceVersion", "regarding.fieldPath",
        "reportingController",
    ];

    public override string SelectableField(JsonObject document, string path)
    {
        if (path == "source")
        {
            return Source(document).Text("component") is { Length: > 0 } component
                ? component
                : Reporter(document, "Component", "Controller");
        }

        if (path is "reportingComponent" or "reportingController") return Reporter(document, "Component", "Controller");
        if (path.Split('.') is ["involvedObject" or "regarding", var field])
        {
            return InvolvedObject(document).Text(field);
        }

        return base.SelectableField(document, path);
    }

    internal override void Check(ObjectCheck document) => EventValidation.Validate(document);

    internal override void CheckCreate(ObjectCheck document) => EventValidation.ValidateCreate(document);

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource) =>
        EventValidation.ValidateUpdate(updated, existing);

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var first = AgeOf(document, now, "firstTimestamp", "deprecatedFirstTimestamp")
            ?? AgeOf(document, now, "eventTime", "eventTime");
        var last = AgeOf(document, now, "lastTimestamp", "deprecatedLastTimestamp") ?? first;
        var count = document.Number("count") ?? document.Number("deprecatedCount") ?? 1;
        if (document.Object("series") is { } series)
        {
            last = AgeOf(series, now, "lastObservedTime", "lastObservedTime") ?? last;
            count = series.Number("count") ?? count;
        }

        var about = InvolvedObject(document);
        var kind = (about.Text("kind")).ToLowerInvariant();
        return
        [
            last ?? "<unknown>",
            document.Text("type"),
            document.Text("reason"),
            about.TryGetText(out var name, "name") ? $"{kind}/{name}" : kind,
            about.Text("fieldPath"),
            SourceText(document),
            (document.TextOrNull("message") ?? document.Text("note")).Trim(),
            first ?? "<unknown>",
            count,
            Cell.Name(document),
        ];
    }

    private static string? AgeOf(JsonNode node, DateTimeOffset now, string field, string alternateField) =>
        node.TryGetTime(out var time, field) || node.TryGetTime(out time, alternateField)
            ? HumanDuration.Format(now - time) : null;

    private static string SourceText(JsonObject document)
    {
        var component = Source(document).Text("component") is { Length: > 0 } given
            ? given
            : Reporter(document, "Component", "Controller");
        var host = Source(document).Text("host") is { Length: > 0 } there ? there : document.Text("reportingInstance");
        return string.IsNullOrEmpty(host) ? component : $"{component}, {host}";
    }

    private static JsonNode? InvolvedObject(JsonObject document) => document["involvedObject"] ?? document["regarding"];

    private static JsonNode? Source(JsonObject document) => document["source"] ?? document["deprecatedSource"];

    private static string Reporter(JsonObject document, string v1, string later) =>
        document.TextOrNull("reporting" + v1) ?? document.Text("reporting" + later);
}
