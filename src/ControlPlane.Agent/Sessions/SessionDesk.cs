using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Agent.Networks;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Running;
using ControlPlane.Agent.Runtimes;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Sessions;

/// <summary>Serves the exec, attach and port-forward sessions that API servers request.</summary>
/// <param name="entry">Null if the agent's nodes are simulated.</param>
internal sealed class SessionDesk(PodRunner runner, IContainerEntry? entry, TimeProvider time)
{
    private const int RequestSizeMaxBytes = 1024 * 1024;

    /// <summary>Completes when the process exits, the connection closes, or the server closes the session.</summary>
    /// <exception cref="WebSocketException">The server disconnected.</exception>
    public async Task ServeAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        var request = await ReadRequestAsync(socket, cancellationToken);
        try
        {
            if (request.Port is { } port)
            {
                using var connection = await ConnectAsync(request, port, cancellationToken);
                await AnswerAsync(socket, null, cancellationToken);
                await new PortSession(socket, connection).RunAsync(cancellationToken);
                return;
            }

            var pod = Find(request);
            var (container, attempt) = FindRun(pod, request);
            await AnswerAsync(socket, null, cancellationToken);
            JoinedProgram Join() => request.Command.IsEmpty
                ? entry!.Attach(pod.Pod, container, attempt, request.HasInput)
                : entry!.Start(pod.Pod, container, attempt, request.Command, request.HasTerminal);
            await new ProgramSession(socket, time).RunAsync(Join, request.HasInput, cancellationToken);
        }
        catch (RefusedException refused)
        {
            await AnswerAsync(socket, refused.Refusal, cancellationToken);
        }
    }

    private async Task<Socket> ConnectAsync(SessionRequest request, int port, CancellationToken cancellationToken)
    {
        if (entry is null && request.PodUid.Length == 0)
        {
            throw new RefusedException(400, "BadRequest", "the node is simulated: it has no ports");
        }

        var pod = request.PodUid.Length == 0 ? null : Find(request).Pod;
        try
        {
            var socket = await (pod is not null && request.Address is null
                ? entry!.ConnectAsync(pod, port, cancellationToken)
                : PodNetwork.ConnectAsync(null, new(AddressOf(request), port), cancellationToken));
            socket.NoDelay = true;
            return socket;
        }
        catch (Exception exception) when (exception is SocketException or IOException)
        {
            throw request.Address is null
                ? new RefusedException(
                    500, "InternalError", $"dial tcp4 127.0.0.1:{port} in pod {request.Pod}: {exception.Message}")
                : new RefusedException(503, "ServiceUnavailable",
                    $"error trying to reach service: dial tcp {request.Address}:{port}: {exception.Message}");
        }
    }

    // The address comes from an object's status. As in Kubernetes, reject link-local addresses, which would expose
    // cloud metadata.
    private static IPAddress AddressOf(SessionRequest request) =>
        IPAddress.TryParse(request.Address, out var address) && address.GetAddressBytes() is [_, _, _, _] and var bytes
            && bytes is not ([169, 254, ..] or [0 or >= 224, ..])
            ? address
            : throw new RefusedException(400, "BadRequest", $"address \"{request.Address}\" is not allowed");

    private PodActor Find(SessionRequest request)
    {
        if (runner.Find(request.PodUid) is not { State: not null } pod)
        {
            throw new RefusedException(
                404, "NotFound", $"pod {request.Namespace}/{request.Pod} is not running on its node");
        }

        return entry is not null ? pod
            : throw new RefusedException(400, "BadRequest", $"pod {request.Pod} is simulated: it has no processes");
    }

    private static (int Container, int Attempt) FindRun(PodActor pod, SessionRequest request)
    {
        var index = pod.Pod.Spec.IndexOf(request.Container);
        return pod.State!.Containers.ElementAtOrDefault(index) is { IsAlive: true, StartCount: > 0 } container
            && container.Phase != ContainerPhase.Starting ? (index, container.StartCount - 1)
            : throw new RefusedException(
                404, "NotFound", $"unable to upgrade connection: container not found (\"{request.Container}\")");
    }

    private static async Task<SessionRequest> ReadRequestAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        using var whole = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(), cancellationToken);
            whole.Write(buffer, 0, part.Count);
            if (part.MessageType == WebSocketMessageType.Close || whole.Length > RequestSizeMaxBytes)
            {
                throw new WebSocketException("the session request is incomplete or too large");
            }

            if (!part.EndOfMessage) continue;
            return JsonSerializer.Deserialize(whole.ToArray(), PodSessionJson.Default.SessionRequest)
                ?? throw new WebSocketException("the session request is empty");
        }
    }

    private static Task AnswerAsync(WebSocket socket, AgentRefusal? refusal, CancellationToken cancellationToken) =>
        socket.SendAsync(JsonSerializer.SerializeToUtf8Bytes(new(refusal), PodSessionJson.Default.SessionAnswer),
            WebSocketMessageType.Text, endOfMessage: true, cancellationToken);

    private sealed class RefusedException(int code, string reason, string message) : Exception(message)
    {
        public AgentRefusal Refusal => new(code, reason, Message);
    }
}
