using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Platform;

/// <summary>Builds every HTTP listener. The caller's project must reference ASP.NET.</summary>
internal static class WebServers
{
    /// <summary>
    /// Returns a builder of a Kestrel server that handles no signals, and ignores configuration files, environment
    /// variables and the working directory.
    /// </summary>
    /// <param name="drainTimeout">How long stopping waits for requests in flight.</param>
    /// <param name="listen">Sets the endpoints and limits.</param>
    public static WebApplicationBuilder CreateBuilder(
        ILoggerFactory logging, TimeSpan drainTimeout, Action<KestrelServerOptions> listen)
    {
        var builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = "/" });
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            listen(kestrel);
        });
        builder.Services.AddSingleton<IHostLifetime>(new NoSignals());
        builder.Services.AddSingleton(logging);
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = drainTimeout);
        return builder;
    }

    /// <summary>Returns whether a server failed to start because another socket has its port.</summary>
    public static bool IsPortInUse(Exception error) =>
        error is AddressInUseException or SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse }
        || (error.InnerException is { } cause && IsPortInUse(cause));

    // The default lifetime takes SIGINT, SIGQUIT and SIGTERM from the executable, which stops its parts in order.
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
