using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Workloads;

internal sealed class WorkloadRules() : KindRules(hasGeneration: true)
{
    private const int TemplatesMax = 8;

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var spec = document.Object("spec") ?? [];
        ValidateCounts(spec, "spec", errors);
        if (spec.Count(GroupForm.OfPods.TemplatesField) > 0 && spec.Count(GroupForm.OfGroups.TemplatesField) > 0)
        {
            errors.Forbidden("spec.compositePodGroupTemplates",
                "may not be set together with spec.podGroupTemplates; move those into a composite template.");
        }

        var names = new HashSet<string>();
        foreach (var template in GroupTemplate.AllOf(document))
        {
            var (path, name) = (template.Path, template.Name);
            if (ObjectNames.Dns1123LabelProblem(name) is { } problem)
            {
                errors.Invalid($"{path}.name", $"\"{name}\"", problem);
            }
            else if (!names.Add(name)) errors.Duplicate($"{path}.name", $"\"{name}\"");

            GroupChecks.Validate(template.Fields, template.Form, path, errors);
            if (template.Form == GroupForm.OfGroups) ValidateCounts(template.Fields, path, errors);
            if (template.Level == Workload.LevelsMax + 1)
            {
                errors.Forbidden(path, $"groups may be nested at most {Workload.LevelsMax} levels deep; move it up.");
            }
        }
    }

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        if (!JsonNode.DeepEquals(updated.At("spec", "controllerRef"), existing.At("spec", "controllerRef")))
        {
            errors.Forbidden("spec.controllerRef", "may not be changed in an update.");
        }

        // Groups have been created from these templates, so only their sizes may change.
        if (!Names(updated).SequenceEqual(Names(existing)))
        {
            errors.Forbidden(
                "spec.podGroupTemplates", "templates may not be added or removed; create a new Workload.");
            return;
        }

        foreach (var (template, before) in GroupTemplate.AllOf(updated).Zip(GroupTemplate.AllOf(existing)))
        {
            GroupChecks.ValidateUpdate(template.Fields, before.Fields, template.Path, "Workload", errors);
        }

        static IEnumerable<(string Path, string Name)> Names(JsonObject document) =>
            GroupTemplate.AllOf(document).Select(template => (template.Path, template.Name));
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        Cell.OrNone(string.Join(',', GroupTemplate.AllOf(document).Select(template => template.Name))),
        Cell.Age(document, now),
    ];

    private static void ValidateCounts(JsonObject parent, string path, FieldErrors errors)
    {
        string[] fields = [GroupForm.OfPods.TemplatesField, GroupForm.OfGroups.TemplatesField];
        if (fields.All(field => parent.Count(field) == 0))
        {
            errors.Required($"{path}.{fields[0]}", "specify at least one template");
        }

        foreach (var field in fields.Where(field => parent.Count(field) > TemplatesMax))
        {
            errors.TooMany($"{path}.{field}", parent.Count(field), TemplatesMax);
        }
    }
}
