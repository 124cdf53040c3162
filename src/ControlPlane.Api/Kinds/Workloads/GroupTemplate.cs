using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.Workloads;

/// <summary>One template of a Workload.</summary>
/// <param name="Path">Its path in the document.</param>
/// <param name="Level">Its depth in the tree, starting at 1.</param>
internal sealed record GroupTemplate(JsonObject Fields, GroupForm Form, string Path, int Level)
{
    public string Name => Fields.Text("name");

    /// <summary>Returns all templates of a Workload, parents first.</summary>
    public static IEnumerable<GroupTemplate> AllOf(JsonObject workload) =>
        Below(workload.Object("spec") ?? [], "spec", 1);

    private static IEnumerable<GroupTemplate> Below(JsonObject parent, string parentPath, int level)
    {
        foreach (var form in (GroupForm[])[GroupForm.OfPods, GroupForm.OfGroups])
        {
            foreach (var (index, fields) in parent.Items(form.TemplatesField).Index())
            {
                var path = $"{parentPath}.{form.TemplatesField}[{index}]";
                yield return new(fields, form, path, level);
                foreach (var part in Below(fields, path, level + 1)) yield return part;
            }
        }
    }
}
