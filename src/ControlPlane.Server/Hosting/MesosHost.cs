using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Logging;
using ControlPlane.Mesos.Http;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;
using Microsoft.AspNetCore.Builder;

namespace ControlPlane.Server.Hosting;

/// <summary>Serves the Mesos scheduler API, as configured by <c>--mesos-listen</c>.</summary>
internal sealed class MesosHost(WebApplication app, SchedulerEndpoint endpoint, Uri url) : IAsyncDisposable
{
    public SchedulerEndpoint Endpoint => endpoint;

    public Uri Url => url;

    /// <exception cref="UserException">The port is in use.</exception>
    public static async Task<MesosHost> StartAsync(ServerSettings settings,
        ApiServerHost api, PkiDirectory identity, ConsoleLog log, CancellationToken cancellationToken)
    {
        var endpoint = new SchedulerEndpoint(api.Client, async (token, stop) =>
        {
            var caller = await api.AuthenticateAsync(token, stop);
            return new(caller.Name, api.Client.For(caller),
                (verb, resource, place) => api.Authorizer.Allows(caller, AccessRequest.For(verb, resource, place)));
        });
        var listen = settings.Get(ServerFlags.MesosListen);
        var app = WebListener.Build(listen, identity, log);
        app.UseAudit(api.Audit, "mesos", _ => null);
        app.Run(endpoint.ServeAsync);
        await WebListener.StartAsync(
            app, $"the Mesos API on {listen}", ServerFlags.MesosListen, cancellationToken);
        var host = settings.Advertise is { } advertised ? advertised[..advertised.LastIndexOf(':')]
            : Addresses.ToClientUrl(api.Addresses[0], "127.0.0.1").Host;
        var url = Addresses.ToClientUrl(new(app.Urls.First()), host);
        endpoint.Address = $"{url.Host}:{url.Port}";
        return new(app, endpoint, new Uri(url, "/api/v1/scheduler"));
    }

    public async ValueTask DisposeAsync()
    {
        await app.StopAsync();
        await app.DisposeAsync();
    }
}
