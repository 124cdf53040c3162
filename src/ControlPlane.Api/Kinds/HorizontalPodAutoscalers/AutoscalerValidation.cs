using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

/// <summary>Validates the spec of an <c>autoscaling/v2</c> HorizontalPodAutoscaler.</summary>
internal static class AutoscalerValidation
{
    private static readonly string[] Sources = ["containerResource", "external", "object", "pods", "resource"];

    public static void Validate(ObjectCheck spec)
    {
        var target = spec.ChildOrEmpty("scaleTargetRef");
        Reference(target);
        if (target.Text("kind") != "ReplicationController" && target.Text("apiVersion").Split('/') is not [_, _])
        {
            target.Invalid("apiVersion", target.Text("apiVersion"), "apiVersion must specify API group, as in apps/v1");
        }

        var min = spec.Number("minReplicas") ?? 1;
        var max = spec.Number("maxReplicas") ?? 0;
        var worksWithoutPods = spec.Items("metrics").Any(metric => metric.Text("type") is "Object" or "External");
        if (min < (worksWithoutPods ? 0 : 1))
        {
            spec.Invalid("minReplicas", "must be greater than or equal to 1, or 0 with an Object or External metric");
        }

        if (max < 1) spec.Invalid("maxReplicas", max, "must be greater than 0");
        else if (max < min) spec.Invalid("maxReplicas", "must be greater than or equal to `minReplicas`");
        foreach (var metric in spec.Items("metrics")) Metric(metric);
        ScalingRules(spec.Child("behavior")?.Child("scaleUp"));
        ScalingRules(spec.Child("behavior")?.Child("scaleDown"));
    }

    private static void Reference(ObjectCheck reference)
    {
        reference.RequireSyntax("kind", ObjectNames.PathSegmentProblem);
        reference.RequireSyntax("name", ObjectNames.PathSegmentProblem);
    }

    private static void Metric(ObjectCheck metric)
    {
        if (metric.Text("type") is not { Length: > 0 } type)
        {
            metric.Required("type", "must specify a metric source type");
            return;
        }

        metric.OneOf("type", "ContainerResource", "External", "Object", "Pods", "Resource");
        var name = char.ToLowerInvariant(type[0]) + type[1..];
        if (!Sources.Contains(name)) return;
        foreach (var other in Sources.Where(source => source != name && metric.Has(source)))
        {
            metric.Forbidden(other, "must populate the given metric source only");
        }

        if (metric.Child(name) is { } source) Source(source);
        else metric.Required(name, "must populate information for the given metric source");
    }

    private static void Source(ObjectCheck source)
    {
        var target = source.ChildOrEmpty("target");
        Target(target);
        if (source.Name == "containerResource")
        {
            source.Syntax("name", ValueSyntax.ContainerResourceName);
            source.RequireSyntax("container", ObjectNames.Dns1123LabelProblem);
        }

        if (source.Name is "resource" or "containerResource")
        {
            if (source.Text("name").Length == 0) source.Required("name", "must specify a resource name");
            const string Raw = "a target raw value";
            var count = target.CountOf("averageUtilization", "averageValue");
            if (count == 0) target.Required("averageUtilization", $"must set either {Raw} or a target utilization");
            if (count > 1) target.Forbidden("averageValue", $"may not set both {Raw} and a target utilization");
            return;
        }

        source.ChildOrEmpty("metric").RequireSyntax("name", ObjectNames.PathSegmentProblem);
        if (source.Name == "object") Reference(source.ChildOrEmpty("describedObject"));
        if (source.Name == "pods") target.Require("averageValue");
        else if (target.CountOf("value", "averageValue") == 0)
        {
            target.Required("averageValue", "must set either a target value or averageValue");
        }
        else if (source.Name == "external" && target.CountOf("value", "averageValue") > 1)
        {
            target.Forbidden("value", "may not set both a target value for metric and a per-pod target");
        }
    }

    private static void Target(ObjectCheck target)
    {
        if (target.Text("type").Length == 0) target.Required("type", "must specify a metric target type");
        else target.OneOf("type", "AverageValue", "Utilization", "Value");
        if (target.Number("averageUtilization") < 1) target.Invalid("averageUtilization", "must be greater than 0");
        foreach (var field in (ReadOnlySpan<string>)["value", "averageValue"])
        {
            if (target.Amount(field) <= Quantity.Zero) target.Invalid(field, "must be positive");
        }
    }

    private static void ScalingRules(ObjectCheck? rules)
    {
        if (rules is null) return;
        rules.Between("stabilizationWindowSeconds", 0, 3600);
        rules.OneOf("selectPolicy", "Disabled", "Max", "Min");
        if (rules.Count("policies") == 0) rules.Required("policies", "must specify at least one Policy");
        foreach (var policy in rules.Items("policies"))
        {
            policy.OneOf("type", "Percent", "Pods");
            policy.Between("value", 1, int.MaxValue);
            policy.Between("periodSeconds", 1, 1800);
        }
    }
}
