namespace ControlPlane.Api.Kinds.Workloads;

/// <summary>The words in which a group of pods and a group of groups differ.</summary>
/// <param name="Member">The thing of which the group consists.</param>
/// <param name="CountField">The field of <c>schedulingPolicy.gang</c> with the number of members that start
/// together.</param>
/// <param name="TemplatesField">The field with the templates of such groups in a Workload.</param>
internal sealed record GroupForm(string Member, string CountField, string TemplatesField)
{
    public static readonly GroupForm OfPods = new("pod", "minCount", "podGroupTemplates");

    public static readonly GroupForm OfGroups = new("group", "minGroupCount", "compositePodGroupTemplates");
}
