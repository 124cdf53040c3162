using System.ComponentModel;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Wire;

namespace ControlPlane.Api.Clients;

/// <summary>Reads usage history from the node agents that store it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IUsageHistory
{
    /// <exception cref="ApiException">The query is forbidden or selects too much, or the server is too old.</exception>
    Task<UsageHistoryReport> ReadAsync(UsageHistoryQuery query, CancellationToken cancellationToken);
}
