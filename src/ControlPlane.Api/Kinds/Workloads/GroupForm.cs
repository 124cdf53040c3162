namespace ControlPlane.Api.Kinds.Workloads;

/// <summary>The names that differ between PodGroups and CompositePodGroups.</summary>
/// <param name="Member">The word for a member of the group, for messages.</param>
/// <param name="CountField">The field of <c>schedulingPolicy.gang</c> that holds the minimum size.</param>
/// <param name="TemplatesField">The Workload field that holds templates of this kind of group.</param>
internal sealed record GroupForm(string Member, string CountField, string TemplatesField)
{
    public static readonly GroupForm OfPods = new("pod", "minCount", "podGroupTemplates");

    public static readonly GroupForm OfGroups = new("group", "minGroupCount", "compositePodGroupTemplates");
}
