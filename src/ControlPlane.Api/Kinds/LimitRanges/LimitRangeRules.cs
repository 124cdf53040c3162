using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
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

    internal override void Check(ObjectCheck document)
    {
        foreach (var item in document.ChildOrEmpty("spec").Items("limits"))
        {
            foreach (var (field, amounts) in item.Value)
            {
                foreach (var (name, _) in amounts as JsonObject ?? [])
                {
                    var problem = item.Text("type") == "PersistentVolumeClaim"
                        ? ObjectNames.QualifiedNameProblem(name)
                        : ValueSyntax.ContainerResourceName(name);
                    if (problem is not null) item.Invalid((field, name), name, problem);
                }
            }
        }

        var types = new HashSet<string>(StringComparer.Ordinal);
        foreach (var item in document.ChildOrEmpty("spec").Items("limits"))
        {
            var type = item.Text("type");
            if (!types.Add(type)) item.Duplicate("type", type);
            item.OneOf("type", "Container", "PersistentVolumeClaim", "Pod");
            if (type == "PersistentVolumeClaim" && !item.Has("min") && !item.Has("max"))
            {
                item.Required("limits",
                    "either minimum or maximum storage value is required, but neither was provided");
            }

            if (type is "Pod" or "PersistentVolumeClaim")
            {
                foreach (var field in (ReadOnlySpan<string>)["default", "defaultRequest"])
                {
                    if (item.Count(field) > 0) item.Forbidden(field, $"may not be specified when `type` is '{type}'");
                }
            }

            foreach (var (lower, upper, lowerName, upperName) in Order)
            {
                RequireOrder(item, lower, upper, lowerName, upperName);
            }

            foreach (var (name, value) in item.Value.Object("maxLimitRequestRatio") ?? [])
            {
                if (Amount(value) < Quantity.FromValue(1))
                {
                    item.Invalid(("maxLimitRequestRatio", name), $"ratio {value} is less than 1");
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

    private static void RequireOrder(ObjectCheck item, string lower, string upper, string lowerName, string upperName)
    {
        foreach (var (name, value) in item.Value.Object(lower) ?? [])
        {
            if (item.Value.At(upper, name) is not { } bound || !(Amount(value) > Amount(bound))) continue;
            item.Invalid((lower, name), $"{lowerName} {value} is greater than {upperName} {bound}");
        }
    }

    private static Quantity? Amount(JsonNode? value) =>
        value is not null && Quantity.TryParse(value.ToString(), out var amount) ? amount : null;
}
