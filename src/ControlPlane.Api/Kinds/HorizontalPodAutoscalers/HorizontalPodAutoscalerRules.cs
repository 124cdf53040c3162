using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

internal sealed class HorizontalPodAutoscalerRules() : KindRules(hasStatus: true)
{
    private const int MetricsShownMax = 2;
    private const string Unknown = "<unknown>";

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.Default("minReplicas", 1);
        if (spec.Count("metrics") == 0)
        {
            spec["metrics"] = new JsonArray(new JsonObject
            {
                ["type"] = "Resource",
                ["resource"] = new JsonObject
                {
                    ["name"] = "cpu",
                    ["target"] = new JsonObject { ["type"] = "Utilization", ["averageUtilization"] = 80 },
                },
            });
        }

        if (spec.Object("behavior") is not { } behavior) return;
        DefaultScalingRules(behavior.ObjectOrNew("scaleUp"), isUp: true);
        DefaultScalingRules(behavior.ObjectOrNew("scaleDown"), isUp: false);
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["desiredReplicas"] = 0, ["currentMetrics"] = null };
    }

    internal override void Check(ObjectCheck document) => AutoscalerValidation.Validate(document.ChildOrEmpty("spec"));

    internal override void CheckStatus(ObjectCheck document) =>
        document.Child("status")?.NotNegative("currentReplicas", "desiredReplicas");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var reference = document.Object("spec", "scaleTargetRef");
        return
        [
            Cell.Name(document),
            $"{reference.Text("kind")}/{reference.Text("name")}",
            Targets(document),
            document.At("spec", "minReplicas")?.ToString() ?? "<unset>",
            document.Number("spec", "maxReplicas") ?? 0,
            document.Number("status", "currentReplicas") ?? 0,
            Cell.Age(document, now),
        ];
    }

    private static void DefaultScalingRules(JsonObject rules, bool isUp)
    {
        if (isUp) rules.Default("stabilizationWindowSeconds", 0);
        rules.DefaultText("selectPolicy", "Max");
        if (rules.Has("policies")) return;
        var double15 = new JsonObject { ["type"] = "Percent", ["value"] = 100, ["periodSeconds"] = 15 };
        rules["policies"] = isUp
            ? new JsonArray(new JsonObject { ["type"] = "Pods", ["value"] = 4, ["periodSeconds"] = 15 }, double15)
            : new JsonArray(double15);
    }

    private static string Targets(JsonObject document)
    {
        var measured = document.Items("status", "currentMetrics").ToList();
        var shown = document.Items("spec", "metrics")
            .Select((metric, index) => Target(metric, measured.ElementAtOrDefault(index))).ToList();
        return shown.Count switch
        {
            0 => "<none>",
            > MetricsShownMax => string.Join(", ", shown.Take(MetricsShownMax))
                + $" + {shown.Count - MetricsShownMax} more...",
            _ => string.Join(", ", shown),
        };
    }

    private static string Target(JsonObject metric, JsonObject? measured)
    {
        var name = JsonNamingPolicy.CamelCase.ConvertName(metric.Text("type"));
        if (metric.Object(name) is not { } source) return Unknown;
        var current = measured.Object(name, "current");
        if (source.Has("metric"))
        {
            var field = source.At("target", "averageValue") is null ? "value" : "averageValue";
            var suffix = field == "averageValue" && name != "pods" ? " (avg)" : "";
            return $"{current.At(field)?.ToString() ?? Unknown}/{source.At("target", field)}{suffix}";
        }

        return source.At("target", "averageValue") is { } value
            ? $"{source.Text("name")}: {current.At("averageValue")?.ToString() ?? Unknown}/{value}"
            : $"{source.Text("name")}: {Percent(current)}/{Percent(source.Object("target"))}";
    }

    private static string Percent(JsonObject? value) =>
        value.Number("averageUtilization") is { } percent ? $"{percent}%" : Unknown;
}
