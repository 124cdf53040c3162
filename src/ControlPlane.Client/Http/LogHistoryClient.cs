using System.Runtime.CompilerServices;
using System.Text.Json;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;

namespace ControlPlane.Client.Http;

/// <summary>Reads the log history over HTTP.</summary>
internal sealed class LogHistoryClient(ApiConnection connection) : ILogHistory
{
    public async IAsyncEnumerable<HistoryLine> ReadAsync(
        HistoryQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var path = HistoryQuery.Path + QueryString.Of(
            ("namespace", query.Namespace),
            ("app", query.App),
            ("source", query.Source),
            ("owner", query.Owner),
            ("container", query.Container),
            ("sinceTime", query.Since is { } since ? Timestamps.FormatNano(since) : null),
            ("untilTime", query.Until is { } until ? Timestamps.FormatNano(until) : null),
            ("grep", query.Grep),
            ("tailLines", query.Tail?.ToString()));
        using var response = await connection.SendAsync(
            HttpMethod.Get, path, accept: "*/*", cancellationToken: cancellationToken);
        using var body = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken));
        while (await body.ReadLineAsync(cancellationToken) is { } line)
        {
            yield return JsonSerializer.Deserialize(line, HistoryJson.Default.HistoryLine)!;
        }
    }
}
