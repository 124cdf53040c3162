using ControlPlane.Api.Clients;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Pipeline;

namespace ControlPlane.ApiServer.Live;

/// <summary>The dependencies of the live streams, owned by the host.</summary>
/// <param name="Preparing">Completes before the server listens.</param>
/// <param name="Stopping">Cancels every stream.</param>
internal sealed record LiveContext(Task<ApiPipeline> Preparing, CancellationToken Stopping)
{
    public ApiPipeline Pipeline => Preparing.Result;

    /// <summary>Set before the server listens.</summary>
    public IPodLogs Logs { get; set; } = null!;

    /// <summary>Creates the guard that authorizes one stream.</summary>
    /// <param name="onWithdrawn">Ends the stream.</param>
    public AccessGuard NewGuard(Action onWithdrawn) => new(Pipeline.Authorizer, Pipeline.Context.Time, onWithdrawn);
}
