using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using Grpc.Core;

namespace ControlPlane.Agent.Plugins;

/// <summary>Accepts the node plug-ins of one type. Calls for different sockets are concurrent.</summary>
internal interface IPluginHandler
{
    /// <summary><c>CSIPlugin</c> or <c>DevicePlugin</c>.</summary>
    string Type { get; }

    /// <summary>Starts using a plug-in. The message of any exception is sent to it, and the call is retried.</summary>
    Task RegisterAsync(PluginInfo plugin, CancellationToken cancellationToken);

    /// <summary>
    /// Stops using a plug-in whose socket was removed or replaced. Not called when the agent stops. A successor with
    /// the same name may have registered already, so compare <paramref name="plugin"/> by reference.
    /// </summary>
    void Deregister(PluginInfo plugin);
}

/// <summary>
/// Registers the plug-ins that put a socket in <c>plugins_registry</c>. Each socket has its own task, so a plug-in that
/// hangs delays no other.
/// </summary>
internal sealed class PluginWatcher(
    string directory, IReadOnlyList<IPluginHandler> handlers, IPodEventRecorder events, TaskSupervisor tasks,
    TimeProvider time) : IAgentComponent
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromMinutes(2);

    private static readonly EnumerationOptions Search = new()
    {
        RecurseSubdirectories = true,
        AttributesToSkip = FileAttributes.Hidden | FileAttributes.ReparsePoint,
    };

    // The time distinguishes a socket from the one that a restarted plug-in creates at the same path.
    private readonly Dictionary<(string Path, DateTime CreatedAt), CancellationTokenSource> _sockets = [];

    public Task ServeAsync(CancellationToken stopping)
    {
        tasks.Every("plugin-watcher", PollInterval, Scan);
        return Task.CompletedTask;
    }

    /// <summary>Runs one round. Not thread-safe.</summary>
    public void Scan()
    {
        var found = (Directory.Exists(directory) ? Directory.GetFiles(directory, "*", Search) : [])
            .Where(path => FileSyscalls.StatusOf(path) is { Type: FileStatus.SocketType })
            .Select(path => (Path: path, File.GetLastWriteTimeUtc(path))).ToList();
        foreach (var socket in _sockets.Keys.Except(found).ToList())
        {
            if (_sockets.Remove(socket, out var removal)) removal.Cancel();
        }

        foreach (var socket in found.Where(socket => !_sockets.ContainsKey(socket)))
        {
            var removed = (_sockets[socket] = new()).Token;
            tasks.Run("plugin-registration", stopping => RegisterAsync(socket.Path, removed, stopping));
        }
    }

    private async Task RegisterAsync(string socket, CancellationToken removed, CancellationToken stopping)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(removed, stopping);
        using var timeout = new CancellationTokenSource(HandshakeTimeout, time);
        using var handshake = CancellationTokenSource.CreateLinkedTokenSource(ended.Token, timeout.Token);
        var call = new CallOptions(cancellationToken: handshake.Token);
        Action? deregister = null;
        try
        {
            using (var channel = UnixGrpc.Open(socket))
            {
                var client = new Registration.RegistrationClient(channel);
                var plugin = await client.GetInfoAsync(new(), call);
                if (plugin.Endpoint.Length == 0) plugin.Endpoint = socket;
                try
                {
                    var handler = handlers.FirstOrDefault(one => one.Type == plugin.Type)
                        ?? throw new IOException($"this node does not support plug-ins of type \"{plugin.Type}\"");
                    await handler.RegisterAsync(plugin, handshake.Token);
                    deregister = () => handler.Deregister(plugin);
                }
                catch (Exception rejection) when (!ended.IsCancellationRequested)
                {
                    events.RecordNodeWarning("PluginNotRegistered", $"{plugin.Name} at {socket}: {rejection.Message}");
                    await client.NotifyRegistrationStatusAsync(new() { Error = rejection.Message }, call);
                    throw;
                }

                await client.NotifyRegistrationStatusAsync(new() { IsRegistered = true }, call);
            }

            await Task.Delay(Timeout.InfiniteTimeSpan, time, ended.Token);
        }
        catch (Exception failure)
        {
            if (stopping.IsCancellationRequested) return;
            deregister?.Invoke();
            if (removed.IsCancellationRequested) return;

            // The supervisor logs this, and retries with a backoff.
            throw new IOException(
                $"register the plug-in at {socket}: {(failure as RpcException)?.Status.Detail ?? failure.Message}");
        }
    }
}
