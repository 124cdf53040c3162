using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.PriorityClasses;

/// <summary>Resolves a new object's PriorityClass into its priority and preemption policy.</summary>
internal static class PriorityAdmission
{
    /// <summary>Copies the priority class of a new pod's or group's parent group, if that group exists.</summary>
    /// <param name="groupName">The parent group, or "" for none.</param>
    /// <exception cref="ApiException">403 if the object specifies a different class.</exception>
    public static void Inherit(JsonObject document, ResourceDescriptor resource,
        ResourceDescriptor groupResource, string groupName, Surroundings others)
    {
        if (groupName.Length == 0) return;
        var group = others.Find(groupResource, document.Text("metadata", "namespace"), groupName);
        var spec = document.ObjectOrNew("spec");

        // A group can forbid preemption without having a class.
        if (group.Text("spec", "preemptionPolicy") == "Never") spec.Default("preemptionPolicy", "Never");
        if (group?.Text("spec", "priorityClassName") is not { Length: > 0 } wanted) return;
        if (spec.Text("priorityClassName") is { Length: > 0 } given && given != wanted)
        {
            var member = resource.Kind.Kind.ToLowerInvariant();
            throw ApiErrors.Forbidden(resource, document.Text("metadata", "name"),
                $"its {groupResource.Kind.Kind} \"{groupName}\" has priorityClassName {wanted}, but the {member} has"
                + $" {given}; remove priorityClassName from the {member}");
        }

        spec["priorityClassName"] = wanted;
        if (!spec.Has("preemptionPolicy")) spec["preemptionPolicy"] = group.Text("spec", "preemptionPolicy");
    }

    /// <exception cref="ApiException">
    /// 403 if the priority class does not exist or the priority conflicts with it.
    /// </exception>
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
                    + $" {resource.Kind.Kind.ToLowerInvariant()} spec; priority admission controller computed"
                    + $" {priority} from the given PriorityClass name");
        }

        spec["priority"] = priority;
        if (chosen is not null) spec["priorityClassName"] = chosen.Text("metadata", "name");
        if (spec.Text("preemptionPolicy").Length > 0) return;
        spec["preemptionPolicy"] = chosen.TryGetText(out var policy, "preemptionPolicy")
            ? policy
            : "PreemptLowerPriority";
    }
}
