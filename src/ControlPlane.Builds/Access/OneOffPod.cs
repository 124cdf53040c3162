using System.Net.WebSockets;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Builds.Access;

/// <summary>Runs one command in a temporary pod, with its streams connected to the client's.</summary>
internal sealed class OneOffPod(Cluster cluster, AppStore store, Terminal terminal, TimeSpan startTimeout)
{
    // The exit codes after SIGKILL and SIGTERM.
    private const int Killed = 137, Terminated = 143;

    private static readonly TimeSpan ReportTime = TimeSpan.FromSeconds(3);

    // The channels of v5.channel.k8s.io.
    private const byte Input = 0, Output = 1, Error = 2, Status = 3, Resize = 4, Close = 255;

    /// <summary>The size of the terminal to allocate, or null for none.</summary>
    public (int Width, int Height)? Tty { get; init; }

    /// <summary>Sees the pod repeatedly while it is pending. It may throw to give up, which deletes the pod.</summary>
    public Action<Pod>? OnPending { get; init; }

    /// <summary>Why the cluster has ended the pod under the last command, or null if it has not.</summary>
    public PodEnd? ImposedEnd { get; private set; }

    /// <param name="pod">From <see cref="AppVersion.IdlePod"/>.</param>
    /// <param name="openInput">Called once the command runs.</param>
    /// <returns>The command's exit code.</returns>
    public async Task<int> RunAsync(
        JsonObject pod, string[] command, Func<Stream> openInput, Stream output, CancellationToken stop)
    {
        // Killed clients leave their pods behind.
        foreach (var old in await store.ListAsync(Pod.Resource, stop))
        {
            if (old.As<Pod>() is not { IsFinished: true, Metadata.ControllerRef: null }) continue;
            await store.DeleteAsync(old.Key, stop);
        }

        var key = (await store.CreateAsync(Pod.Resource, pod, stop)).Key;
        try
        {
            var container = pod.Items("spec", "containers").First().Text("name");
            var started = await ProgressIndicator.ShowAsync(terminal, $"starting pod/{key.Name}", Poll.UntilAsync(
                () => store.Client.GetAsync<Pod>(key.Namespace, key.Name, stop),
                now => HasStartedOrFailed(now, container),
                AppStore.PollInterval / 2, startTimeout, TimeProvider.System, stop));
            if (started.Status.Phase != PodPhase.Running)
            {
                var cause = ProcessState.FailureOf(started, container)
                    ?? ProcessState.WaitingReasonOf(started, container);
                throw new UserException($"pod/{key.Name} did not start: {cause}");
            }

            var code = await ExecAsync(key, container, command, openInput, output, stop);
            if (code is Killed or Terminated) ImposedEnd = await FindImposedEndAsync(key, stop);
            return code;
        }
        finally
        {
            // Not the caller's token: the pod must also be deleted after Ctrl-C.
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
            await store.DeleteAsync(key, limit.Token);
        }
    }

    /// <summary>Whether <see cref="ExecAsync"/> has failed because the user may not run commands.</summary>
    public static bool IsDenial(UserException failure) =>
        failure.Cause is WebSocketException lost && ApiSockets.IsDenied(lost);

    /// <summary>Runs a command in a running pod, and returns its exit code. An empty one attaches.</summary>
    public async Task<int> ExecAsync(ResourceKey key, string container, string[] command, Func<Stream> openInput,
        Stream output, CancellationToken stop)
    {
        try
        {
            using var socket = await ConnectAsync(key, container, command, stop);
            var input = openInput();
            var receiving = ReceiveAsync(socket, output, stop);

            // A read of standard input cannot be canceled, so the command's exit does not wait for it.
            await await Task.WhenAny(receiving, Task.Run(() => SendAsync(socket, input, stop), stop));
            return await receiving;
        }
        catch (WebSocketException lost)
        {
            var remedy = ApiSockets.IsDenied(lost)
                ? "It needs the permission to create pods/exec"
                : "The pod, its node or a server may have stopped; try again";
            throw new UserException($"the connection to pod/{key.Name} failed: {lost.Message} {remedy}")
            {
                Cause = lost,
            };
        }
    }

    // The agent reports the pod's end just after the command's.
    private async Task<PodEnd?> FindImposedEndAsync(ResourceKey key, CancellationToken stop)
    {
        var pod = await Poll.UntilAsync(() => store.Client.FindAsync<Pod>(key, stop), now => now?.IsFinished != false,
            AppStore.PollInterval, ReportTime, TimeProvider.System, stop);
        if (pod is null) return new(PodEndCause.Stopped, "was stopped: its pod was evicted or deleted");
        return PodEnd.Of(pod) is { IsImposed: true } end ? end : null;
    }

    private bool HasStartedOrFailed(Pod pod, string container)
    {
        if (pod.Status.Phase != PodPhase.Pending || ProcessState.FailureOf(pod, container) is not null) return true;
        OnPending?.Invoke(pod);
        return false;
    }

    private Task<WebSocket> ConnectAsync(ResourceKey pod, string container, string[] command, CancellationToken stop)
    {
        var server = cluster.Connection.CurrentServer;
        var verb = command.Length == 0 ? "attach" : "exec";
        var url = $"ws{server.AbsoluteUri["http".Length..].TrimEnd('/')}/api/v1/namespaces/{pod.Namespace}/pods/"
            + $"{pod.Name}/{verb}?container={container}&stdin=true&stdout=true"
            + (Tty is null ? "&stderr=true" : "&tty=true")
            + string.Concat(command.Select(word => $"&command={Uri.EscapeDataString(word)}"));
        return ApiSockets.ConnectAsync(cluster.Connection.Config, new(url), TimeSpan.FromSeconds(30),
            options => options.AddSubProtocol("v5.channel.k8s.io"), stop);
    }

    private async Task SendAsync(WebSocket socket, Stream input, CancellationToken stop)
    {
        ValueTask WriteAsync(ReadOnlyMemory<byte> message) =>
            socket.SendAsync(message, WebSocketMessageType.Binary, true, stop);
        try
        {
            if (Tty is var (width, height))
            {
                var size = JsonBytes.Of(new JsonObject { ["Width"] = width, ["Height"] = height });
                await WriteAsync((byte[])[Resize, .. size]);
            }

            var buffer = new byte[32 << 10];
            buffer[0] = Input;
            while (await input.ReadAsync(buffer.AsMemory(1), stop) is > 0 and var count)
            {
                await WriteAsync(buffer.AsMemory(0, count + 1));
            }

            await WriteAsync((byte[])[Close, Input]);
        }
        catch (WebSocketException)
        {
            // The command may exit without reading its input. The receiver reports a lost connection.
        }
    }

    private static async Task<int> ReceiveAsync(WebSocket socket, Stream output, CancellationToken stop)
    {
        await using var error = Console.OpenStandardError();
        using var status = new MemoryStream();
        var buffer = new byte[64 << 10];
        var channel = -1;
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(), stop);
            if (part.MessageType == WebSocketMessageType.Close) throw new WebSocketException("It was closed early.");
            var data = buffer.AsMemory(0, part.Count);

            // Only the first fragment of a message starts with its channel.
            if (channel < 0 && part.Count > 0)
            {
                channel = buffer[0];
                data = data[1..];
            }

            var target = channel switch { Output => output, Error => error, Status => status, _ => Stream.Null };
            await target.WriteAsync(data, stop);
            if (!part.EndOfMessage) continue;
            if (status.Length > 0) break;
            channel = -1;
        }

        return ExitCodeOf(JsonNode.Parse(status.ToArray()));
    }

    private static int ExitCodeOf(JsonNode? status)
    {
        if (status.Text("status") == "Success") return 0;
        var exit = status.Items("details", "causes").FirstOrDefault(cause => cause.Text("reason") == "ExitCode");
        if (int.TryParse(exit.Text("message"), out var code)) return code;
        throw new UserException(status.Text("message"));
    }
}
