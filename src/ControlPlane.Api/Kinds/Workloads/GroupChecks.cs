using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Workloads;

/// <summary>Validation shared by groups and by the templates of a Workload.</summary>
internal static class GroupChecks
{
    private static readonly string[] ImmutableFields =
    [
        "schedulingConstraints", "disruptionMode", "priorityClassName", "priority", "preemptionPolicy", "workloadRef",
        "parentCompositePodGroupName",
    ];

    /// <param name="group">A group's spec or a template.</param>
    public static void Validate(ObjectCheck group, GroupForm form)
    {
        var policy = group.ChildOrEmpty("schedulingPolicy");
        if (policy.Has("basic") == policy.Has("gang"))
        {
            policy.Invalid("", policy.Value,
                $"must have exactly one of basic: {{}} (each {form.Member} is scheduled independently)"
                    + $" and gang: {{{form.CountField}: N}}");
        }

        if (policy.Child("gang") is { } gang) gang.Between(form.CountField, 1, int.MaxValue);
        var constraints = group.ChildOrEmpty("schedulingConstraints");
        if (constraints.Count("topology") > 1) constraints.Invalid("topology", "must have at most one key");
        foreach (var constraint in constraints.Items("topology"))
        {
            if (constraint.Text("key").Length == 0) constraint.Required("key", "specify a node label key");
        }

        if (group.Value.Object("disruptionMode") is { } mode && mode.Has("single") == mode.Has("all"))
        {
            group.Invalid("disruptionMode", mode,
                "must have exactly one of single: {} (preempted individually) and all: {} (preempted together)");
        }

        group.OneOf("preemptionPolicy", "PreemptLowerPriority", "Never");
    }

    /// <summary>Rejects all changes except to a gang's minimum size, which follows the workload's size.</summary>
    /// <param name="kind">The kind that must be recreated to make other changes.</param>
    public static void ValidateUpdate(ObjectCheck updated, JsonObject existing, string kind)
    {
        var remedy = $"may not be changed in an update; create a new {kind}.";
        if (IsGang(updated.Value) != IsGang(existing)) updated.Forbidden("schedulingPolicy", remedy);
        foreach (var field in ImmutableFields)
        {
            if (!JsonNode.DeepEquals(updated.Value[field], existing[field])) updated.Forbidden(field, remedy);
        }
    }

    private static bool IsGang(JsonObject group) => group.At("schedulingPolicy", "gang") is not null;
}
