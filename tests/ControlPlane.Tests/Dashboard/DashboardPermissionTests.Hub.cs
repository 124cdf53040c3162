using System.Net;
using System.Net.WebSockets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Live;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Tests.Dashboard;

public sealed partial class DashboardPermissionTests
{
    [Theory]
    [InlineData("http://SERVER", true, HttpStatusCode.SwitchingProtocols)]
    [InlineData("http://SERVER", false, HttpStatusCode.Unauthorized)]
    [InlineData("http://127.0.0.1:1", true, HttpStatusCode.Forbidden)]
    [InlineData("null", true, HttpStatusCode.Forbidden)]
    public async Task The_hub_needs_a_session_and_its_own_origin(string origin, bool hasSession, HttpStatusCode status)
    {
        var address = new Uri(_app.Urls.First()).Authority;
        using var socket = new ClientWebSocket();
        socket.Options.CollectHttpResponseDetails = true;
        socket.Options.SetRequestHeader("Origin", origin.Replace("SERVER", address));
        socket.Options.AddSubProtocol("page");
        socket.Options.AddSubProtocol(hasSession ? _login.Redeem(_login.IssueAdministratorLink())! : "guess");
        await Record.ExceptionAsync(() => socket.ConnectAsync(new($"ws://{address}/hubs/page"), default));
        Assert.Equal(status, socket.HttpStatusCode);
    }

    [Theory]
    [InlineData(HttpTransportType.WebSockets, true)]
    [InlineData(HttpTransportType.LongPolling, false)]
    public async Task The_hub_authorizes_each_stream_and_ends_with_its_session(
        HttpTransportType transport, bool logsOut)
    {
        var pod = await CreateAsync("Pod", await server.NewNamespaceAsync(), "bound");
        var credential = new Credential([new(pod.Key, pod.Uid)]).ToString();
        var session = _login.Redeem(_login.IssueLink(new("robot", [Caller.Authenticated]) { Credential = credential }));
        await using var hub = new HubConnectionBuilder().WithUrl($"{_app.Urls.First()}/hubs/page", transport,
            options => options.AccessTokenProvider = () => Task.FromResult(session)).Build();
        var closed = new TaskCompletionSource();
        hub.Closed += _ => Task.FromResult(closed.TrySetResult());
        await hub.StartAsync();
        Assert.Contains("cannot get resource", (await FirstOfAsync("/live")).Text);
        Assert.Equal(new(403, ""), await FirstOfAsync("/log"));
        Assert.Equal(new(404, ""), await FirstOfAsync("/do"));
        var statuses = await Task.WhenAll(Enumerable.Range(0, PageHub.StreamsMax + 1).Select(async _ =>
        {
            var open = await hub.StreamAsChannelAsync<StreamChunk>("Follow", "/live", "/apply", "");
            return (await open.ReadAsync()).Status;
        }));
        Assert.Equal([200, 429], statuses.Distinct().Order());

        if (logsOut) await _login.LogOutAsync(session!);
        else await server.Host.Client.DeleteAsync(pod.Key, new(GracePeriodSeconds: 0), default);
        await closed.Task.OrTimeoutAsync();

        ValueTask<StreamChunk> FirstOfAsync(string path) =>
            hub.StreamAsync<StreamChunk>("Follow", path, ObjectAddresses.Of(pod.Key), "").FirstAsync();
    }

    [Fact]
    public async Task Only_the_assets_of_this_release_are_cached()
    {
        using var browser = LogIn("ann");
        var address = EmbeddedAssets.AddressOf("dashboard.js");
        Assert.Contains(address, await browser.GetStringAsync("/"));
        Assert.Equal(365, (await browser.GetAsync(address)).Headers.CacheControl!.MaxAge?.Days);
        Assert.True((await browser.GetAsync("/assets/older/dashboard.js")).Headers.CacheControl!.NoStore);
        Assert.Equal(HttpStatusCode.NotFound, (await browser.GetAsync(EmbeddedAssets.AddressOf(""))).StatusCode);
    }

    [Fact]
    public async Task A_workflow_is_run_and_suspended_from_its_page_which_lists_its_runs()
    {
        var workflow = await CreateAsync("Workflow", await server.NewNamespaceAsync(), "nightly");
        using var browser = LogIn("root", Caller.Masters);
        Assert.Equal(HttpStatusCode.OK, (await DoAsync(browser, workflow, "pause")).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await DoAsync(browser, workflow, "run")).StatusCode);
        Assert.Contains("Resume", await ReadPageAsync(browser, ObjectAddresses.Of(workflow.Key), "<h2>Runs"));
    }
}
