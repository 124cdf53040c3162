using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Rules;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Objects;

/// <summary>
/// Prints an object for <c>describe</c>: metadata, then every spec and status field under a readable title, then
/// conditions and events. The same layout is used for every kind, so custom kinds look like built-in ones.
/// </summary>
internal static class Description
{
    private const int ValueColumn = 24;

    // Fields that are shown elsewhere or are not useful to users.
    private static readonly HashSet<string> Hidden =
        ["managedFields", "uid", "resourceVersion", "generation", "selfLink", "generateName",
            "name", "namespace", "labels", "annotations", "creationTimestamp", "ownerReferences", "conditions"];

    // Kubernetes defaults, which appear in every pod and are omitted. A null value matches any value.
    private static readonly Dictionary<string, string?> Defaults = new(StringComparer.Ordinal)
    {
        ["batch.kubernetes.io/controller-uid"] = null,
        ["completionMode"] = "NonIndexed",
        ["controller-uid"] = null,
        ["defaultMode"] = "420",
        ["dnsPolicy"] = "ClusterFirst",
        ["enableServiceLinks"] = "true",
        ["imagePullPolicy"] = null,
        ["manualSelector"] = "false",
        ["podReplacementPolicy"] = "TerminatingOrFailed",
        ["preemptionPolicy"] = "PreemptLowerPriority",
        ["priority"] = "0",
        ["schedulerName"] = "default-scheduler",
        ["serviceAccount"] = null,
        ["serviceAccountName"] = "default",
        ["suspend"] = "false",
        ["terminationGracePeriodSeconds"] = "30",
        ["terminationMessagePath"] = "/dev/termination-log",
        ["terminationMessagePolicy"] = "File",
    };

    /// <param name="state">The lines of a short status summary, or none to show only the conditions.</param>
    /// <param name="events">The object's events, in any order.</param>
    /// <param name="now">The reference time for ages.</param>
    public static void Print(TerminalWriter output, JsonObject document, IReadOnlyList<string> state,
        IReadOnlyList<Event> events, DateTimeOffset now)
    {
        var metadata = document["metadata"] as JsonObject ?? [];
        Line(output, 0, "Name", metadata["name"]?.ToString() ?? "");
        Lines(output, "State", state);
        if (metadata["namespace"] is { } @namespace) Line(output, 0, "Namespace", @namespace.ToString());
        Pairs(output, "Labels", metadata["labels"] as JsonObject);
        Pairs(output, "Annotations", metadata["annotations"] as JsonObject, LastApplied.Annotation);
        if (metadata["creationTimestamp"]?.ToString() is { Length: > 0 } created)
        {
            Line(output, 0, "Created", Ago(created, now));
        }

        foreach (var owner in (metadata["ownerReferences"] as JsonArray ?? [])
            .OfType<JsonObject>().Where(owner => owner["controller"]?.GetValueKind() == JsonValueKind.True))
        {
            Line(output, 0, "Controlled By", $"{owner["kind"]}/{owner["name"]}");
        }

        foreach (var (key, value) in metadata.Where(field => !Hidden.Contains(field.Key))) Field(output, 0, key, value);
        // Only in spec and status. The keys under data are user-defined.
        if (document["spec"] is JsonObject spec) RemoveDefaults(spec);
        if (document["status"] is JsonObject reported) RemoveDefaults(reported);
        if (document["kind"]?.ToString() == "Secret") HideValues(document["data"] as JsonObject);
        foreach (var (key, value) in document.Where(
            field => field.Key is not ("apiVersion" or "kind" or "metadata" or "status")))
        {
            Section(output, key, value);
        }

        if (document["status"] is JsonObject { Count: > 0 } status)
        {
            if (status.Any(field => !Hidden.Contains(field.Key))) Section(output, "status", status);
            Conditions(output, status["conditions"] as JsonArray, now);
        }

        Events(output, events, now);
    }

    // Shows only the size of each Secret value.
    private static void HideValues(JsonObject? data)
    {
        if (data is null) return;
        foreach (var key in data.Select(field => field.Key).ToList())
        {
            var base64 = data[key]?.ToString() ?? "";
            data[key] = $"{base64.TrimEnd('=').Length * 3 / 4} bytes";
        }
    }

    private static void Section(TerminalWriter output, string key, JsonNode? value)
    {
        if (value is not JsonObject { Count: > 0 } fields)
        {
            Field(output, 0, key, value);
            return;
        }

        output.WriteLine($"{Title(key)}:");
        Fields(output, 2, fields);
    }

    private static void Fields(TerminalWriter output, int indent, JsonObject fields)
    {
        foreach (var (key, value) in fields.Where(field => indent > 2 || !Hidden.Contains(field.Key)))
        {
            Field(output, indent, key, value);
        }
    }

    private static void Field(TerminalWriter output, int indent, string key, JsonNode? value)
    {
        switch (value)
        {
            case JsonObject { Count: > 0 } inner:
                output.WriteLine($"{Indent(indent)}{Title(key)}:");
                Fields(output, indent + 2, inner);
                break;
            case JsonArray { Count: > 0 } items when items.All(item => item is JsonValue):
                Line(output, indent, Title(key), string.Join(' ', items.Select(FormatValue)));
                break;
            case JsonArray { Count: > 0 } items:
                output.WriteLine($"{Indent(indent)}{Title(key)}:");
                foreach (var item in items) Item(output, indent + 2, item);
                break;
            default:
                Line(output, indent, Title(key), value is JsonValue ? FormatValue(value) : "<none>");
                break;
        }
    }

    private static void RemoveDefaults(JsonNode? node)
    {
        if (node is JsonArray items)
        {
            foreach (var item in items) RemoveDefaults(item);
        }

        if (node is not JsonObject fields) return;
        foreach (var (key, value) in fields.ToList())
        {
            RemoveDefaults(value);
            if (IsDefault(key, value)) fields.Remove(key);
        }
    }

    private static bool IsDefault(string key, JsonNode? value) => value switch
    {
        null or JsonObject { Count: 0 } or JsonArray { Count: 0 } => true,
        // Every pod has the default tolerations for not-ready and unreachable nodes.
        JsonArray tolerations when key == "tolerations" => tolerations.All(
            one => one?["key"]?.ToString() is "node.kubernetes.io/not-ready" or "node.kubernetes.io/unreachable"),
        JsonValue => Defaults.TryGetValue(key, out var usual) && (usual is null || usual == value.ToString()),
        _ => false,
    };

    private static void Item(TerminalWriter output, int indent, JsonNode? item)
    {
        if (item is not JsonObject fields)
        {
            output.WriteLine($"{Indent(indent)}- {FormatValue(item)}");
            return;
        }

        // Use an item's name as its heading.
        var name = fields["name"]?.ToString();
        output.WriteLine(Indent(indent) + (name is null ? "-" : $"{name}:"));
        foreach (var (key, value) in fields.Where(field => field.Key != "name")) Field(output, indent + 2, key, value);
    }

    private static void Conditions(TerminalWriter output, JsonArray? conditions, DateTimeOffset now)
    {
        if (conditions is not { Count: > 0 }) return;
        output.WriteLine("Conditions:");
        var rows = new List<IReadOnlyList<string>> { (string[])["  TYPE", "STATUS", "SINCE", "REASON", "MESSAGE"] };
        foreach (var condition in conditions.OfType<JsonObject>())
        {
            rows.Add((string[])[$"  {condition["type"]}",
                $"{condition["status"]}", Since(condition["lastTransitionTime"]?.ToString(), now),
                $"{condition["reason"]}", $"{condition["message"]}"]);
        }

        new TablePrinter(output).Print(rows);
    }

    private static void Events(TerminalWriter output, IReadOnlyList<Event> events, DateTimeOffset now)
    {
        if (events.Count == 0)
        {
            Line(output, 0, "Events", "<none>");
            return;
        }

        output.WriteLine("Events:");
        var rows = new List<IReadOnlyList<string>> { (string[])["  TYPE", "REASON", "AGE", "FROM", "MESSAGE"] };
        foreach (var item in events.OrderBy(TimeOf))
        {
            var times = item.Count > 1 ? $" (x{item.Count})" : "";
            var from = string.IsNullOrEmpty(item.Source?.Component)
                ? item.ReportingComponent : item.Source.Component;
            rows.Add((string[])[$"  {item.Type}",
                item.Reason ?? "", Durations.Age(now - TimeOf(item)) + times, from, item.Message?.Trim() ?? ""]);
        }

        new TablePrinter(output).Print(rows);
    }

    private static DateTimeOffset TimeOf(Event item) =>
        item.LastTimestamp ?? item.EventTime ?? item.FirstTimestamp ?? item.Metadata.CreationTimestamp;

    private static void Pairs(TerminalWriter output, string title, JsonObject? pairs, string? hidden = null)
    {
        var lines = (pairs ?? [])
            .Where(pair => pair.Key != hidden && !pair.Key.EndsWith("controller-uid", StringComparison.Ordinal))
            .Select(pair => $"{pair.Key}: {pair.Value}").ToList();
        Lines(output, title, lines);
    }

    private static void Lines(TerminalWriter output, string title, IReadOnlyList<string> values)
    {
        if (values.Count == 0) return;
        Line(output, 0, title, values[0]);
        foreach (var value in values.Skip(1))
        {
            output.WriteLine($"{Indent(ValueColumn)}{PrintableText.Quote(value, ValueColumn)}");
        }
    }

    private static void Line(TerminalWriter output, int indent, string title, string value)
    {
        var heading = $"{Indent(indent)}{title}:";
        output.WriteLine($"{heading,-(ValueColumn - 1)} {PrintableText.Quote(value, ValueColumn)}");
    }

    private static string Indent(int width) => new(' ', width);

    private static string FormatValue(JsonNode? value) => value is JsonValue known
        && known.GetValueKind() == JsonValueKind.String ? known.GetValue<string>() : value?.ToJsonString() ?? "<none>";

    private static string Ago(string time, DateTimeOffset now) =>
        Timestamps.TryParse(time, out var at) ? $"{time} ({Durations.Age(now - at)} ago)" : time;

    private static string Since(string? time, DateTimeOffset now) =>
        Timestamps.TryParse(time, out var at) ? Durations.Age(now - at) : "";

    /// <summary>
    /// Converts <c>backoffLimit</c> to <c>Backoff Limit</c>. Keys that are not field names (labels, file names) are
    /// left unchanged.
    /// </summary>
    internal static string Title(string key)
    {
        if (key.Length == 0 || !key.All(char.IsAsciiLetterOrDigit) || char.IsUpper(key[0])) return key;
        var title = new StringBuilder();
        for (var i = 0; i < key.Length; i++)
        {
            // Treat an acronym and its plural s as one word, as in clusterIPs.
            var endsAbbreviation = i + 1 < key.Length
                && char.IsLower(key[i + 1]) && !(key[i + 1] == 's' && i + 2 == key.Length);
            var startsWord = i > 0 && char.IsUpper(key[i]) && (!char.IsUpper(key[i - 1]) || endsAbbreviation);
            if (startsWord) title.Append(' ');
            title.Append(i == 0 ? char.ToUpperInvariant(key[i]) : key[i]);
        }

        return title.ToString();
    }
}
