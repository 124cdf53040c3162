using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.LimitRanges;

internal sealed class LimitRangeRules : KindRules
{
    // Pairs of fields in which the first must not exceed the second.
    private static readonly (string Lower, string Upper, string LowerName, string UpperName)[] Order =
    [
        ("min", "max", "min value", "max value"),
        ("min", "defaultRequest", "min value", "default request value"),
        ("min", "default", "min value", "default value"),
        ("defaultRequest", "default", "default request value", "default limit value"),
        ("defaultRequest", "max", "default request value", "max value"),
        ("default", "max", "default value", "max value"),
    ];

    public override bool IsCreatedByPut => true;

    /// <summary>Derives missing container defaults from the other bounds, as Kubernetes does.</summary>
    public override void Default(JsonObject document)
    {
        foreach (var item in document.Items("spec", "limits"))
        {
            if (item.Text("type") != "Container") continue;
            DefaultFrom(item, "default", "max");
            DefaultFrom(item, "defaultRequest", "default");
            DefaultFrom(item, "defaultRequest", "min");
        }
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document.Metadata().DefaultText("name", context.Uid);
    }

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        foreach (var item in ObjectCheck.Of(document, errors).ChildOrEmpty("spec").Items("limits"))
        {
            foreach (var (field, amounts) in item.Value)
            {
                foreach (var (name, _) in amounts as JsonObject ?? [])
                {
                    var problem = item.Text("type") == "PersistentVolumeClaim"
                        ? ObjectNames.QualifiedNameProblem(name)
                        : ValueSyntax.ContainerResourceName(name);
                    if (problem is not null) item.Invalid($"{field}[{name}]", name, problem);
                }
            }
        }

        var types = new HashSet<string>(StringComparer.Ordinal);
        var index = 0;
        foreach (var item in document.Items("spec", "limits"))
        {
            var path = $"spec.limits[{index++}]";
            var type = item.Text("type");
            if (!types.Add(type)) errors.Duplicate($"{path}.type", $"\"{type}\"");
            Checks.OneOf(item, "type", path, errors, "Container", "PersistentVolumeClaim", "Pod");
            if (type == "PersistentVolumeClaim" && !item.Has("min") && !item.Has("max"))
            {
                errors.Required(
                    $"{path}.limits", "either minimum or maximum storage value is required, but neither was provided");
            }

            if (type is "Pod" or "PersistentVolumeClaim")
            {
                foreach (var field in (ReadOnlySpan<string>)["default", "defaultRequest"])
                {
                    if (item.Count(field) > 0)
                    {
                        errors.Forbidden($"{path}.{field}", $"may not be specified when `type` is '{type}'");
                    }
                }
            }

            foreach (var (lower, upper, lowerName, upperName) in Order)
            {
                RequireOrder(item, path, lower, upper, lowerName, upperName, errors);
            }

            foreach (var (name, value) in item.Object("maxLimitRequestRatio") ?? [])
            {
                if (Amount(value) < Quantity.FromValue(1))
                {
                    errors.Invalid(
                        $"{path}.maxLimitRequestRatio[{name}]", Fields.Show(value), $"ratio {value} is less than 1");
                }
            }
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("metadata", "creationTimestamp")];

    private static void DefaultFrom(JsonObject item, string field, string source)
    {
        foreach (var (name, value) in item.Object(source) ?? [])
        {
            item.ObjectOrNew(field).Default(name, value!.DeepClone());
        }
    }

    private static void RequireOrder(
        JsonObject item,
        string path,
        string lower,
        string upper,
        string lowerName,
        string upperName,
        FieldErrors errors)
    {
        foreach (var (name, value) in item.Object(lower) ?? [])
        {
            if (item.At(upper, name) is not { } bound || !(Amount(value) > Amount(bound))) continue;
            errors.Invalid(
                $"{path}.{lower}[{name}]", Fields.Show(value),
                $"{lowerName} {value} is greater than {upperName} {bound}");
        }
    }

    private static Quantity? Amount(JsonNode? value) =>
        value is not null && Quantity.TryParse(value.ToString(), out var amount) ? amount : null;
}
