using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

/// <summary>
/// Converts autoscalers losslessly between <c>autoscaling/v2</c> and <c>autoscaling/v1</c>, which has a field for the
/// CPU target and stores everything else in annotations.
/// </summary>
public static class FirstAutoscalerVersion
{
    internal const string CpuTarget = "targetCPUUtilizationPercentage";
    internal const string Metrics = Prefix + "metrics";
    internal const string Behavior = Prefix + "behavior";
    internal const string CurrentMetrics = Prefix + "current-metrics";
    internal const string Conditions = Prefix + "conditions";

    private const string Prefix = "autoscaling.alpha.kubernetes.io/";

    /// <summary>Converts a v2 document to v1.</summary>
    /// <param name="document">The v2 document, which is not modified.</param>
    /// <returns>A new document.</returns>
    public static JsonObject From(JsonObject document)
    {
        var first = CopyAs(document, "autoscaling/v1");
        var spec = first.ObjectOrNew("spec");
        var status = first.ObjectOrNew("status");
        var metrics = spec.Items("metrics").ToList();
        if (metrics.Find(IsCpuTarget) is { } cpu)
        {
            metrics.Remove(cpu);
            spec[CpuTarget] = cpu.At("resource", "target", "averageUtilization")!.DeepClone();
        }

        var current = status.Items("currentMetrics").ToList();
        if (current.Find(one => one.Text("resource", "name") == "cpu")
            .At("resource", "current", "averageUtilization") is { } utilization)
        {
            status["currentCPUUtilizationPercentage"] = utilization.DeepClone();
        }

        status.Default("currentReplicas", 0);
        var annotations = new (string Name, JsonNode? Value)[]
        {
            (Metrics, ListOf(metrics, metric => ConvertMetric(metric, "target", toV1: true))),
            (Behavior, spec["behavior"]?.DeepClone()),
            (CurrentMetrics, ListOf(current, metric => ConvertMetric(metric, "current", toV1: true))),
            (Conditions, status.Count("conditions") > 0 ? status["conditions"]!.DeepClone() : null),
        };
        foreach (var (name, value) in annotations)
        {
            if (value is not null) first.Metadata().ObjectOrNew("annotations")[name] = value.ToJsonString();
        }

        foreach (var name in (ReadOnlySpan<string>)["metrics", "behavior"]) spec.Remove(name);
        foreach (var name in (ReadOnlySpan<string>)["currentMetrics", "conditions"]) status.Remove(name);
        return first;
    }

    /// <summary>Converts a v1 document to v2.</summary>
    /// <param name="document">The v1 document, which is not modified.</param>
    /// <returns>A new document. Annotations that are not valid JSON are ignored.</returns>
    public static JsonObject ToSecond(JsonObject document)
    {
        var given = document.Object("metadata", "annotations");
        var second = CopyAs(document, "autoscaling/v2");
        var spec = second.ObjectOrNew("spec");
        var status = second.ObjectOrNew("status");
        var metrics = new JsonArray();
        if (spec[CpuTarget] is { } goal)
        {
            metrics.Add((JsonNode)new JsonObject
            {
                ["type"] = "Resource",
                ["resource"] = new JsonObject
                {
                    ["name"] = "cpu",
                    ["target"] = new JsonObject { ["type"] = "Utilization", ["averageUtilization"] = goal.DeepClone() },
                },
            });
        }

        foreach (var metric in Read(given, Metrics).Items())
        {
            metrics.Add((JsonNode)ConvertMetric(metric, "target", toV1: false));
        }

        if (metrics.Count > 0) spec["metrics"] = metrics;
        if (Read(given, Behavior) is JsonObject behavior) spec["behavior"] = behavior;
        var current = Read(given, CurrentMetrics).Items().Select(one => ConvertMetric(one, "current", toV1: false));
        status["currentMetrics"] = ListOf([.. current], one => one);
        if (Read(given, Conditions) is JsonArray conditions) status["conditions"] = conditions;
        status.Default("desiredReplicas", 0);
        spec.Remove(CpuTarget);
        status.Remove("currentCPUUtilizationPercentage");
        return second;
    }

    /// <summary>Returns the name of the first malformed annotation, or null.</summary>
    internal static string? FindMalformedAnnotation(JsonObject document)
    {
        var annotations = document.Object("metadata", "annotations");
        foreach (var name in (ReadOnlySpan<string>)[Metrics, Behavior, CurrentMetrics, Conditions])
        {
            if (annotations?[name] is null) continue;
            if (name == Behavior ? Read(annotations, name) is not JsonObject : Read(annotations, name) is not JsonArray)
            {
                return name;
            }
        }

        return null;
    }

    private static bool IsCpuTarget(JsonObject metric) => metric.Text("type") == "Resource"
        && metric.Text("resource", "name") == "cpu"
        && metric.At("resource", "target", "averageUtilization") is not null;

    // Returns a copy without the v1 annotations.
    private static JsonObject CopyAs(JsonObject document, string apiVersion)
    {
        var copy = (JsonObject)document.DeepClone();
        copy["apiVersion"] = apiVersion;
        if (copy.Object("metadata", "annotations") is not { } annotations) return copy;
        foreach (var name in (ReadOnlySpan<string>)[Metrics, Behavior, CurrentMetrics, Conditions])
        {
            annotations.Remove(name);
        }

        if (annotations.Count == 0) copy.Metadata().Remove("annotations");
        return copy;
    }

    private static JsonArray? ListOf(List<JsonObject> items, Func<JsonObject, JsonNode> convert) =>
        items.Count > 0 ? new([.. items.Select(convert)]) : null;

    private static JsonNode? Read(JsonObject? annotations, string name) =>
        EmbeddedJson.Read(annotations?[name]?.ToString());

    /// <param name="values"><c>target</c> for a metric spec, or <c>current</c> for a metric status.</param>
    private static JsonObject ConvertMetric(JsonObject metric, string values, bool toV1)
    {
        var converted = new JsonObject { ["type"] = metric.Text("type") };
        foreach (var (name, value) in metric)
        {
            if (value is not JsonObject source) continue;
            var result = new JsonObject();
            foreach (var same in (ReadOnlySpan<string>)["name", "container"])
            {
                if (source[same] is { } kept) result[same] = kept.DeepClone();
            }

            foreach (var (first, outer, inner) in Names(name, values))
            {
                if (toV1 && source.At(outer, inner) is { } nested) result[first] = nested.DeepClone();
                else if (!toV1 && source[first] is { } flat) result.ObjectOrNew(outer)[inner] = flat.DeepClone();
            }

            if (toV1 && source["describedObject"] is { } described) result["target"] = described.DeepClone();
            else if (!toV1 && source["target"] is { } target) result["describedObject"] = target.DeepClone();
            if (!toV1 && values == "target" && result.Object("target") is { } goal)
            {
                if (goal.Has("averageUtilization")) goal["type"] = "Utilization";
                else goal["type"] = goal.Has("averageValue") ? "AverageValue" : "Value";
            }

            converted[name] = result;
        }

        return converted;
    }

    // Maps each v1 field name to its location in v2.
    private static IEnumerable<(string First, string Outer, string Inner)> Names(string source, string values) =>
    [
        ($"{values}AverageUtilization", values, "averageUtilization"),
        (source == "object" ? "averageValue" : $"{values}AverageValue", values, "averageValue"),
        ($"{values}Value", values, "value"),
        ("metricName", "metric", "name"),
        (source == "external" ? "metricSelector" : "selector", "metric", "selector"),
    ];
}
