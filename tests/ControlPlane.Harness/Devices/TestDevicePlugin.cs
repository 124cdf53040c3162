using System.Collections.Concurrent;
using System.Threading.Channels;
using ControlPlane.Agent.Devices;
using ControlPlane.Agent.Linux;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Harness.Devices;

/// <summary>A device plug-in that offers copies of <c>/dev/zero</c>, and prefers the last of them.</summary>
internal sealed class TestDevicePlugin(string directory, string resource, params string[] ids)
    : DevicePlugin.DevicePluginBase, IAsyncDisposable
{
    private Channel<string> _unhealthy = Channel.CreateUnbounded<string>();
    private WebApplication? _server;

    public ConcurrentQueue<string> Calls { get; } = new();

    /// <summary>Can change the response of <c>Allocate</c>, delay it, or throw.</summary>
    public Func<DeviceGrant, Task> OnAllocate { get; set; } = _ => Task.CompletedTask;

    public string Socket => Path.Combine(directory, $"{Path.GetFileName(resource)}.sock");

    /// <summary>Starts or restarts the plug-in, and registers it.</summary>
    public async Task StartAsync()
    {
        await DisposeAsync();
        var kubelet = Path.Combine(directory, "kubelet.sock");
        using var limit = TestTimeout.CreateSource();
        await Poll.UntilAsync(
            () => File.Exists(kubelet), TimeSpan.FromMilliseconds(20), TimeProvider.System, limit.Token);
        _unhealthy = Channel.CreateUnbounded<string>();
        SetUnhealthy("");
        File.Delete(Socket);
        var builder = WebServers.CreateBuilder(NullLoggerFactory.Instance, TimeSpan.Zero,
            kestrel => kestrel.ListenUnixSocket(Socket, listen => listen.Protocols = HttpProtocols.Http2));
        builder.Services.AddSingleton(this).AddRoutingCore().AddGrpc();
        _server = builder.Build();
        _server.MapGrpcService<TestDevicePlugin>();
        await _server.StartAsync();
        using var channel = UnixGrpc.Open(kubelet);
        await new Registration.RegistrationClient(channel).RegisterAsync(
            new() { Version = "v1beta1", Endpoint = Path.GetFileName(Socket), Resource = resource });
    }

    public void SetUnhealthy(string id) => _unhealthy.Writer.TryWrite(id);

    public override Task<DeviceOptions> GetDevicePluginOptions(DeviceEmpty request, ServerCallContext context)
    {
        Calls.Enqueue("GetDevicePluginOptions");
        return Task.FromResult(new DeviceOptions { HasPreferences = true, NeedsPreStart = true });
    }

    public override async Task ListAndWatch(
        DeviceEmpty request, IServerStreamWriter<DeviceList> responseStream, ServerCallContext context)
    {
        Calls.Enqueue("ListAndWatch");
        await foreach (var bad in _unhealthy.Reader.ReadAllAsync(context.CancellationToken))
        {
            var devices = ids.Select(id => new DeviceHealth { Id = id, Health = id == bad ? "Unhealthy" : "Healthy" });
            await responseStream.WriteAsync(new() { Devices = { devices } });
        }
    }

    public override Task<DeviceIdLists> GetPreferredAllocation(DeviceChoices request, ServerCallContext context)
    {
        var choice = request.Containers.Single();
        Calls.Enqueue($"GetPreferredAllocation {choice.Count} of {Join(choice.Available)} [{Join(choice.Included)}]");
        var chosen = choice.Included.Union(choice.Available.OrderDescending()).Take(choice.Count);
        return Task.FromResult(new DeviceIdLists { Containers = { new DeviceIds { Ids = { chosen } } } });
    }

    public override async Task<DeviceGrants> Allocate(DeviceIdLists request, ServerCallContext context)
    {
        var chosen = request.Containers.Single().Ids;
        Calls.Enqueue($"Allocate {Join(chosen)}");
        var grant = new DeviceGrant { Variables = { ["DEVICES"] = Join(chosen) } };
        grant.Nodes.Add(
            chosen.Select(id => new DeviceNode { Source = "/dev/zero", Target = $"/dev/{id}", Permissions = "rw" }));
        await OnAllocate(grant).WaitAsync(context.CancellationToken);
        return new() { Containers = { grant } };
    }

    public override Task<DeviceEmpty> PreStartContainer(DeviceIds request, ServerCallContext context)
    {
        Calls.Enqueue($"PreStartContainer {Join(request.Ids)}");
        return Task.FromResult(new DeviceEmpty());
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _server, null) is { } server) await server.DisposeAsync();
    }

    private static string Join(IEnumerable<string> some) => string.Join(',', some.Order());
}
