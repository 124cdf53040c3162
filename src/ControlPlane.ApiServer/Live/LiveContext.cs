using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Pipeline;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Live;

/// <summary>The dependencies of the live streams, owned by the host.</summary>
/// <param name="Preparing">Completes before the server listens.</param>
/// <param name="Stopping">Cancels every stream.</param>
internal sealed record LiveContext(Task<ApiPipeline> Preparing, CancellationToken Stopping)
{
    public ApiPipeline Pipeline => Preparing.Result;

    /// <summary>Set before the server listens.</summary>
    public IPodLogs Logs { get; set; } = null!;

    /// <summary>Creates the reader of one request or stream.</summary>
    public required Func<Caller, ProblemReader> Problems { get; init; }

    /// <summary>Creates the guard that authorizes and audits one stream.</summary>
    /// <param name="onWithdrawn">Ends the stream.</param>
    public AccessGuard NewGuard(HttpContext? http, Action onWithdrawn) =>
        new(Pipeline.Authorizer, onWithdrawn)
        {
            OnChecked = (caller, access, denial) => Pipeline.Audit
                ?.Begin(caller, access, http is null ? AuditOrigin.InProcess : AuditOrigin.Of(http, "hub"))
                ?.SetDecision(denial is null).Complete(200, denial),
        };
}
