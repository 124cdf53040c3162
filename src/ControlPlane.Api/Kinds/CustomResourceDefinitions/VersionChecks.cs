using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

/// <summary>Validates the versions of a definition: names, schemas, columns and subresources.</summary>
internal sealed class VersionChecks
{
    private static readonly string[] ColumnTypes = ["integer", "number", "string", "boolean", "date"];

    private readonly Budget _budget = new(StructuralValidation.StepCountMax);

    public void Check(ObjectCheck spec)
    {
        var versions = spec.Items("versions").ToList();
        if (versions.Count == 0) return;
        var storageCount = versions.Count(version => version.IsTrue("storage"));
        if (storageCount != 1)
        {
            var all = new JsonArray([.. versions.Select(version => (JsonNode)version.Text("name"))]);
            spec.Invalid("versions", all, "must have exactly one version marked as storage version");
        }

        var names = new HashSet<string>();
        foreach (var version in versions)
        {
            var name = version.Text("name");
            if (ObjectNames.Dns1035LabelProblem(name) is { } problem) version.Invalid("name", name, problem);
            if (!names.Add(name)) version.Invalid("name", name, "must be unique");
            // kube-apiserver reports errors in a single version's schema under spec.validation.
            var holder = version.ChildOrEmpty("schema");
            CheckSchema(versions.Count == 1 ? spec.Alias("validation", holder.Value) : holder);
            CheckColumns(version);
            CheckScale(version);
            CheckSelectable(version);
        }
    }

    private void CheckSchema(ObjectCheck holder)
    {
        if (holder.Child("openAPIV3Schema") is { } schema) new SchemaChecks(_budget).Check(schema);
        else holder.Required("openAPIV3Schema", "schemas are required");
    }

    private static void CheckColumns(ObjectCheck version)
    {
        foreach (var column in version.Items("additionalPrinterColumns"))
        {
            if (column.Text("type").Length > 0) column.OneOf("type", ColumnTypes);
            CheckPath(column, "jsonPath", isWritable: false);
        }
    }

    private static void CheckScale(ObjectCheck version)
    {
        if (version.Child("subresources")?.Child("scale") is not { } scale) return;
        CheckPath(scale, "specReplicasPath", isWritable: true, "spec");
        CheckPath(scale, "statusReplicasPath", isWritable: true, "status");
        if (scale.Text("labelSelectorPath").Length > 0) CheckPath(scale, "labelSelectorPath", isWritable: true);
    }

    private static void CheckSelectable(ObjectCheck version)
    {
        var seen = new HashSet<string>();
        foreach (var field in version.Items("selectableFields"))
        {
            if (!seen.Add(field.Text("jsonPath"))) field.Duplicate("jsonPath");
            CheckPath(field, "jsonPath", isWritable: true);
        }
    }

    // Absent paths are reported with the other required fields.
    private static void CheckPath(ObjectCheck node, string field, bool isWritable, string? root = null)
    {
        if (node.Text(field) is not { Length: > 0 } text) return;
        var parsed = JsonPath.TryParse(text);
        if (parsed is null)
        {
            node.Invalid(field,
                "must be a simple json path such as .spec.size or .status.conditions[?(@.type==\"Ready\")].status");
        }
        else if (isWritable && parsed.Names is null)
        {
            node.Invalid(field, "must be a simple json path of names, such as .spec.size");
        }
        else if (root is not null && parsed.Names?[0] != root)
        {
            node.Invalid(field, $"should be a json path under .{root}");
        }
    }
}
