using System.Net.WebSockets;
using System.Text;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Relays messages between a client's WebSocket and an agent session.</summary>
internal static class SocketRelay
{
    // An agent's largest message: the channel byte and 32 KiB of data.
    private const int PartSizeBytes = 1 + ChannelSocket.BufferSizeBytes;

    /// <summary>The time a client has to read the remaining output and disconnect.</summary>
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Completes when the process exits or the client disconnects.</summary>
    public static async Task RunAsync(
        ChannelSocket client, AgentSession session, ProcessStreams wanted, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var fromClient = CopyToAgentAsync(client, session, ending.Token);
        var fromAgent = CopyToClientAsync(session, client, wanted, ending.Token);
        if (await Task.WhenAny(fromClient, fromAgent) == fromAgent && await fromAgent)
        {
            // Closing with unread input would reset the connection and lose the last output.
            ending.CancelAfter(CloseTimeout);
            await fromClient;
        }

        await ending.CancelAsync();
        await session.DisposeAsync();
        await Task.WhenAll(fromClient, fromAgent);
    }

    /// <summary>Reads from the client until it disconnects, even if the agent no longer accepts input.</summary>
    private static async Task CopyToAgentAsync(
        ChannelSocket client, AgentSession session, CancellationToken cancellationToken)
    {
        var buffer = new byte[PartSizeBytes];
        var isAgentOpen = true;
        try
        {
            while (true)
            {
                var part = await client.ReceiveAsync(buffer.AsMemory(), cancellationToken);
                if (part.MessageType == WebSocketMessageType.Close) return;
                try
                {
                    if (isAgentOpen) await session.SendAsync(buffer.AsMemory(0, part.Count), part.EndOfMessage,
                        cancellationToken);
                }
                catch (Exception exception) when (exception is WebSocketException or ObjectDisposedException)
                {
                    isAgentOpen = false;
                }
            }
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client disconnected, or the relay was canceled.
            return;
        }
    }

    /// <returns>True if all output and the close frame were sent.</returns>
    private static async Task<bool> CopyToClientAsync(
        AgentSession session, ChannelSocket client, ProcessStreams wanted, CancellationToken cancellationToken)
    {
        var buffer = new byte[PartSizeBytes];
        try
        {
            var channel = PodSession.Output;
            using var status = new MemoryStream();
            for (var isNew = true; ;)
            {
                var part = await session.ReceiveAsync(buffer, cancellationToken);
                if (part.MessageType == WebSocketMessageType.Close) break;
                var start = isNew && part.Count > 0 ? 1 : 0;
                if (start == 1) channel = buffer[0];
                isNew = part.EndOfMessage;
                var data = buffer.AsMemory(start..part.Count);
                if (channel == PodSession.Status && status.Length < PartSizeBytes) status.Write(data.Span);
                else if (wanted.Includes(channel)) await client.SendAsync(channel, data, cancellationToken);
            }

            var result = client.HasStatus ? status.ToArray() : FailureOf(status.ToArray());
            if (result.Length > 0) await client.SendAsync(PodSession.Status, result, cancellationToken);
            await client.CloseAsync(cancellationToken);
            return true;
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            return false;
        }
    }

    private static byte[] FailureOf(byte[] status) =>
        Encoding.UTF8.GetBytes(EmbeddedJson.Read(Encoding.UTF8.GetString(status)).Text("message"));
}

/// <summary>Recognizes the exceptions that mean one side of a session has disconnected.</summary>
internal static class SessionEnd
{
    public static bool Is(Exception exception) => exception is WebSocketException or IOException
        or OperationCanceledException or ObjectDisposedException or InvalidDataException
        or Microsoft.AspNetCore.Connections.ConnectionResetException;
}
