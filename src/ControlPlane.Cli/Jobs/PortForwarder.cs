using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Cli.Runtime;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Cli.Jobs;

/// <summary>Forwards loopback ports to a job's running task, through <c>pods/portforward</c>.</summary>
internal sealed class PortForwarder(Cluster cluster, Terminal terminal) : IAsyncDisposable
{
    private const string TaskName = "port-forward";
    private const int ChunkBytes = 32 << 10;

    // The channels of v4.channel.k8s.io. Each starts with the port's two bytes.
    private const byte Data = 0;
    private const int PrefixBytes = 2;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(30);

    private readonly TaskSupervisor _tasks = new(NullLogger.Instance, TimeProvider.System);
    private readonly List<TcpListener> _listeners = [];

    /// <summary>While it is null, connections are closed at once.</summary>
    public Pod? Target { get; set; }

    public void Listen(JobPort port)
    {
        var listener = new TcpListener(IPAddress.Loopback, port.Local);
        _listeners.Add(listener);
        try
        {
            listener.Start();
        }
        catch (SocketException busy)
        {
            throw new UserException(
                $"--port: cannot listen on {port.Local}: {busy.Message}; use --port 0:{port.Remote} for a free one");
        }

        terminal.Error.WriteLine($"Forwarding {listener.LocalEndpoint} to port {port.Remote} of the task");
        _tasks.Run(TaskName, async stop =>
        {
            while (true)
            {
                var client = await listener.AcceptSocketAsync(stop);
                _tasks.RunOnce(TaskName, stopping => ServeAsync(client, port.Remote, stopping));
            }
        });
    }

    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
        foreach (var listener in _listeners) listener.Dispose();
    }

    private async Task ServeAsync(Socket client, int port, CancellationToken stop)
    {
        await using var local = new NetworkStream(client, ownsSocket: true);
        if (Target is not { } pod) return;
        try
        {
            client.NoDelay = true;
            using var remote = await ConnectAsync(pod, port, stop);
            using var ending = CancellationTokenSource.CreateLinkedTokenSource(stop);

            // The protocol has no half-close, so the end of either side ends both.
            Task[] both = [SendAsync(local, remote, ending.Token), ReceiveAsync(remote, local, ending.Token)];
            await Task.WhenAny(both);
            await ending.CancelAsync();
            await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        catch (WebSocketException failure)
        {
            terminal.Error.WriteLine($"warning: cannot forward to port {port}: {failure.Message}");
        }
    }

    private Task<WebSocket> ConnectAsync(Pod pod, int port, CancellationToken stop)
    {
        var api = cluster.Connection;
        var url = $"ws{api.CurrentServer.AbsoluteUri["http".Length..].TrimEnd('/')}/api/v1/namespaces/"
            + $"{pod.Metadata.Namespace}/pods/{pod.Metadata.Name}/portforward?ports={port}";
        return ApiSockets.ConnectAsync(
            api.Config, new(url), ConnectTimeout, options => options.AddSubProtocol("v4.channel.k8s.io"), stop);
    }

    private static async Task SendAsync(Stream local, WebSocket remote, CancellationToken stop)
    {
        var buffer = new byte[ChunkBytes];
        buffer[0] = Data;
        while (await local.ReadAsync(buffer.AsMemory(1), stop) is > 0 and var count)
        {
            await remote.SendAsync(buffer.AsMemory(0, count + 1), WebSocketMessageType.Binary, true, stop);
        }
    }

    private static async Task ReceiveAsync(WebSocket remote, Stream local, CancellationToken stop)
    {
        var messages = new MessageSocket(remote, 4 * ChunkBytes);
        var headerBytes = 1 + PrefixBytes;
        while (await messages.ReceiveAsync(stop) is (_, { Length: > 0 } bytes))
        {
            if (bytes.Span[0] != Data) continue;
            await local.WriteAsync(bytes[headerBytes..], stop);
            headerBytes = 1;
        }
    }
}
