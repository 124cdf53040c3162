using System.Text.Json;
using ControlPlane.Api.Wire;

namespace ControlPlane.Client.Http;

/// <summary>Reads usage history over HTTP.</summary>
internal sealed class UsageHistoryClient(ApiConnection connection) : IUsageHistory
{
    public async Task<UsageHistoryReport> ReadAsync(UsageHistoryQuery query, CancellationToken cancellationToken)
    {
        var path = UsageHistoryReport.Path + QueryString.Of(
            ("ofNodes", query.OfNodes ? "true" : null),
            ("node", query.Node),
            ("namespace", query.Namespace),
            ("pod", query.Pod),
            ("sinceSeconds", query.SinceSeconds.ToString()),
            ("stepSeconds", query.StepSeconds.ToString()));
        var body = await connection.FetchAsync(HttpMethod.Get, path, cancellationToken: cancellationToken);
        return JsonSerializer.Deserialize(body, UsageHistoryJson.Default.UsageHistoryReport)!;
    }
}
