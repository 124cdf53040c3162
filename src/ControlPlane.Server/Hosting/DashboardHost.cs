using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Logging;
using ControlPlane.Client.Yaml;
using ControlPlane.Dashboard;
using ControlPlane.Health.Objects;
using ControlPlane.Replica;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;
using Microsoft.AspNetCore.Builder;

namespace ControlPlane.Server.Hosting;

/// <summary>Serves the dashboard on its own port.</summary>
internal sealed class DashboardHost : IAsyncDisposable
{
    private readonly WebApplication _app;
    private readonly CancellationTokenSource _stopping;

    private DashboardHost(WebApplication app, CancellationTokenSource stopping)
    {
        _app = app;
        _stopping = stopping;
    }

    /// <summary>Returns the login link for a ticket.</summary>
    /// <param name="host">A name or address of this host, used if the dashboard listens on a wildcard address.</param>
    /// <param name="ticket">From <see cref="DashboardLogin"/>.</param>
    public Uri LinkFor(string host, string ticket) =>
        new(Addresses.ToClientUrl(new Uri(_app.Urls.First()), host), $"/#{ticket}");

    /// <exception cref="UserException">The port is in use.</exception>
    public static async Task<DashboardHost> StartAsync(IPEndPoint listen, ServerAccess access, ClusterWatch watch,
        ApiServerHost api, IReplicatedStore store, PkiDirectory identity, ConsoleLog log,
        CancellationToken cancellationToken)
    {
        var app = WebListener.Build(listen, identity, log, DashboardEndpoints.AddDashboard);
        var stopping = new CancellationTokenSource();
        var login = new SharedLogouts(identity.Dashboard, store, TimeProvider.System);
        app.UseWebSockets();
        Caller? CallerOf(string token) => login.IdentityOf(token) is { } user ? DashboardLogin.CallerOf(user) : null;
        app.UseAudit(api.Audit, "dashboard", CallerOf);
        app.UseStreamLimit(api.Streams, CallerOf);
        app.UseRouting();
        app.MapDashboard(
            new(api.Client, api.Logs, () => api.Kinds, document => YamlDocuments.Write(document, sortKeys: false),
                ReadYaml, user => new DashboardUser(api, DashboardLogin.CallerOf(user)), () => api.Revisions,
                access, api.UsageHistory)
            {
                Watch = watch,
                Audit = (user, path, query) => api.Audit?.BeginStream(DashboardLogin.CallerOf(user), path, query),
            },
            login, TimeProvider.System, stopping.Token);
        app.MapSingleSignOn(api.Oidc is { } oidc ? new DashboardSignOn(oidc, identity.Dashboard) : null);
        await WebListener.StartAsync(app, $"the dashboard on {listen}", ServerFlags.DashboardListen, cancellationToken);
        return new(app, stopping);
    }

    private static JsonObject ReadYaml(string text)
    {
        try
        {
            return YamlDocuments.Read(text, "line") is [{ Root: JsonObject document }] ? document
                : throw ApiErrors.BadRequest("the YAML must be a single object, without \"---\"");
        }
        catch (ManifestException error)
        {
            throw ApiErrors.BadRequest(error.Message);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _app.StopAsync();
        await _app.DisposeAsync();
        _stopping.Dispose();
    }
}
