using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;

namespace ControlPlane.ApiServer.Logs;

/// <summary>Reads one agent's response to a <see cref="HistoryRequest"/>.</summary>
internal sealed class NodeHistory(string node, IAgent agent, AgentStreamMessage request, TimeProvider time)
    : IAsyncDisposable
{
    // A searching agent sends something every second.
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    private readonly HistoryDecoder _decoder = new(node) { KeepsBlocks = true };
    private AgentResponse? _response;

    /// <summary>Returns the next line, or null at the end. After a failure, the last one is a notice.</summary>
    public async ValueTask<HistoryLine?> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            do
            {
                if (_decoder.Read() is { } line) return line;
            }
            while (await ReceiveAsync(cancellationToken));

            _decoder.Complete();
            return null;
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested && failure is ApiException
            or IOException or WebSocketException or HttpRequestException or JsonException or ObjectDisposedException
            or OperationCanceledException)
        {
            var reason = failure is OperationCanceledException ? "its agent does not respond" : failure.Message;
            return new(time.GetUtcNow(), HistoryKind.MissingNode, reason) { Node = node };
        }
    }

    public ValueTask DisposeAsync() => _response?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<bool> ReceiveAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(SilenceMax, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        _response ??= await agent.RequestAsync(request, either.Token);
        if (!await _response.WaitToReadAsync(either.Token) || !_response.TryRead(out var chunk)) return false;
        _decoder.Add(chunk);
        return true;
    }
}
