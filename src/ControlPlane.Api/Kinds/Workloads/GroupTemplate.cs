using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Workloads;

/// <summary>One template of a Workload.</summary>
/// <param name="Level">Its depth in the tree, starting at 1.</param>
internal sealed record GroupTemplate(ObjectCheck Fields, GroupForm Form, int Level)
{
    public string Name => Fields.Text("name");

    /// <summary>Returns all templates of a Workload, parents first.</summary>
    public static IEnumerable<GroupTemplate> AllOf(ObjectCheck workload) => Below(workload.ChildOrEmpty("spec"), 1);

    /// <inheritdoc cref="AllOf(ObjectCheck)"/>
    public static IEnumerable<GroupTemplate> AllOf(JsonObject workload) => AllOf(ObjectCheck.Of(workload));

    private static IEnumerable<GroupTemplate> Below(ObjectCheck parent, int level)
    {
        foreach (var form in (GroupForm[])[GroupForm.OfPods, GroupForm.OfGroups])
        {
            foreach (var fields in parent.Items(form.TemplatesField))
            {
                yield return new(fields, form, level);
                foreach (var part in Below(fields, level + 1)) yield return part;
            }
        }
    }
}
