using System.Net.WebSockets;
using System.Text;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Passes messages between a client's WebSocket and an agent's session.</summary>
internal static class SocketRelay
{
    // An agent's largest message: the channel, and 32 KiB.
    private const int PartSizeBytes = 1 + ChannelSocket.BufferSizeBytes;

    /// <summary>Time for a client to take the last bytes and leave.</summary>
    private static readonly TimeSpan LeavePatience = TimeSpan.FromSeconds(10);

    /// <summary>Completes when the program has ended or the client has gone.</summary>
    public static async Task RunAsync(
        ChannelSocket client, AgentSession session, ProgramStreams wanted, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var fromClient = TakeAsync(client, session, ending.Token);
        var fromAgent = GiveAsync(session, client, wanted, ending.Token);
        if (await Task.WhenAny(fromClient, fromAgent) == fromAgent && await fromAgent)
        {
            // A connection that is closed with unread bytes would take the last output with it.
            ending.CancelAfter(LeavePatience);
            await fromClient;
        }

        await ending.CancelAsync();
        await session.DisposeAsync();
        await Task.WhenAll(fromClient, fromAgent);
    }

    /// <summary>Reads the client until it leaves, also when the agent takes nothing more.</summary>
    private static async Task TakeAsync(ChannelSocket client, AgentSession session, CancellationToken cancellationToken)
    {
        var buffer = new byte[PartSizeBytes];
        var isTaken = true;
        try
        {
            while (true)
            {
                var part = await client.ReceiveAsync(buffer.AsMemory(), cancellationToken);
                if (part.MessageType == WebSocketMessageType.Close) return;
                try
                {
                    if (isTaken) await session.SendAsync(buffer.AsMemory(0, part.Count), part.EndOfMessage,
                        cancellationToken);
                }
                catch (Exception exception) when (exception is WebSocketException or ObjectDisposedException)
                {
                    isTaken = false;
                }
            }
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client has gone, or is sent away.
            return;
        }
    }

    /// <returns>True: the client has got all, and that nothing more comes.</returns>
    private static async Task<bool> GiveAsync(
        AgentSession session, ChannelSocket client, ProgramStreams wanted, CancellationToken cancellationToken)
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

/// <summary>The ways in which one side of a session goes away.</summary>
internal static class SessionEnd
{
    public static bool Is(Exception exception) => exception is WebSocketException or IOException
        or OperationCanceledException or ObjectDisposedException or InvalidDataException
        or Microsoft.AspNetCore.Connections.ConnectionResetException;
}
