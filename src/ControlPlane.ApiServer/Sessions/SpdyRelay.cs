using System.Net.WebSockets;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Spdy;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Relays a process's streams between a SPDY client and an agent session.</summary>
internal sealed class SpdyRelay(SpdyConnection client, AgentSession session, ProcessStreams wanted)
{
    /// <summary>The header that identifies a stream's purpose.</summary>
    public const string StreamType = "streamtype";

    private const int PartSizeBytes = 32 * 1024;

    // The time a client has to open its streams, and later to disconnect.
    private static readonly TimeSpan ClientTimeout = TimeSpan.FromSeconds(30);

    private static readonly ApiStatus AgentLost = ApiErrors.ServiceUnavailable(
        "the connection to the node's agent was lost, so the command's result is unknown").Status;

    /// <summary>Completes when the process exits or the client disconnects.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var reading = ReadAsync(ending.Token);
        var passing = RelayAsync(ending.Token);
        if (await Task.WhenAny(reading, passing) == passing)
        {
            ending.CancelAfter(ClientTimeout);
            await reading;
        }

        await ending.CancelAsync();
        await session.DisposeAsync();
        await passing;
    }

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            await client.RunAsync(cancellationToken);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client disconnected.
            return;
        }
    }

    private async Task RelayAsync(CancellationToken cancellationToken)
    {
        try
        {
            var names = new Dictionary<byte, string> { [PodSession.Status] = "error" };
            if (wanted.HasInput) names[PodSession.Input] = "stdin";
            if (wanted.HasOutput) names[PodSession.Output] = "stdout";
            if (wanted.HasErrors && !wanted.HasTerminal) names[PodSession.Errors] = "stderr";
            if (wanted.HasTerminal) names[PodSession.Resize] = "resize";
            var opened = await OpenedAsync(names.Count, cancellationToken);
            var streams = names.Where(pair => opened.ContainsKey(pair.Value))
                .ToDictionary(pair => pair.Key, pair => opened[pair.Value]);
            foreach (var channel in (ReadOnlySpan<byte>)[PodSession.Input, PodSession.Resize])
            {
                if (streams.TryGetValue(channel, out var stream))
                {
                    _ = CopyToAgentAsync(channel, stream, cancellationToken);
                }
            }

            var isComplete = await CopyToClientAsync(streams, cancellationToken);
            // A client takes an error stream that ends empty for success.
            if (!isComplete && streams.TryGetValue(PodSession.Status, out var errors))
            {
                await errors.WriteAsync(JsonBytes.Of(AgentLost.ToDocument()), cancellationToken);
            }

            foreach (var stream in opened.Values) await stream.CloseAsync(cancellationToken);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client or the agent disconnected.
            return;
        }
    }

    private async Task<Dictionary<string, SpdyStream>> OpenedAsync(int count, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ClientTimeout);
        var opened = new Dictionary<string, SpdyStream>();
        while (opened.Count < count)
        {
            var stream = await client.Opened.ReadAsync(timeout.Token);
            opened[stream.Headers.GetValueOrDefault(StreamType, "")] = stream;
        }

        return opened;
    }

    private async Task CopyToAgentAsync(byte channel, SpdyStream stream, CancellationToken cancellationToken)
    {
        try
        {
            while (await stream.ReadAsync(cancellationToken) is { } part)
            {
                await session.SendAsync((byte[])[channel, .. part], isLast: true, cancellationToken);
            }

            await session.SendAsync((byte[])[PodSession.End, channel], isLast: true, cancellationToken);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The process has exited. Unread input is dropped.
            return;
        }
    }

    /// <summary>Forwards the agent's messages until it closes the session.</summary>
    /// <returns>False if the session broke before the process's status arrived.</returns>
    private async Task<bool> CopyToClientAsync(
        Dictionary<byte, SpdyStream> streams, CancellationToken cancellationToken)
    {
        var buffer = new byte[PartSizeBytes];
        SpdyStream? stream = null;
        var hasStatus = false;
        for (var isNew = true; ;)
        {
            if (await ReceiveAsync(buffer, cancellationToken) is not { } part) return hasStatus;
            if (part.MessageType == WebSocketMessageType.Close) return true;
            var start = isNew && part.Count > 0 ? 1 : 0;
            if (start == 1) stream = streams.GetValueOrDefault(buffer[0]);
            hasStatus |= start == 1 && buffer[0] == PodSession.Status;
            isNew = part.EndOfMessage;
            if (stream is null) continue;
            await stream.WriteAsync(buffer.AsMemory(start, part.Count - start), cancellationToken);
        }
    }

    // Returns null if the agent's session has broken.
    private async ValueTask<ValueWebSocketReceiveResult?> ReceiveAsync(
        byte[] buffer, CancellationToken cancellationToken)
    {
        try
        {
            return await session.ReceiveAsync(buffer, cancellationToken);
        }
        catch (Exception exception) when (SessionEnd.Is(exception) && !cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }
}
