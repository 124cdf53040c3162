using ControlPlane.Api.Errors;

namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>
/// Tells the agent of a host that <c>host remove</c> has removed from one whose certificate is merely unusable, and
/// whose pods must still start (ADR 251).
/// </summary>
internal static class RemovedHost
{
    private const string Cause = "HostRemoved";

    /// <summary>Returns the name whose revocation marks a node's earlier certificates as a removed host's.</summary>
    public static string MarkOf(string user) => $"removed:{user}";

    public static ApiException Rejection()
    {
        const string Message = "the client certificate was revoked by `controlplane host remove`";
        var details = new ApiStatusDetails(null, null, null, null, [new FieldError(Cause, "", Message)]);
        return new ApiException(ApiErrors.Unauthorized(Message).Status with { Details = details });
    }

    public static bool IsRejection(Exception error) =>
        error is ApiException { Status: { Code: 401, Details.Causes: [{ Reason: Cause }] } };
}
