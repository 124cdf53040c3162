using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.PriorityClasses;

/// <summary>Completes a new object that names a PriorityClass: its priority as a number, and whether it may push out
/// others.</summary>
internal static class PriorityAdmission
{
    /// <summary>Gives a new pod or group the priority class of the group that it joins, if that exists.</summary>
    /// <param name="groupName">Empty: it joins none.</param>
    /// <exception cref="ApiException">403 if it names another class.</exception>
    public static void Inherit(JsonObject document, ResourceDescriptor resource,
        ResourceDescriptor groupResource, string groupName, Surroundings others)
    {
        if (groupName.Length == 0) return;
        var group = others.Find(groupResource, document.Text("metadata", "namespace"), groupName);
        if (group?.Text("spec", "priorityClassName") is not { Length: > 0 } wanted) return;
        var spec = document.ObjectOrNew("spec");
        if (spec.Text("priorityClassName") is { Length: > 0 } given && given != wanted)
        {
            var member = resource.Kind.Kind.ToLowerInvariant();
            throw ApiErrors.Forbidden(resource, document.Text("metadata", "name"),
                $"its {groupResource.Kind.Kind} \"{groupName}\" has priorityClassName {wanted}, and the {member}"
                    + $" {given}; leave the {member}'s out");
        }

        spec["priorityClassName"] = wanted;
        if (!spec.Has("preemptionPolicy")) spec["preemptionPolicy"] = group.Text("spec", "preemptionPolicy");
    }

    /// <exception cref="ApiException">403 for a priority that does not exist or contradicts its class.</exception>
    public static void Admit(JsonObject document, ResourceDescriptor resource, Surroundings others)
    {
        var spec = document.ObjectOrNew("spec");
        var className = spec.Text("priorityClassName");
        var chosen = className.Length > 0
            ? others.Find(PriorityClass.Resource, null, className)
            : PriorityClassRules.FindDefault(others);
        if (className.Length > 0 && chosen is null)
        {
            throw ApiErrors.Forbidden(
                resource, document.Text("metadata", "name"), $"no PriorityClass with name {className} was found");
        }

        var priority = chosen.Number("value") ?? 0;
        if (spec.Number("priority") is { } given && given != priority)
        {
            throw ApiErrors.Forbidden(resource, document.Text("metadata", "name"),
                $"the integer value of priority ({given}) must not be provided in"
                    + $" {resource.Kind.Kind.ToLowerInvariant()} spec; priority admission controller computed {priority}"
                    + " from the given PriorityClass name");
        }

        spec["priority"] = priority;
        if (chosen is not null) spec["priorityClassName"] = chosen.Text("metadata", "name");
        if (spec.Text("preemptionPolicy").Length > 0) return;
        spec["preemptionPolicy"] = chosen.TryGetText(out var policy, "preemptionPolicy")
            ? policy
            : "PreemptLowerPriority";
    }
}
