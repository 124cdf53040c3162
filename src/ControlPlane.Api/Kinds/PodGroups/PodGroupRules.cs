using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.Workloads;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.PodGroups;

/// <summary>The rules of PodGroups and of CompositePodGroups.</summary>
internal sealed class PodGroupRules(GroupForm form) : KindRules(hasStatus: true, hasGeneration: true)
{
    private const string ParentField = "parentCompositePodGroupName";

    private ResourceDescriptor Resource => form == GroupForm.OfPods ? PodGroup.Resource : CompositePodGroup.Resource;

    public override void Admit(JsonObject document, bool isNew, Surroundings others)
    {
        if (!isNew) return;
        PriorityAdmission.Inherit(
            document, Resource, CompositePodGroup.Resource, document.Text("spec", ParentField), others);
        PriorityAdmission.Admit(document, Resource, others);
        if (document.Object("spec", "workloadRef") is not { } source) return;
        var workload = source.Text("workloadName");
        var template = source.Text("templateName");
        var found = others.Find(Workload.Resource, document.Text("metadata", "namespace"), workload);
        if (GroupTemplate.AllOf(found ?? []).Any(one => one.Name == template && one.Form == form)) return;
        throw ApiErrors.Forbidden(Resource, document.Text("metadata", "name"), found is null
            ? $"spec.workloadRef: there is no Workload \"{workload}\" in its namespace; create it first"
            : $"spec.workloadRef: Workload \"{workload}\" has no template \"{template}\" in {form.TemplatesField}");
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        GroupChecks.Validate(spec, form);
        if (spec.Text(ParentField).Length > 0) spec.Syntax(ParentField, ObjectNames.Dns1123SubdomainProblem);
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource) =>
        GroupChecks.ValidateUpdate(updated.ChildOrEmpty("spec"), existing.Object("spec") ?? [], Resource.Kind.Kind);

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var scheduled = document.Items("status", "conditions")
            .FirstOrDefault(condition => condition.Text("type") == PodGroupStatus.InitiallyScheduledOf(Resource));
        return
        [
            Cell.Name(document),
            IsGang(document) ? "gang" : "basic",
            Cell.OrNone(document.At("spec", "schedulingPolicy", "gang", form.CountField)?.ToString() ?? ""),
            scheduled?.Text("status") ?? "False",
            Cell.Age(document, now),
        ];
    }

    private static bool IsGang(JsonObject document) => document.At("spec", "schedulingPolicy", "gang") is not null;
}
