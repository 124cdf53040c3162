using System.Collections.Concurrent;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>Receives spans over OTLP/HTTP on loopback.</summary>
internal sealed class SpanCollector : IAsyncDisposable
{
    private readonly ConcurrentDictionary<ByteString, (ByteString? Parent, string Name)> _spans = new();
    private readonly WebApplication _app;

    public SpanCollector()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        _app = builder.Build();
        _app.Run(async http =>
        {
            RequestedPaths[$"{http.Request.Path}"] = true;
            if (http.Request.Path != "/v1/traces") return;
            // resource_spans, scope_spans and spans; then span_id, parent_span_id and name.
            var resources = Read(await ByteString.FromStreamAsync(http.Request.Body), 1);
            foreach (var span in resources.SelectMany(one => Read(one, 2)).SelectMany(scope => Read(scope, 2)))
            {
                _spans[Read(span, 2).First()] = (Read(span, 4).FirstOrDefault(), Read(span, 5).First().ToStringUtf8());
            }
        });
    }

    public ConcurrentDictionary<string, bool> RequestedPaths { get; } = [];

    /// <summary>Each span with its ancestors, such as <c>create jobs > commit</c>, one per line.</summary>
    public string Paths => string.Join('\n', _spans.Keys.Select(PathOf).Distinct().Order());

    /// <returns>The URL.</returns>
    public async Task<string> StartAsync()
    {
        await _app.StartAsync();
        return _app.Urls.First();
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private string PathOf(ByteString id) => !_spans.TryGetValue(id, out var span) ? "?"
        : span.Parent is { IsEmpty: false } parent ? $"{PathOf(parent)} > {span.Name}" : span.Name;

    private static IEnumerable<ByteString> Read(ByteString message, int number)
    {
        var input = message.CreateCodedInput();
        while (input.ReadTag() is > 0 and var tag)
        {
            if (WireFormat.GetTagFieldNumber(tag) == number) yield return input.ReadBytes();
            else input.SkipLastField();
        }
    }
}
