using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;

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
    /// <param name="path">Its path in the document.</param>
    public static void Validate(JsonObject group, GroupForm form, string path, FieldErrors errors)
    {
        var policy = group.Object("schedulingPolicy") ?? [];
        if (policy.Has("basic") == policy.Has("gang"))
        {
            errors.Invalid($"{path}.schedulingPolicy", Fields.Show(policy),
                $"must have exactly one of basic: {{}} (each {form.Member} is scheduled independently)"
                    + $" and gang: {{{form.CountField}: N}}");
        }

        if (policy.Object("gang") is { } gang)
        {
            Checks.Between(gang, form.CountField, $"{path}.schedulingPolicy.gang", 1, int.MaxValue, errors);
        }

        var topologyPath = $"{path}.schedulingConstraints.topology";
        if (group.Count("schedulingConstraints", "topology") > 1)
        {
            errors.Invalid(topologyPath, Fields.Show(group.At("schedulingConstraints", "topology")!),
                "must have at most one key");
        }

        foreach (var constraint in group.Items("schedulingConstraints", "topology"))
        {
            if (constraint.Text("key").Length == 0)
            {
                errors.Required($"{topologyPath}[0].key", "specify a node label key");
            }
        }

        if (group.Object("disruptionMode") is { } mode && mode.Has("single") == mode.Has("all"))
        {
            errors.Invalid($"{path}.disruptionMode", Fields.Show(mode),
                "must have exactly one of single: {} (preempted individually) and all: {} (preempted together)");
        }

        if (group.Has("preemptionPolicy"))
        {
            Checks.OneOf(group, "preemptionPolicy", path, errors, "PreemptLowerPriority", "Never");
        }
    }

    /// <summary>Rejects all changes except to a gang's minimum size, which follows the workload's size.</summary>
    /// <param name="kind">The kind that must be recreated to make other changes.</param>
    public static void ValidateUpdate(
        JsonObject updated, JsonObject existing, string path, string kind, FieldErrors errors)
    {
        var remedy = $"may not be changed in an update; create a new {kind}.";
        if (IsGang(updated) != IsGang(existing)) errors.Forbidden($"{path}.schedulingPolicy", remedy);
        foreach (var field in ImmutableFields)
        {
            if (!JsonNode.DeepEquals(updated[field], existing[field])) errors.Forbidden($"{path}.{field}", remedy);
        }
    }

    private static bool IsGang(JsonObject group) => group.At("schedulingPolicy", "gang") is not null;
}
