using ControlPlane.Api.Errors;

namespace ControlPlane.Commands;

/// <summary>Formats API errors for users.</summary>
internal static class ErrorFormatter
{
    /// <summary>
    /// Formats a status as <c>Error from server (NotFound): …</c>, like kubectl, and adds a next step if the server
    /// gives none.
    /// </summary>
    public static string Of(ApiStatus status)
    {
        var remedy = status.Reason switch
        {
            "Unauthorized" => "; the kubeconfig's certificate or token was not accepted: use the one that "
                + "`controlplane dev` or `init` wrote for this cluster",
            "ServiceUnavailable" => "; the servers have no leader or are starting: try again in a moment",
            "Timeout" => "; the change may or may not have been applied: check before retrying",
            "Conflict" when status.Details?.Causes is [{ Reason: "FieldManagerConflict" }, ..] =>
                "\nOther managers own these fields. Remove them from the manifest, set them to their current values,"
                + " or take them over with --force-conflicts",
            _ => "",
        };
        return status.Reason.Length == 0 ? $"Error from server: {status.Message}{remedy}"
            : $"Error from server ({status.Reason}): {status.Message}{remedy}";
    }
}
