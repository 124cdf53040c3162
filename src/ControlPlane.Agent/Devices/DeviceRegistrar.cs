using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Nodes;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Agent.Devices;

/// <summary>Serves <c>kubelet.sock</c>, where device plug-ins register, and reports their resources.</summary>
internal sealed class DeviceRegistrar(
    string directory, DeviceInventory inventory, IResourceClient client, string node, IPodEventRecorder events,
    TaskSupervisor tasks, TimeProvider time) : Registration.RegistrationBase, IAgentComponent
{
    private const string WithdrawnAnnotation = "controlplane.dev/withdrawn-devices";

    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ConnectInterval = TimeSpan.FromMilliseconds(50);

    private JsonObject _reported = [];

    public void OnNodeChanged(Node current) => inventory.Withdrawn =
        current.Metadata.Annotations?.GetValueOrDefault(WithdrawnAnnotation)?.Split(',', StringSplitOptions.TrimEntries)
        ?? [];

    public Task ServeAsync(CancellationToken stopping)
    {
        tasks.Run("device-registration", ListenAsync);
        tasks.Every("device-status", ReportInterval, ReportAsync);
        return Task.CompletedTask;
    }

    public override async Task<DeviceEmpty> Register(DeviceRegistration request, ServerCallContext context)
    {
        var socket = Path.Combine(directory, Path.GetFileName(request.Endpoint));
        var plugin = new PluginInfo { Name = request.Resource, Endpoint = socket, Versions = { request.Version } };
        using var timeout = new CancellationTokenSource(ConnectTimeout, time);
        try
        {
            // Some plug-ins register while their server is still starting.
            await Poll.UntilAsync(() => File.Exists(socket), ConnectInterval, time, timeout.Token);
            await inventory.RegisterAsync(plugin, timeout.Token);
            return new();
        }
        catch (Exception failure) when (failure is IOException or RpcException or OperationCanceledException)
        {
            var reason = timeout.IsCancellationRequested ? "its socket does not respond"
                : (failure as RpcException)?.Status.Detail ?? failure.Message;
            events.RecordNodeWarning("PluginNotRegistered", $"{plugin.Name} at {socket}: {reason}");
            throw new RpcException(new(StatusCode.Unknown, reason));
        }
    }

    private async Task ListenAsync(CancellationToken stopping)
    {
        // A plug-in registers again when its own socket is deleted, or when ours is created.
        foreach (var path in Directory.GetFiles(directory))
        {
            if (FileSyscalls.StatusOf(path) is { Type: FileStatus.SocketType }) File.Delete(path);
        }

        // Bind through a descriptor, because the path can be too long for a socket address.
        var parent = FileSyscalls.Open(directory, FileSyscalls.PathOnly);
        try
        {
            var builder = WebServers.CreateBuilder(NullLoggerFactory.Instance, TimeSpan.Zero,
                kestrel => kestrel.ListenUnixSocket($"/proc/self/fd/{parent}/kubelet.sock", listen =>
                {
                    listen.Protocols = HttpProtocols.Http2;
                    listen.Use(next => connection =>
                    {
                        connection.Transport = AuthorityFilter.Wrap(connection.Transport);
                        return next(connection);
                    });
                }));
            builder.Services.AddSingleton(this).AddRoutingCore().AddGrpc();
            await using var server = builder.Build();
            server.MapGrpcService<DeviceRegistrar>();
            await server.StartAsync(stopping);
            await Task.Delay(Timeout.InfiniteTimeSpan, time, stopping);
        }
        finally
        {
            _ = Native.Close(parent);
        }
    }

    // The node's periodic status has the resources too. This reports a change without waiting for it.
    private async Task ReportAsync(CancellationToken stopping)
    {
        var status = new JsonObject();
        inventory.AddTo(status);
        if (JsonNode.DeepEquals(status, _reported)) return;
        var patch = new JsonObject { ["status"] = status };
        await client.MergePatchAsync(new(Node.Resource, null, node), patch, stopping, subresource: "status");
        _reported = status;
    }
}
