using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Transfers;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Streams;

/// <summary>Serves the exec, attach, port-forward and volume sessions that API servers request.</summary>
/// <param name="access">Null if the agent's nodes are simulated.</param>
internal sealed class SessionHandler(
    PodRunner runner, IContainerAccess? access, TimeProvider time, VolumeTransfers? volumes)
{
    private const int RequestSizeMaxBytes = 1024 * 1024;

    // Each task completes when the container's backup hook exits.
    private readonly ConcurrentDictionary<(string PodUid, string Container), Task> _hooks = [];

    /// <summary>Completes when the process exits, the connection closes, or the server closes the session.</summary>
    /// <exception cref="WebSocketException">The server disconnected.</exception>
    public async Task ServeAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        var request = await ReadRequestAsync(socket, cancellationToken);
        try
        {
            if (request.Volume is not null)
            {
                if (volumes is null) throw new RejectedException(400, "BadRequest", "a simulated node has no files");
                await RespondAsync(socket, null, cancellationToken);
                await volumes.ServeAsync(socket, request, cancellationToken);
                return;
            }

            if (request.Port is { } port)
            {
                using var connection = await ConnectAsync(request, port, cancellationToken);
                await RespondAsync(socket, null, cancellationToken);
                var forwarding = new PortForwardSession(socket, connection).RunAsync(cancellationToken);
                await (runner.Find(request.PodUid)?.CountSessionAsync(forwarding) ?? forwarding);
                return;
            }

            var pod = Find(request);
            var (container, attempt) = FindRun(pod, request);
            AttachedProcess Open() => request.Command.IsEmpty
                ? access!.Attach(pod.Pod, container, attempt, request.HasInput)
                : access!.Exec(pod.Pod, container, attempt, request.Command, request.HasTerminal);
            if (request.VolumeOperation == TransferSocket.Hook)
            {
                await RunHookAsync(socket, request, Open, cancellationToken);
                return;
            }

            await RespondAsync(socket, null, cancellationToken);
            var session = new ExecSession(socket, time).RunAsync(Open, request.HasInput, cancellationToken);
            await pod.CountSessionAsync(session);
        }
        catch (RejectedException rejected)
        {
            await RespondAsync(socket, rejected.Rejection, cancellationToken);
        }
    }

    // The hook of a canceled backup, or of a lost leader, outlives its session and would corrupt the next one's files.
    private async Task RunHookAsync(
        WebSocket socket, SessionRequest request, Func<AttachedProcess> open, CancellationToken cancellationToken)
    {
        foreach (var ended in _hooks.Where(hook => hook.Value.IsCompleted)) _hooks.TryRemove(ended);
        var exit = new TaskCompletionSource<Task>();
        if (!_hooks.TryAdd((request.PodUid, request.Container), exit.Task.Unwrap()))
        {
            throw new RejectedException(409, "Conflict", "the hook of an earlier backup is still running");
        }

        try
        {
            await RespondAsync(socket, null, cancellationToken);
            await new ExecSession(socket, time).RunAsync(() =>
            {
                var process = open();
                exit.SetResult(process.Exited);
                return process;
            }, hasInput: false, cancellationToken);
        }
        finally
        {
            exit.TrySetResult(Task.CompletedTask);
        }
    }

    private async Task<Socket> ConnectAsync(SessionRequest request, int port, CancellationToken cancellationToken)
    {
        if (access is null && request.PodUid.Length == 0)
        {
            throw new RejectedException(400, "BadRequest", "the node is simulated: it has no ports");
        }

        var pod = request.PodUid.Length == 0 ? null : Find(request).Pod;
        try
        {
            var socket = await (pod is not null && request.Address is null
                ? access!.ConnectAsync(pod, port, cancellationToken)
                : PodNetwork.ConnectAsync(null, new(AddressOf(request), port), cancellationToken));
            socket.NoDelay = true;
            return socket;
        }
        catch (Exception exception) when (exception is SocketException or IOException)
        {
            throw request.Address is null
                ? new RejectedException(
                    500, "InternalError", $"dial tcp4 127.0.0.1:{port} in pod {request.Pod}: {exception.Message}")
                : new RejectedException(503, "ServiceUnavailable",
                    $"error trying to reach service: dial tcp {request.Address}:{port}: {exception.Message}");
        }
    }

    // The address comes from an object's status. As in Kubernetes, reject link-local addresses, which would expose
    // cloud metadata.
    private static IPAddress AddressOf(SessionRequest request) =>
        ApiAddresses.Ipv4Address(request.Address) is { } address
            && address.GetAddressBytes() is not ([169, 254, ..] or [0 or >= 224, ..])
            ? address
            : throw new RejectedException(400, "BadRequest", $"address \"{request.Address}\" is not allowed");

    private PodActor Find(SessionRequest request)
    {
        if (runner.Find(request.PodUid) is not { State: not null } pod)
        {
            throw new RejectedException(
                404, "NotFound", $"pod {request.Namespace}/{request.Pod} is not running on its node");
        }

        return access is not null ? pod
            : throw new RejectedException(400, "BadRequest", $"pod {request.Pod} is simulated: it has no processes");
    }

    private static (int Container, int Attempt) FindRun(PodActor pod, SessionRequest request)
    {
        var index = pod.Pod.Spec.IndexOf(request.Container);
        return pod.State!.Containers.ElementAtOrDefault(index) is { IsAlive: true, StartCount: > 0 } container
            && container.Phase != ContainerPhase.Starting ? (index, container.StartCount - 1)
            : throw new RejectedException(
                404, "NotFound", $"unable to upgrade connection: container not found (\"{request.Container}\")");
    }

    private static async Task<SessionRequest> ReadRequestAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        using var buffered = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(), cancellationToken);
            buffered.Write(buffer, 0, part.Count);
            if (part.MessageType == WebSocketMessageType.Close || buffered.Length > RequestSizeMaxBytes)
            {
                throw new WebSocketException("the session request is incomplete or too large");
            }

            if (!part.EndOfMessage) continue;
            return JsonSerializer.Deserialize(buffered.ToArray(), PodSessionJson.Default.SessionRequest)
                ?? throw new WebSocketException("the session request is empty");
        }
    }

    private static Task RespondAsync(WebSocket socket, AgentRefusal? rejection, CancellationToken cancellationToken) =>
        socket.SendAsync(JsonSerializer.SerializeToUtf8Bytes(new(rejection), PodSessionJson.Default.SessionAnswer),
            WebSocketMessageType.Text, endOfMessage: true, cancellationToken);

    private sealed class RejectedException(int code, string reason, string message) : Exception(message)
    {
        public AgentRefusal Rejection => new(code, reason, Message);
    }
}
