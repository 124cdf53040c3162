using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.Workloads;

/// <summary>The checks that groups and the templates of a Workload have in common.</summary>
internal static class GroupChecks
{
    private static readonly string[] Fixed =
    [
        "schedulingConstraints", "disruptionMode", "priorityClassName", "priority", "preemptionPolicy", "workloadRef",
        "parentCompositePodGroupName",
    ];

    /// <param name="group">The spec of a group, or a template.</param>
    /// <param name="path">Where it stands in its document.</param>
    public static void Validate(JsonObject group, GroupForm form, string path, FieldErrors errors)
    {
        var policy = group.Object("schedulingPolicy") ?? [];
        if (policy.Has("basic") == policy.Has("gang"))
        {
            errors.Invalid($"{path}.schedulingPolicy", Fields.Show(policy),
                $"must have exactly one of basic: {{}} (each {form.Member} by itself)"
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
                "must have one key at most");
        }

        foreach (var constraint in group.Items("schedulingConstraints", "topology"))
        {
            if (constraint.Text("key").Length == 0) errors.Required($"{topologyPath}[0].key", "name a label of nodes");
        }

        if (group.Object("disruptionMode") is { } mode && mode.Has("single") == mode.Has("all"))
        {
            errors.Invalid($"{path}.disruptionMode", Fields.Show(mode),
                "must have exactly one of single: {} (pods end one by one) and all: {} (all pods end together)");
        }

        if (group.Has("preemptionPolicy"))
        {
            Checks.OneOf(group, "preemptionPolicy", path, errors, "PreemptLowerPriority", "Never");
        }
    }

    /// <summary>Only the number of members of a gang may change, when a workload grows.</summary>
    /// <param name="kind">The kind to make anew for other changes.</param>
    public static void ValidateUpdate(
        JsonObject updated, JsonObject existing, string path, string kind, FieldErrors errors)
    {
        var remedy = $"may not be changed in an update; make another {kind}.";
        if (IsGang(updated) != IsGang(existing)) errors.Forbidden($"{path}.schedulingPolicy", remedy);
        foreach (var field in Fixed)
        {
            if (!JsonNode.DeepEquals(updated[field], existing[field])) errors.Forbidden($"{path}.{field}", remedy);
        }
    }

    private static bool IsGang(JsonObject group) => group.At("schedulingPolicy", "gang") is not null;
}
