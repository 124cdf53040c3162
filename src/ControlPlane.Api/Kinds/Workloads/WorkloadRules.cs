using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Workloads;

internal sealed class WorkloadRules() : KindRules(hasGeneration: true)
{
    private const int TemplatesMax = 8;

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        ValidateCounts(spec);
        if (spec.Count(GroupForm.OfPods.TemplatesField) > 0 && spec.Count(GroupForm.OfGroups.TemplatesField) > 0)
        {
            spec.Forbidden("compositePodGroupTemplates",
                "may not be set together with spec.podGroupTemplates; move those into a composite template.");
        }

        var names = new HashSet<string>();
        foreach (var template in GroupTemplate.AllOf(document))
        {
            var fields = template.Fields;
            var name = template.Name;
            if (ObjectNames.Dns1123LabelProblem(name) is { } problem) fields.Invalid("name", name, problem);
            else if (!names.Add(name)) fields.Duplicate("name", name);

            GroupChecks.Validate(fields, template.Form);
            if (template.Form == GroupForm.OfGroups) ValidateCounts(fields);
            if (template.Level == Workload.LevelsMax + 1)
            {
                fields.Forbidden("", $"groups may be nested at most {Workload.LevelsMax} levels deep; move it up.");
            }
        }
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (!JsonNode.DeepEquals(updated.Value.At("spec", "controllerRef"), existing.At("spec", "controllerRef")))
        {
            updated.ChildOrEmpty("spec").Forbidden("controllerRef", "may not be changed in an update.");
        }

        // Groups have been created from these templates, so only their sizes may change.
        if (!Names(updated.Value).SequenceEqual(Names(existing)))
        {
            updated.ChildOrEmpty("spec").Forbidden("podGroupTemplates",
                "templates may not be added or removed; create a new Workload.");
            return;
        }

        foreach (var (template, before) in GroupTemplate.AllOf(updated).Zip(GroupTemplate.AllOf(existing)))
        {
            GroupChecks.ValidateUpdate(template.Fields, before.Fields.Value, "Workload");
        }

        static IEnumerable<(GroupForm, int, string)> Names(JsonObject document) =>
            GroupTemplate.AllOf(document).Select(template => (template.Form, template.Level, template.Name));
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        Cell.OrNone(string.Join(',', GroupTemplate.AllOf(document).Select(template => template.Name))),
        Cell.Age(document, now),
    ];

    private static void ValidateCounts(ObjectCheck parent)
    {
        string[] fields = [GroupForm.OfPods.TemplatesField, GroupForm.OfGroups.TemplatesField];
        if (fields.All(field => parent.Count(field) == 0))
        {
            parent.Required(fields[0], "specify at least one template");
        }

        foreach (var field in fields) parent.AtMost(field, TemplatesMax);
    }
}
