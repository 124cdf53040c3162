using System.Runtime.CompilerServices;

namespace ControlPlane.Client.Http;

/// <summary>Reads the log history over HTTP.</summary>
internal sealed class LogHistoryClient(ApiConnection connection) : ILogHistory
{
    private const int BufferBytes = 64 << 10;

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
            ("tailLines", query.Tail?.ToString()),
            ("compact", "true"));
        using var response = await connection.SendAsync(
            HttpMethod.Get, path, accept: "*/*", cancellationToken: cancellationToken);
        await using var body = await response.Content.ReadAsStreamAsync(cancellationToken);
        var decoder = new HistoryDecoder();
        var buffer = new byte[BufferBytes];
        while (await body.ReadAsync(buffer, cancellationToken) is > 0 and var count)
        {
            decoder.Add(buffer.AsMemory(0, count));
            while (decoder.Read() is { } line) yield return line;
        }

        decoder.Complete();
    }
}
