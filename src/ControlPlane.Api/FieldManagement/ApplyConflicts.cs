using ControlPlane.Api.Errors;

namespace ControlPlane.Api.FieldManagement;

/// <summary>Formats the conflicts of an apply as kube-apiserver does, because clients parse the message.</summary>
internal static class ApplyConflicts
{
    /// <param name="conflicts">The other managers' entries, reduced to the conflicting fields.</param>
    public static ApiException ToError(IEnumerable<ManagedEntry> conflicts)
    {
        var owners = conflicts.OrderBy(entry => entry.Manager, StringComparer.Ordinal)
            .ThenBy(entry => !entry.IsApply).ThenBy(entry => entry.Identity.ApiVersion, StringComparer.Ordinal)
            .ThenByDescending(entry => entry.Subresource.Length > 0)
            .ThenBy(entry => entry.Subresource, StringComparer.Ordinal)
            .Select(entry => (Name: entry.Describe(), Paths: entry.Fields.ToPaths())).ToList();
        var causes = owners.SelectMany(owner => owner.Paths.Select(
            path => new FieldError("FieldManagerConflict", path, $"conflict with {owner.Name}"))).ToList();
        var message = causes is [var only]
            ? $"Apply failed with 1 conflict: {only.Message}: {only.Field}"
            : $"Apply failed with {causes.Count} conflicts: " + string.Join('\n', owners.Select(
                owner => $"conflicts with {owner.Name}:\n- {string.Join("\n- ", owner.Paths)}"));
        return ApiErrors.ApplyConflict(message, causes);
    }
}
