using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

/// <summary>Validates the versions of a definition: names, schemas, columns and subresources.</summary>
internal sealed class VersionChecks(FieldErrors errors)
{
    private static readonly string[] ColumnTypes = ["integer", "number", "string", "boolean", "date"];

    private readonly Budget _budget = new(StructuralValidation.StepCountMax);

    public void Check(IReadOnlyList<JsonObject> versions)
    {
        if (versions.Count == 0) return;
        var storageCount = versions.Count(version => version.Flag("storage") == true);
        if (storageCount != 1)
        {
            var all = new JsonArray([.. versions.Select(version => (JsonNode)version.Text("name"))]);
            errors.Invalid(
                "spec.versions", Fields.Show(all), "must have exactly one version marked as storage version");
        }

        var names = new HashSet<string>();
        for (var i = 0; i < versions.Count; i++)
        {
            var (version, path) = (versions[i], $"spec.versions[{i}]");
            var name = version.Text("name");
            if (ObjectNames.Dns1035LabelProblem(name) is { } problem)
            {
                errors.Invalid($"{path}.name", $"\"{name}\"", problem);
            }

            if (!names.Add(name)) errors.Invalid($"{path}.name", $"\"{name}\"", "must be unique");
            // kube-apiserver reports errors in a single version's schema under spec.validation.
            CheckSchema(version, versions.Count == 1 ? "spec.validation" : $"{path}.schema");
            CheckColumns(version, path);
            CheckScale(version, path);
            CheckSelectable(version, path);
        }
    }

    private void CheckSchema(JsonObject version, string path)
    {
        path += ".openAPIV3Schema";
        if (version.Object("schema", "openAPIV3Schema") is not { } schema)
        {
            errors.Required(path, "schemas are required");
            return;
        }

        new SchemaChecks(errors, _budget).Check(schema, path);
    }

    private void CheckColumns(JsonObject version, string path)
    {
        var columns = version.Items("additionalPrinterColumns").ToList();
        for (var i = 0; i < columns.Count; i++)
        {
            var place = $"{path}.additionalPrinterColumns[{i}]";
            if (columns[i].Text("type") is { Length: > 0 } type && !ColumnTypes.Contains(type))
            {
                errors.NotSupported($"{place}.type", type, ColumnTypes);
            }

            CheckPath(columns[i], "jsonPath", place, isWritable: false);
        }
    }

    private void CheckScale(JsonObject version, string path)
    {
        if (version.Object("subresources", "scale") is not { } scale) return;
        path += ".subresources.scale";
        CheckPath(scale, "specReplicasPath", path, isWritable: true, "spec");
        CheckPath(scale, "statusReplicasPath", path, isWritable: true, "status");
        if (scale.Text("labelSelectorPath").Length > 0) CheckPath(scale, "labelSelectorPath", path, isWritable: true);
    }

    private void CheckSelectable(JsonObject version, string path)
    {
        var fields = version.Items("selectableFields").ToList();
        var seen = new HashSet<string>();
        for (var i = 0; i < fields.Count; i++)
        {
            if (!seen.Add(fields[i].Text("jsonPath")))
            {
                errors.Duplicate($"{path}.selectableFields[{i}].jsonPath", Fields.Show(fields[i]["jsonPath"]));
            }

            CheckPath(fields[i], "jsonPath", $"{path}.selectableFields[{i}]", isWritable: true);
        }
    }

    // Absent paths are reported with the other required fields.
    private void CheckPath(JsonObject node, string field, string path, bool isWritable, string? root = null)
    {
        if (node.Text(field) is not { Length: > 0 } text) return;
        var parsed = JsonPath.TryParse(text);
        if (parsed is null)
        {
            errors.Invalid($"{path}.{field}", $"\"{text}\"",
                "must be a simple json path such as .spec.size or .status.conditions[?(@.type==\"Ready\")].status");
        }
        else if (isWritable && parsed.Names is null)
        {
            errors.Invalid($"{path}.{field}", $"\"{text}\"", "must be a simple json path of names, such as .spec.size");
        }
        else if (root is not null && parsed.Names?[0] != root)
        {
            errors.Invalid($"{path}.{field}", $"\"{text}\"", $"should be a json path under .{root}");
        }
    }
}
