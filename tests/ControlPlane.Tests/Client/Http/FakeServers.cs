using System.Net;
using System.Text;

namespace ControlPlane.Tests.Client.Http;

/// <summary>
/// Fake servers behind an <see cref="HttpMessageHandler"/>, with responses queued per host. Requests are recorded.
/// </summary>
internal sealed class FakeServers : HttpMessageHandler
{
    private readonly Dictionary<string, Queue<Func<HttpResponseMessage>>> _responses = [];

    /// <summary>The requests in order, such as <c>GET https://a/path</c>.</summary>
    public List<string> Requests { get; } = [];

    /// <summary>The bodies and headers of the same requests.</summary>
    public List<(string Body, string ContentType, string Authorization)> Sent { get; } = [];

    public FakeServers Respond(
        string host,
        HttpStatusCode code,
        string body,
        TimeSpan? retryAfter = null,
        string? warning = null) => Enqueue(host, () =>
    {
        var response = new HttpResponseMessage(code)
        {
            Content = new StringContent(body, Encoding.UTF8, "application/json"),
        };
        if (retryAfter is { } pause) response.Headers.RetryAfter = new(pause);
        if (warning is not null) response.Headers.TryAddWithoutValidation("Warning", $"299 - \"{warning}\"");
        return response;
    });

    public FakeServers RespondWithStream(string host, Stream body) =>
        Enqueue(host, () => new(HttpStatusCode.OK) { Content = new StreamContent(body) });

    public FakeServers FailToConnect(string host) =>
        Enqueue(host, () => throw new HttpRequestException(HttpRequestError.ConnectionError, "connection refused"));

    public FakeServers TimeOut(string host) => Enqueue(host, () => throw new OperationCanceledException());

    public FakeServers DropConnection(string host) =>
        Enqueue(host, () => throw new HttpRequestException(HttpRequestError.ResponseEnded, "response ended"));

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        Requests.Add($"{request.Method} {request.RequestUri}");
        Sent.Add((
            request.Content is null ? "" : await request.Content.ReadAsStringAsync(cancellationToken),
            request.Content?.Headers.ContentType?.ToString() ?? "",
            request.Headers.Authorization?.ToString() ?? ""));
        return _responses.TryGetValue(request.RequestUri!.Host, out var queue) && queue.TryDequeue(out var response)
            ? response()
            : throw new InvalidOperationException($"nothing queued for {request.RequestUri.Host}");
    }

    private FakeServers Enqueue(string host, Func<HttpResponseMessage> response)
    {
        if (!_responses.TryGetValue(host, out var queue)) _responses[host] = queue = new();
        queue.Enqueue(response);
        return this;
    }
}

/// <summary>A stream that returns its bytes in chunks of a given size.</summary>
internal sealed class PiecewiseStream(byte[] bytes, int pieceSize) : MemoryStream(bytes)
{
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        base.ReadAsync(buffer[..Math.Min(buffer.Length, pieceSize)], cancellationToken);
}
