using System.Buffers;
using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;

namespace ControlPlane.ApiServer.Logs;

/// <summary>Reads one agent's response to a <see cref="HistoryRequest"/>.</summary>
internal sealed class NodeHistory(string node, IAgent agent, LogRequest request, TimeProvider time) : IAsyncDisposable
{
    // The longest line, with every character escaped.
    private const int RecordBytesMax = 2 << 20;

    // A searching agent sends something every second.
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    private readonly ArrayBufferWriter<byte> _record = new();
    private AgentResponse? _response;
    private ReadOnlyMemory<byte> _input;

    /// <summary>Returns the next line, or null at the end. After a failure, the last one is a notice.</summary>
    public async ValueTask<HistoryLine?> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (!await ReadRecordAsync(cancellationToken)) return null;
            var line = JsonSerializer.Deserialize(_record.WrittenSpan, HistoryJson.Default.HistoryLine);
            return line is { Text: not null } ? line with { Node = node } : throw new JsonException("invalid record");
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested && failure is ApiException
            or IOException or WebSocketException or HttpRequestException or JsonException or ObjectDisposedException
            or OperationCanceledException)
        {
            var reason = failure switch
            {
                OperationCanceledException => "its agent does not respond",
                ApiException { Status.Code: 404 } => HistoryLine.OldAgent,
                _ => failure.Message,
            };
            return new(time.GetUtcNow(), HistoryKind.MissingNode, reason) { Node = node };
        }
    }

    public ValueTask DisposeAsync() => _response?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async ValueTask<bool> ReadRecordAsync(CancellationToken cancellationToken)
    {
        _record.ResetWrittenCount();
        while (!_input.IsEmpty || await ReceiveAsync(cancellationToken))
        {
            var newline = _input.Span.IndexOf((byte)'\n');
            _record.Write(newline < 0 ? _input.Span : _input.Span[..newline]);
            _input = newline < 0 ? default : _input[(newline + 1)..];
            if (_record.WrittenCount > RecordBytesMax) throw new IOException("its agent sent an oversized line");
            if (newline >= 0 && _record.WrittenCount > 0) return true;
        }

        return false;
    }

    private async Task<bool> ReceiveAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(SilenceMax, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        _response ??= await agent.RequestAsync(new() { OpenLog = request }, either.Token);
        if (!await _response.WaitToReadAsync(either.Token) || !_response.TryRead(out var chunk)) return false;
        _input = chunk;
        return true;
    }
}
