using System.Net;
using ControlPlane.Client.Logging;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace ControlPlane.Server.Hosting;

/// <summary>
/// Opens an additional port. Uses plain HTTP on loopback, where traffic cannot be intercepted from other hosts and
/// clients need not trust the cluster's CA, and HTTPS otherwise.
/// </summary>
internal static class WebListener
{
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(30);

    public static WebApplication Build(
        IPEndPoint listen, PkiDirectory identity, ConsoleLog log, Action<IServiceCollection>? addServices = null)
    {
        var builder = WebServers.CreateBuilder(log, DrainTimeout, kestrel =>
        {
            kestrel.Listen(listen, options =>
            {
                if (IPAddress.IsLoopback(listen.Address)) return;
                options.UseHttps(identity.Certificate.Current, https =>
                    https.OnAuthenticate = (_, tls) => tls.ServerCertificateContext = identity.Certificate.Context);
            });
        });
        builder.Services.AddRoutingCore();
        addServices?.Invoke(builder.Services);
        return builder.Build();
    }

    /// <param name="subject">What is served and where, for the error.</param>
    /// <exception cref="UserException">The address is unavailable. The application is then disposed.</exception>
    public static async Task StartAsync(
        WebApplication app, string subject, Setting flag, CancellationToken cancellationToken)
    {
        try
        {
            await app.StartAsync(cancellationToken);
        }
        catch (Exception error) when (error is IOException or System.Net.Sockets.SocketException)
        {
            await app.DisposeAsync();
            throw new UserException(
                $"cannot serve {subject}: {error.Message} Choose another {flag.Flag} (port 0 is any free port).");
        }
    }
}
